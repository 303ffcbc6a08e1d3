/** The client libraries that can stream the rows of a query. */

import { createRequire } from "node:module";
import { createPool as createMariadbPool } from "mariadb";
import { createPool as createMysql2Pool } from "mysql2";
import { load } from "../../../combinations/client.js";
import { PACKAGE } from "../../../oldest/libraries.js";

/** The compiler must not need the libraries, so their objects have this type. */
export type Untyped = ReturnType<typeof JSON.parse>;
export type Library = {
  db: object;
  run(tx: Untyped, text: string): unknown;
  stream(tx: Untyped, text: string): AsyncIterable<unknown> | Promise<AsyncIterable<unknown>>;
  close(): unknown;
};

export const oldest = createRequire(PACKAGE);
const ignore = () => undefined;
const query: Library["run"] = (tx, text) => tx.query(text);
const make = (name: string, ...given: unknown[]): Untyped => new (load<Untyped>(name))(...given);

function overPg(url: string, stream: Library["stream"]): Library {
  const db = new (load<Untyped>("pg").Pool)({ connectionString: url, max: 2 });
  return { db, run: query, stream, close: () => db.end() };
}

function kysely(url: string, { Kysely, PostgresDialect, sql }: Untyped): Library {
  const pool = new (load<Untyped>("pg").Pool)({ connectionString: url, max: 2 });
  const db = new Kysely({ dialect: new PostgresDialect({ pool, cursor: load("pg-cursor") }) });
  return {
    db,
    run: (tx, text) => sql.raw(text).execute(tx),
    stream: (tx, text) =>
      tx
        .withSchema("public")
        .selectFrom(sql.raw(`(${text})`).as("rows"))
        .selectAll()
        .stream(10),
    close: () => db.destroy(),
  };
}

export function postgresJs(url: string, connect: Untyped): Library {
  const { pathname, searchParams, username: user } = new URL(url);
  const db = connect({ host: searchParams.get("host"), database: pathname.slice(1), user, max: 2, onnotice: ignore });
  return {
    db,
    run: (tx, text) => tx.unsafe(text),
    stream: (tx, text) => tx.unsafe(text).cursor(10),
    close: () => db.end({ timeout: 1 }),
  };
}

export const ON_POSTGRES: Record<string, (url: string) => Library | Promise<Library>> = {
  "pg-query-stream": (url) => overPg(url, (tx, text) => tx.query(make("pg-query-stream", text))),
  "pg-cursor": (url) =>
    overPg(url, async function* (tx, text) {
      const cursor = tx.query(make("pg-cursor", text));
      for (let rows = await cursor.read(10); rows.length > 0; rows = await cursor.read(10)) yield rows;
    }),
  Kysely: (url) => kysely(url, load("kysely")),
  "the oldest Kysely": (url) => kysely(url, oldest("kysely")),
  "postgres.js": (url) => postgresJs(url, load<Untyped>("postgres").default),
  "the oldest postgres.js": (url) => postgresJs(url, oldest("postgres")),
  Knex(url) {
    const log = { warn: ignore };
    const db = load<Untyped>("knex")({
      client: "pg",
      connection: { connectionString: url },
      pool: { min: 0, max: 2 },
      log,
    });
    return {
      db,
      run: (tx, text) => tx.raw(text),
      stream: (tx, text) => tx.raw(text).stream(),
      close: () => db.destroy(),
    };
  },
  async TypeORM(url) {
    const options = { type: "postgres", extra: { connectionString: url }, poolSize: 2 };
    const db = await new (load<Untyped>("typeorm").DataSource)(options).initialize();
    return { db, run: query, stream: (tx, text) => tx.queryRunner.stream(text), close: () => db.destroy() };
  },
};

function addressOf(url: string) {
  const { pathname, searchParams, username: user } = new URL(url);
  return { socketPath: searchParams.get("socketPath") ?? "", database: pathname.slice(1), user, connectionLimit: 3 };
}

export const ON_MARIADB: typeof ON_POSTGRES = {
  mysql2(url) {
    const db = createMysql2Pool(addressOf(url)).promise();
    return { db, run: query, stream: (tx, text) => tx.connection.query(text).stream(), close: () => db.end() };
  },
  mariadb(url) {
    const db = createMariadbPool(addressOf(url));
    return { db, run: query, stream: (tx, text) => tx.queryStream(text), close: () => db.end() };
  },
};

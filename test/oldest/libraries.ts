/** Opens the oldest version of each library. They have a package of their own, so the compiler does not see their types. */

import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";
import { Pool } from "pg";
import { mysql, pglite, postgres, type Stores, sqlite } from "../../runtime/client.js";
import { skipWithout } from "../requirements.js";
import { compilePgliteCheaply } from "../servers/pglite-flags.js";

export const PACKAGE = new URL("../../../test/oldest/", import.meta.url);
const isInstalled = existsSync(new URL("node_modules/better-sqlite3/build/Release/better_sqlite3.node", PACKAGE));
export const NO_LIBRARIES = skipWithout("What `npm run examples:install` installs in test/oldest", isInstalled);
export const load = createRequire(fileURLToPath(PACKAGE));

/** An object of a library. */
type Untyped = ReturnType<typeof load>;
export type Library = {
  adapter: Stores[string];
  /** Runs a statement in a transaction of the library or of Ayes. */
  run(tx: Untyped, text: string): unknown;
  /** Runs `work` in a transaction that the library itself begins. */
  transaction(work: (tx: object) => Promise<unknown>): Promise<unknown>;
  close(): unknown;
  /** After a rollback, the library runs the statements of that transaction in whichever transaction is open. Ayes cannot tell. */
  hidesRollback?: true;
  /** Even without Ayes, the library throws an uncaught error if a callback ends after its transaction has lost the connection. */
  crashesAfterLoss?: true;
};
type Openers<Address> = Record<string, (address: Address) => Library | Promise<Library>>;

const ignore = (): void => undefined;
const query: Library["run"] = (tx, text) => tx.query(text);

function pgPool(address: object): Pool {
  const pool: Pool = new (load("pg").Pool)(address);
  return pool.on("error", ignore).on("connect", (client) => client.on("error", ignore));
}

function byHand(connect: () => Promise<Untyped>, run = query): Library["transaction"] {
  return async (work) => {
    const connection = await connect();
    try {
      await run(connection, "begin");
      await work(connection);
      await run(connection, "commit");
    } catch (error) {
      await run(connection, "rollback");
      throw error;
    } finally {
      await connection.release?.();
    }
  };
}

function ofMysql(pool: Untyped): Library {
  return { adapter: mysql(pool), run: query, transaction: byHand(() => pool.getConnection()), close: () => pool.end() };
}

function ofPostgres(db: Untyped, own: Partial<Library>): Library {
  const adapter = postgres(db as Pool, { schema: "ayes" });
  return { adapter, run: query, transaction: (work) => db.transaction(work), close: () => db.destroy(), ...own };
}

/** The keys here and below are the names of the packages. TypeORM needs a newer `pg` than Ayes does. */
export const ON_POSTGRES: Openers<{ user: string }> = {
  pg(address) {
    const pool = pgPool(address);
    return ofPostgres(pool, { transaction: byHand(() => pool.connect()), close: () => pool.end() });
  },
  postgres(address) {
    const sql = load("postgres")({ ...address, onnotice: ignore });
    return ofPostgres(sql, {
      crashesAfterLoss: true,
      run: (tx, text) => tx.unsafe(text),
      transaction: (work) => sql.begin(work),
      close: () => sql.end({ timeout: 1 }),
    });
  },
  "drizzle-orm"(address) {
    const pool = pgPool(address);
    const db = load("drizzle-orm/node-postgres").drizzle(pool);
    return ofPostgres(db, {
      run: (tx, text) => tx.execute(load("drizzle-orm").sql.raw(text)),
      close: () => pool.end(),
    });
  },
  knex: (connection) =>
    ofPostgres(load("knex")({ client: "pg", connection, log: { warn: ignore } }), { run: (tx, text) => tx.raw(text) }),
  kysely(address) {
    const { Kysely, PostgresDialect, sql } = load("kysely");
    const db = new Kysely({ dialect: new PostgresDialect({ pool: pgPool(address) }) });
    return ofPostgres(db, {
      run: (tx, text) => sql.raw(text).execute(tx),
      transaction: (work) => db.transaction().execute(work),
    });
  },
  async typeorm({ user: username, ...address }) {
    const { DataSource } = load("typeorm");
    return ofPostgres(
      await new DataSource({ type: "postgres", driver: { Pool }, username, ...address }).initialize(),
      {},
    );
  },
  "@prisma/client"(address) {
    const [{ PrismaClient }, { PrismaPg }] = [
      load("./node_modules/.prisma/client/wasm.js"),
      load("@prisma/adapter-pg"),
    ];
    const pool = pgPool(address);
    const db = new PrismaClient({ adapter: new PrismaPg(pool) });
    return ofPostgres(db, {
      run: (tx, text) => tx.$executeRawUnsafe(text),
      transaction: (work) => db.$transaction(work, { timeout: 60_000, maxWait: 60_000 }),
      close: () => db.$disconnect().then(() => pool.end()),
    });
  },
};

export const ON_MARIADB: Openers<object> = {
  mysql2: (address) => ofMysql(load("mysql2/promise").createPool(address)),
  mariadb: (address) => ofMysql(load("mariadb").createPool({ ...address, connectTimeout: 10_000 })),
  knex(connection) {
    const db = load("knex")({ client: "mysql2", connection, log: { warn: ignore } });
    const plain = ofMysql(load("mysql2/promise").createPool(connection));
    return {
      ...plain,
      run: (tx, text) => (tx.isTransaction ? tx.raw(text) : tx.query(text)),
      transaction: (work) => db.transaction(work),
      close: () => Promise.all([db.destroy(), plain.close()]),
    };
  },
};

export type Query = (text: string) => Promise<Record<string, unknown>[]>;

/** These databases run in the process, so they have no connection to lose. */
export const EMBEDDED: Record<string, (file: string) => Promise<Library & { query: Query }>> = {
  async "@electric-sql/pglite"() {
    const { PGlite } = await import(new URL("node_modules/@electric-sql/pglite/dist/index.js", PACKAGE).href);
    compilePgliteCheaply();
    const db = new PGlite();
    return {
      adapter: pglite(db),
      hidesRollback: true,
      run: query,
      transaction: (work) => db.transaction(work),
      close: () => db.close(),
      query: async (text) => (await db.query(text)).rows,
    };
  },
  async "better-sqlite3"(file) {
    const Database = load("better-sqlite3");
    const db = new Database(file);
    const run: Library["run"] = (tx, text) => tx.exec(text);
    return {
      adapter: sqlite(() => new Database(file)),
      run,
      transaction: byHand(async () => db, run),
      close: () => db.close(),
      query: async (text) => db.prepare(text).all(),
    };
  },
};

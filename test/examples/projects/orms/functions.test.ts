/** Transaction functions over each library: statements that nobody awaits, and the lock at a contended key. */

import { AsyncResource } from "node:async_hooks";
import { join } from "ayes";
import { sql as drizzleSql } from "drizzle-orm";
import { sql as kyselySql } from "kysely";
import { createConnection } from "mysql2/promise";
import { Client } from "pg";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { closing, type Library, ON_MYSQL, ON_POSTGRES } from "../libraries.js";

// biome-ignore lint/suspicious/noExplicitAny: each library has a handle of its own
type Run = (handle: any, text: string) => Promise<unknown>;
type Way = [name: string, library: string, run: Run];
type Rows = (text: string) => Promise<unknown[]>;

const PATIENT = { deadlineMs: 60_000 };
const query: Run = (db, text) => db.query(text);
const execute: Run = (db, text) => db.execute(drizzleSql.raw(text));
const withCallback: Run = (db, text) =>
  new Promise((resolve, reject) => db.query(text, (error: unknown) => (error ? reject(error) : resolve(undefined))));
const withCursor: Run = async (sql, text) => {
  await sql.unsafe(text);
  for await (const _ of sql`select generate_series(1, 3)`.cursor()) break;
};

const POSTGRES_WAYS: Way[] = [
  ["pg", "pg", query],
  ["pg with callbacks", "pg", withCallback],
  ["postgres.js", "postgres.js", (sql, text) => sql.unsafe(text)],
  [
    "a savepoint of postgres.js",
    "postgres.js",
    (sql, text) => sql.savepoint((inner: typeof sql) => inner.unsafe(text)),
  ],
  ["Drizzle", "Drizzle", execute],
  ["Drizzle over postgres.js", "Drizzle over postgres.js", execute],
  ["Kysely", "Kysely", (db, text) => kyselySql.raw(text).execute(db)],
  ["Knex", "Knex", (db, text) => db.raw(text)],
  ["a savepoint of Knex", "Knex", (db, text) => db.transaction((inner: typeof db) => inner.raw(text))],
  ["TypeORM", "TypeORM", query],
  ["Prisma", "Prisma", (db, text) => db.$executeRawUnsafe(text)],
];
const MYSQL_WAYS: Way[] = [
  ["mysql2", "mysql2", query],
  ["mysql2 with callbacks", "mysql2", (db, text) => withCallback(db.connection, text)],
  ["a prepared statement of mysql2", "mysql2", async (db, text) => (await db.prepare(text)).execute([])],
  ["mariadb", "mariadb", query],
];

async function appOn(library: Library | Promise<Library> | undefined) {
  const { adapter } = (await library) as Library;
  return closing(await join({ db: adapter }, { log: () => undefined }), (app) => app.close());
}

type App = Awaited<ReturnType<typeof appOn>>;

async function checkUnawaited(app: App, run: Run, rows: Rows, pause: string): Promise<void> {
  await rows("delete from items");
  await app.del("last");
  await app.transaction(async (t) => {
    const db = await t.join("db");
    const callback = async () => {
      for (const text of ["insert into items values (1)", pause, "insert into items values (2)"]) await run(db, text);
      t.put("last", true);
    };
    callback().catch(() => undefined);
  }, PATIENT);
  expect([(await rows("select * from items")).length, (await app.get("last")).value]).toEqual([2, true]);
}

/** Loses a key once, and resolves with whether the retry has run under the lock. */
function retriesLocked(app: App, rows: Rows): Promise<boolean> {
  let runs = 0;
  const rival = AsyncResource.bind((value: number) => app.put("next", value));
  return app.transaction(async (t) => {
    const { value = 0 } = await t.get<number>("next");
    if (++runs === 1) await rival(value + 1);
    t.put("next", value + 1);
    return (await rows("select from pg_locks where classid = x'61797475'::int and granted")).length > 0;
  }, PATIENT);
}

describe.skipIf(NO_POSTGRES)("PostgreSQL", () => {
  let server: PostgresServer;
  let judge: Client;
  const rows: Rows = async (text) => (await judge.query(text)).rows;
  beforeAll(async () => {
    server = await PostgresServer.start();
    judge = new Client(server.options);
    await judge.connect();
    await rows("create table items (id integer)");
  });
  afterAll(() => judge.end().finally(() => server.stop()));

  test.each(POSTGRES_WAYS)("%s: the commit waits for statements", async (_, library, run) => {
    await checkUnawaited(await appOn(ON_POSTGRES[library]?.(server.options, 4)), run, rows, "select pg_sleep(0.02)");
  });

  test("the commit does not wait for a cursor of postgres.js, whose promise never settles", async () => {
    const app = await appOn(ON_POSTGRES["postgres.js"]?.(server.options, 4));
    await app.transaction(async (t) => withCursor(await t.join("db"), "select 1"), PATIENT);
  });

  test("the commit does not wait for a savepoint that Knex could not create", async () => {
    const app = await appOn(ON_POSTGRES.Knex?.(server.options, 4));
    const recover: Run = async (db, failing) => {
      await db.raw("savepoint mine");
      await expect(db.raw(failing)).rejects.toThrow(/division/);
      await expect(db.transaction(async () => undefined)).rejects.toThrow(/aborted/);
      await db.raw("rollback to savepoint mine");
    };
    await app.transaction(async (t) => recover(await t.join("db"), "select 1 / 0"), PATIENT);
  });

  test.each(Object.entries(ON_POSTGRES))(
    "%s: a retry commits with one connection, and locks with two",
    async (_, open) => {
      await retriesLocked(await appOn(open(server.options, 1)), rows);
      const app = await appOn(open(server.options, 2));
      // After a stall of the machine, an instance goes on without locks for a while.
      await expect.poll(() => retriesLocked(app, rows), { interval: 100, timeout: 60_000 }).toBe(true);
    },
  );
});

describe.skipIf(NO_MARIADB)("MariaDB", () => {
  let server: MariadbServer;
  beforeAll(async () => {
    server = await MariadbServer.start();
  });
  afterAll(() => server.stop());

  test.each(["mysql2", "mariadb"])("%s: a statement that fails unnoticed fails its transaction", async (library) => {
    const app = await appOn(ON_MYSQL[library]?.(server.options, 4));
    const order = (listen: (inserting: Promise<unknown>) => unknown) =>
      app.transaction(async (t) => {
        listen(query(await t.join("db"), "insert into absent values (1)"));
        t.add(library, 1);
      }, PATIENT);
    await expect(order(() => undefined)).rejects.toThrow(/absent/);
    await order((inserting) => inserting.catch(() => undefined));
    expect((await app.get(library)).value).toBe(1);
  });

  test.each(MYSQL_WAYS)("%s: the commit waits for statements", async (_, library, run) => {
    const judge = closing(await createConnection(server.options), (connection) => connection.end());
    const rows: Rows = async (text) => (await judge.query(text))[0] as unknown[];
    await rows("create table if not exists items (id integer)");
    await checkUnawaited(await appOn(ON_MYSQL[library]?.(server.options, 4)), run, rows, "do sleep(0.02)");
  });
});

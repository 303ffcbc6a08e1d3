/** A function that forgets to await its statements commits all of them or none, in each database that decides. */

import { join as joinPath } from "node:path";
import { createPool } from "mysql2/promise";
import { Pool } from "pg";
import type { Decider } from "../../../runtime/api/participants.js";
import { mysql, postgres, sqlite, type Transaction } from "../../../runtime/client.js";
import { join } from "../../fixture.js";
import { MariadbServer, NO_MARIADB } from "../../servers/mariadb-server.js";
import { NO_POSTGRES, PostgresServer } from "../../servers/postgres-server.js";
import { NO_SQLITE, openSqlite } from "../../servers/sqlite-file.js";
import { type Test, t } from "../../tap.js";

const CREATE = "create table entries (text varchar(10))";
const INSERT = "insert into entries values ('tea')";
const COUNT = "select count(*) as count from entries";

type Database<Handle> = {
  store: Decider<Handle>;
  run(handle: Handle, text: string): unknown;
  count(handle: Handle): Promise<unknown>;
};

async function forget<Handle>(t: Test, { store, run, count }: Database<Handle>): Promise<void> {
  await using shop = await join({ orders: store }, { aborts: "throw" });
  const within = <T>(work: (handle: Handle) => T) =>
    shop.transaction(async (t) => work((await t.join("orders")) as Handle));
  /** The rows and the key that a function leaves, which writes a row and the key, and does not wait for `rest`. */
  const left = async (rest: (write: () => unknown, t: Pick<Transaction, "get" | "put">) => Promise<unknown>) => {
    await within((handle) => run(handle, "delete from entries"));
    await shop.del("sold");
    const ended = await shop
      .transaction(async (t) => {
        const handle = (await t.join("orders")) as Handle;
        await run(handle, INSERT);
        t.put("sold", 1);
        rest(() => run(handle, INSERT), t).catch(() => undefined);
        return "committed";
      })
      .catch((error: Error) => error.message);
    return { ended, rows: Number(await within(count)), key: (await shop.get("sold")).value };
  };
  for (const promises of [0, 8, 100]) {
    const late = async (write: () => unknown) => {
      for (let passed = 0; passed < promises; passed += 1) await undefined;
      await write();
    };
    t.strictSame(await left(late), { ended: "committed", rows: 2, key: 1 }, `a statement behind ${promises} promises`);
  }
  const twice = async (write: () => unknown) => {
    await write();
    await write();
  };
  const expected = { ended: "committed", rows: 3, key: 1 };
  t.strictSame(await left(twice), expected, "a statement that follows the answer to another one");
  const mixed = async (write: () => unknown, t: Pick<Transaction, "get" | "put">) => {
    await write();
    await t.get("price");
    await write();
    t.put("sold", 2);
  };
  t.strictSame(await left(mixed), { ...expected, key: 2 }, "statements and calls of t that follow each other");
}

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start({ max_prepared_transactions: 0 });
  const pool = new Pool(server.options);
  t.teardown(() => pool.end().then(() => server.stop()));
  await pool.query(CREATE);
  await forget(t, {
    store: postgres(pool, { decides: true }),
    run: (client, text) => client.query(text),
    count: async (client) => (await client.query(COUNT)).rows[0].count,
  });
});

t.test("MariaDB", { skip: NO_MARIADB }, async (t) => {
  const server = await MariadbServer.start();
  const pool = createPool(server.options);
  t.teardown(() => pool.end().then(() => server.stop()));
  await pool.query(CREATE);
  await forget(t, {
    store: mysql(pool, { decides: true }),
    run: (connection, text) => connection.query(text),
    count: async (connection) => ((await connection.query(COUNT))[0] as { count: number }[])[0]?.count,
  });
});

t.test("SQLite", { skip: NO_SQLITE }, async (t) => {
  const file = joinPath(t.testdir(), "shop.db");
  const database = openSqlite(file);
  database.exec(CREATE);
  database.close();
  await forget(t, {
    store: sqlite(() => openSqlite(file)),
    run: (database, text) => database.prepare(text).run(),
    count: async (database) => (database.prepare(COUNT).get() as { count: number }).count,
  });
});

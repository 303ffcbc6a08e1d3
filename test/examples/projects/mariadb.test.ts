/** Drizzle and Kysely in a transaction over MariaDB, each with its own types. The server is one of the test. */

import { mysql, open } from "ayes";
import { eq, sql } from "drizzle-orm";
import { int, mysqlTable, varchar } from "drizzle-orm/mysql-core";
import { drizzle } from "drizzle-orm/mysql2";
import { Kysely, MysqlDialect, type MysqlPool } from "kysely";
import { createPool as createCallbackPool, type PoolConnection } from "mysql2";
import { createPool } from "mysql2/promise";
import { afterAll, beforeAll, expect, test } from "vitest";
import { MariadbServer, NO_MARIADB } from "../../servers/mariadb-server.js";

const PATIENCE_MS = 60_000;
const items = mysqlTable("items", { item: varchar("item", { length: 20 }).primaryKey(), n: int("n").notNull() });
type Tables = { items: { item: string; n: number } };

let server: MariadbServer;

beforeAll(async () => {
  if (NO_MARIADB) return;
  server = await MariadbServer.start();
  const pool = createPool(server.options);
  await pool.query("create table items (item varchar(20) primary key, n int not null) engine=innodb");
  await pool.end();
}, PATIENCE_MS);

afterAll(() => server?.stop());

test.skipIf(NO_MARIADB)("Drizzle over the connection of a transaction", async () => {
  const pool = createPool(server.options);
  await using shop = await open({ temporary: true, stores: { stock: mysql(pool) } });
  const left = await shop.transaction(async (t) => {
    const db = drizzle(await t.join("stock"));
    await db.insert(items).values({ item: "tea", n: 3 });
    await db.transaction((inner) => inner.update(items).set({ n: sql`n - 1` }).where(eq(items.item, "tea")));
    const undone = db.transaction(async (inner) => {
      await inner.delete(items);
      inner.rollback();
    });
    await expect(undone).rejects.toThrow("Rollback");
    t.put("sold", "tea");
    const [tea] = await db.select().from(items);
    return tea?.n;
  });
  expect(left).toBe(2);
  expect(await drizzle(pool).select().from(items)).toEqual([{ item: "tea", n: 2 }]);
  await pool.end();
});

test.skipIf(NO_MARIADB)("Kysely over the connection of a transaction", async () => {
  const pool = createCallbackPool(server.options);
  await using shop = await open({ temporary: true, stores: { stock: mysql(pool) } });
  await shop.transaction(async (t) => {
    const connection = await t.join("stock");
    const db = new Kysely<Tables>({ dialect: new MysqlDialect({ pool: poolOf(connection) }) });
    await db.insertInto("items").values({ item: "milk", n: 5 }).execute();
    await db
      .transaction()
      .execute((inner) => inner.updateTable("items").set({ n: 4 }).where("item", "=", "milk").execute());
    t.put("sold", "milk");
  });
  const [rows] = await pool.promise().query("select n from items where item = 'milk'");
  expect(rows).toEqual([{ n: 4 }]);
  await pool.promise().end();
});

/** A pool with one connection, as Kysely wants it. */
function poolOf(connection: PoolConnection): MysqlPool {
  return { getConnection: (take) => take(undefined, connection), end: (done) => done(undefined) };
}

/** `join` over SQLite and PGlite, which need no server. */

import { join as pathOf } from "node:path";
import { PGlite } from "@electric-sql/pglite";
import { join, pglite, sqlite } from "ayes";
import { drizzle } from "drizzle-orm/better-sqlite3";
import { sqliteTable, text } from "drizzle-orm/sqlite-core";
import { expect, onTestFinished, test } from "vitest";
import { ORDERS, TIMEOUT_MS, temporaryFolder } from "./harness.js";

const orders = sqliteTable("orders", { id: text().primaryKey(), item: text().notNull() });

test("Drizzle over SQLite", { timeout: TIMEOUT_MS }, async () => {
  const file = pathOf(temporaryFolder(), "shop.db");
  await using app = await join({ db: sqlite(file, (db) => drizzle(db)) });
  await app.transaction(async (t) => void (await t.join("db")).run(ORDERS));
  const place = (id: string, item: string) =>
    app.transaction(async (t) => {
      const db = await t.join("db");
      db.transaction((inner) => inner.insert(orders).values({ id, item }).run());
      t.send("emails", id);
      if (item === "") t.abort("nothing was ordered");
    });
  await expect(place("1", "")).rejects.toMatchObject({ code: "declined" });
  await place("2", "tea");
  const rows = await app.transaction(async (t) => (await t.join("db")).select().from(orders));
  expect(rows).toEqual([{ id: "2", item: "tea" }]);
  expect(await new Promise((resolve) => app.work("emails", (job) => resolve(job.data)))).toBe("2");
});

test("PGlite", { timeout: TIMEOUT_MS }, async () => {
  const client = await PGlite.create();
  onTestFinished(() => client.close());
  await client.exec(ORDERS);
  await using app = await join({ db: pglite(client) });
  await app.transaction(async (t) => {
    await (await t.join("db")).query("insert into orders values ($1, $2)", ["1", "tea"]);
    t.send("emails", "1");
  });
  expect((await client.query("select * from orders")).rows).toEqual([{ id: "1", item: "tea" }]);
  expect(await new Promise((resolve) => app.work("emails", (job) => resolve(job.data)))).toBe("1");
});

/** Drizzle in a transaction with keys: `t.join` gives its own transaction, with the schema. */

import { open, postgres } from "ayes";
import { eq } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import { pgTable, text } from "drizzle-orm/pg-core";
import { Pool } from "pg";
import { expect, test } from "vitest";
import { NO_POSTGRES, PATIENCE_MS, startServer } from "./server.js";

const orders = pgTable("orders", { id: text("id").primaryKey(), item: text("item").notNull() });

test.skipIf(NO_POSTGRES)(
  "Drizzle",
  async () => {
    await using server = await startServer();
    const db = drizzle(new Pool(server.options), { schema: { orders } });
    await using shop = await open({ temporary: true, stores: { orders: postgres(db) } });
    const place = (id: string, item: string) =>
      shop.transaction(async (t) => {
        const tx = await t.join("orders");
        await tx.insert(orders).values({ id, item });
        const placed = await tx.query.orders.findFirst({ where: eq(orders.id, id) });
        if (!placed || item === "") return t.abort("nothing was ordered");
        t.put(["sold", id], placed.item);
        return placed;
      });
    expect(await place("1", "tea")).toEqual({ id: "1", item: "tea" });
    await expect(place("2", "")).rejects.toThrow("nothing was ordered");
    expect(await db.select().from(orders)).toEqual([{ id: "1", item: "tea" }]);
    expect((await shop.get(["sold", "1"])).value).toBe("tea");
    await db.$client.end();
  },
  PATIENCE_MS,
);

test.skipIf(NO_POSTGRES)(
  "Drizzle over the client of a transaction",
  async () => {
    await using server = await startServer();
    const pool = new Pool(server.options);
    await using shop = await open({ temporary: true, stores: { orders: postgres(pool) } });
    const sale = shop.transaction(async (t) => {
      const db = drizzle(await t.join("orders"));
      await db.transaction((inner) => inner.insert(orders).values({ id: "1", item: "tea" }));
      expect(await db.select().from(orders)).toHaveLength(1);
      return t.abort("changed my mind");
    });
    await expect(sale).rejects.toThrow("changed my mind");
    expect(await drizzle(pool).select().from(orders), "the inner commit is no commit").toEqual([]);
    await pool.end();
  },
  PATIENCE_MS,
);

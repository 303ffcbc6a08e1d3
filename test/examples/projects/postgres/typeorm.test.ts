/** TypeORM in a transaction with keys: `t.join` gives its own entity manager. */

import { open, postgres } from "ayes";
import { DataSource, EntitySchema } from "typeorm";
import { expect, test } from "vitest";
import { NO_POSTGRES, PATIENCE_MS, startServer } from "./server.js";

const Order = new EntitySchema<{ id: string; item: string }>({
  name: "orders",
  columns: { id: { type: "text", primary: true }, item: { type: "text" } },
});

test.skipIf(NO_POSTGRES)(
  "TypeORM",
  async () => {
    await using server = await startServer();
    const { host, user: username, database } = server.options;
    const db = new DataSource({ type: "postgres", host, username, database, entities: [Order] });
    await db.initialize();
    await using shop = await open({ temporary: true, stores: { orders: postgres(db) } });
    const place = (id: string, item: string) =>
      shop.transaction(async (t) => {
        const orders = (await t.join("orders")).getRepository(Order);
        await orders.insert({ id, item });
        const placed = await orders.findOneByOrFail({ id });
        if (placed.item === "") return t.abort("nothing was ordered");
        t.put(["sold", id], placed.item);
        return placed;
      });
    expect(await place("1", "tea")).toEqual({ id: "1", item: "tea" });
    await expect(place("2", "")).rejects.toThrow("nothing was ordered");
    expect(await db.getRepository(Order).find()).toEqual([{ id: "1", item: "tea" }]);
    expect((await shop.get(["sold", "1"])).value).toBe("tea");
    await db.destroy();
  },
  PATIENCE_MS,
);

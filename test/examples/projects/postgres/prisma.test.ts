/** Prisma in a transaction with keys: `t.join` gives its own transaction, with all models. */

import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";
import { join, open, postgres } from "ayes";
import { expect, test } from "vitest";
import { NO_POSTGRES, PATIENCE_MS, startServer } from "./server.js";

test.skipIf(NO_POSTGRES)(
  "Prisma",
  async () => {
    await using server = await startServer();
    const db = new PrismaClient({ adapter: new PrismaPg(server.options) });
    await using shop = await open({ temporary: true, stores: { orders: postgres(db) } });
    const place = (id: string, item: string) =>
      shop.transaction(async (t) => {
        const tx = await t.join("orders");
        const placed = await tx.orders.create({ data: { id, item } });
        if (placed.item === "") return t.abort("nothing was ordered");
        t.put(["sold", id], placed.item);
        return placed;
      });
    expect(await place("1", "tea")).toEqual({ id: "1", item: "tea" });
    await expect(place("2", "")).rejects.toThrow("nothing was ordered");
    expect(await db.orders.findMany()).toEqual([{ id: "1", item: "tea" }]);
    expect((await shop.get(["sold", "1"])).value).toBe("tea");
    await using keys = await join({ orders: postgres(db) });
    await keys.put("tea", "it's :hot?");
    expect((await keys.get("tea")).value).toBe("it's :hot?");
    await db.$disconnect();
  },
  PATIENCE_MS,
);

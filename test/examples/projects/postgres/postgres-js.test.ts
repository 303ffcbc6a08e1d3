/** postgres.js in a transaction with keys: `t.join` gives its own transaction. */

import { open, postgres } from "ayes";
import connectTo from "postgres";
import { expect, test } from "vitest";
import { NO_POSTGRES, PATIENCE_MS, startServer } from "./server.js";

type Order = { id: string; item: string };

test.skipIf(NO_POSTGRES)(
  "postgres.js",
  async () => {
    await using server = await startServer();
    const db = connectTo(server.options);
    await using shop = await open({ temporary: true, stores: { orders: postgres(db) } });
    const place = (id: string, item: string) =>
      shop.transaction(async (t) => {
        const sql = await t.join("orders");
        const [placed] = await sql<Order[]>`insert into orders ${sql({ id, item })} returning *`;
        if (!placed || item === "") return t.abort("nothing was ordered");
        t.put(["sold", id], placed.item);
        return placed;
      });
    expect(await place("1", "tea")).toEqual({ id: "1", item: "tea" });
    await expect(place("2", "")).rejects.toThrow("nothing was ordered");
    expect([...(await db<Order[]>`select * from orders`)]).toEqual([{ id: "1", item: "tea" }]);
    expect((await shop.get(["sold", "1"])).value).toBe("tea");
    await db.end();
  },
  PATIENCE_MS,
);

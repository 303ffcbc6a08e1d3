/** Kysely in a transaction with keys: `t.join` gives its own transaction, with the types of all tables. */

import { open, postgres } from "ayes";
import { Kysely, PostgresDialect } from "kysely";
import { Pool } from "pg";
import { expect, test } from "vitest";
import { NO_POSTGRES, PATIENCE_MS, startServer } from "./server.js";

type Tables = { orders: { id: string; item: string } };

test.skipIf(NO_POSTGRES)(
  "Kysely",
  async () => {
    await using server = await startServer();
    const db = new Kysely<Tables>({ dialect: new PostgresDialect({ pool: new Pool(server.options) }) });
    await using shop = await open({ temporary: true, stores: { orders: postgres(db) } });
    const place = (id: string, item: string) =>
      shop.transaction(async (t) => {
        const tx = await t.join("orders");
        const placed = await tx.insertInto("orders").values({ id, item }).returningAll().executeTakeFirstOrThrow();
        if (placed.item === "") return t.abort("nothing was ordered");
        t.put(["sold", id], placed.item);
        return placed;
      });
    expect(await place("1", "tea")).toEqual({ id: "1", item: "tea" });
    await expect(place("2", "")).rejects.toThrow("nothing was ordered");
    expect(await db.selectFrom("orders").selectAll().execute()).toEqual([{ id: "1", item: "tea" }]);
    expect((await shop.get(["sold", "1"])).value).toBe("tea");
    await db.destroy();
  },
  PATIENCE_MS,
);

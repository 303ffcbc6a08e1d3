/** Drizzle does not release a connection whose BEGIN fails. A failover must not use up the application's pool in this way. */

import { join, postgres } from "ayes";
import { sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import { Pool } from "pg";
import { expect, onTestFinished, test } from "vitest";
import { ReplicatedPostgres } from "../../../failover/postgres.js";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";

const PATIENCE_MS = 30_000;

test.skipIf(NO_POSTGRES)(
  "a connection that is lost at BEGIN leaves the pool",
  async () => {
    const database = await ReplicatedPostgres.start();
    onTestFinished(() => database.stop());
    const pool = new Pool(database.options).on("error", () => undefined);
    const shop = await join({ orders: postgres(drizzle(pool)) }, { log: () => undefined, aborts: "return" });
    let hasFailedOver = false;
    const hold = async () => {
      await database.killPrimary();
      await database.promote();
      database.moveAddress();
      hasFailedOver = true;
    };
    database.address.breakAt({ marker: "begin", statement: /begin/, moment: "before", action: hold });
    const result = await shop.transaction(async (t) => void (await (await t.join("orders")).execute(sql`select 1`)), {
      deadlineMs: PATIENCE_MS,
    });
    await shop.close();
    expect(result.outcome).toBe("committed");
    expect(hasFailedOver).toBe(true);
    await expect
      .poll(() => pool.totalCount - pool.idleCount, { message: "connections in use", timeout: 10_000 })
      .toBe(0);
    await pool.end();
  },
  2 * PATIENCE_MS,
);

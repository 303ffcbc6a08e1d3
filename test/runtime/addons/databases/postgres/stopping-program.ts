/**
 * A program that stops itself when its other store has promised and the PostgreSQL that decides has yet to commit. Says how its
 * transaction ended, once it is woken.
 */

import { Pool, type PoolConfig } from "pg";
import { postgres } from "../../../../../runtime/client.js";
import { StoreSteps } from "../../../../crash/participants/store-steps.js";
import { defaultDeadlines } from "../../../../fixture.js";

const [told] = process.argv.slice(2);
if (told === undefined) process.exit(0); // Started by somebody who takes it for a test.

const places = JSON.parse(told) as Record<"orders" | "stock", PoolConfig>;
const pools = { orders: new Pool(places.orders), stock: new Pool(places.stock) };
for (const pool of Object.values(pools)) pool.on("error", () => undefined);
const steps = new StoreSteps({ when: "after", call: "prepare", hit: 1, delayMs: 0 }, () => {
  process.kill(process.pid, "SIGSTOP");
});
const stock = steps.watch("stock", postgres(pools.stock));
const both = await defaultDeadlines.join({ orders: postgres(pools.orders, { decides: true }), stock });
steps.arm();
const work = both.transaction(
  async (t) => {
    for (const name of ["orders", "stock"] as const) await (await t.join(name)).query("insert into entries values (1)");
  },
  { maxAttempts: 1 },
);
console.log(JSON.stringify(await work));
await both.close();
await Promise.all([pools.orders.end(), pools.stock.end()]);

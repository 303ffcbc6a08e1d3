/** One of several copies of a shop on one database: it sells until it is killed, and says what was acknowledged. */

import { Pool, type PoolConfig } from "pg";
import { postgres } from "../../../runtime/client.js";
import { defaultDeadlines } from "../../fixture.js";
import { report } from "../kill-loop.js";

export type Copy = { name: string; options: PoolConfig };

const [told] = process.argv.slice(2);
if (told === undefined) process.exit(0); // Started by somebody who takes it for a test.

const { name, options } = JSON.parse(told) as Copy;
const shop = await defaultDeadlines.join({ orders: postgres(new Pool({ ...options, max: 4 })) }, { aborts: "throw" });

async function sell(seller: string): Promise<never> {
  for (let number = 0; ; number += 1) {
    const order = `${seller}-${number}`;
    const selling = shop.transaction(async (t) => {
      const orders = await t.join("orders");
      await orders.query("insert into orders values ($1)", [order]);
      t.put(["sold", order], number);
      t.add("count", 1);
      const { value = 0 } = await t.get<number>(["by", seller]);
      t.put(["by", seller], value + 1);
    });
    // While the database is away, the order is one that was never made, or nobody knows yet.
    const isSold = await selling.then(() => true).catch(() => false);
    if (isSold) report(order);
  }
}

await Promise.all([0, 1, 2, 3].map((seller) => sell(`${name}.${seller}`)));

/** Counts the round trips to PostgreSQL, including those in the background. The server ends each with the message ReadyForQuery. */

import { Pool, type PoolConfig } from "pg";
import { eachOf } from "../../../runtime/async/each-of.js";
import { join, postgres } from "../../../runtime/client.js";
import type { Row } from "../applications.js";
import { INSERT_ORDER } from "./libraries.js";

const COUNT = 1000;
const CONCURRENCY = 8;
const ORDERS = Array.from({ length: COUNT }, (_, order) => order);

export async function roundTripRows(options: PoolConfig): Promise<Row[]> {
  let trips = 0;
  const pool = new Pool(options).on("connect", (client) => {
    Reflect.get(client, "connection").on("readyForQuery", () => trips++);
  });
  const app = await join({ db: postgres(pool, { schema: "ayes" }) }, { aborts: "throw" });
  const insert: Parameters<typeof app.transaction>[0] = async (t) =>
    void (await (await t.join("db")).query(INSERT_ORDER, [7]));
  const counted = async (name: string, most: number, work: () => Promise<unknown>): Promise<Row> => {
    trips = 0;
    await work();
    const value = Number((trips / COUNT).toFixed(1));
    return {
      name: `round trips of ${name}`,
      value,
      bound: `≤ ${most}`,
      holds: value <= most,
      of: `${trips} for ${COUNT}`,
    };
  };
  const queue = app.queue("round-trips");
  await Promise.all(ORDERS.map((order) => queue.send(order)));
  const rows = [
    await counted("a job that writes a row", 2.5, () =>
      queue.drain((job) => job.transaction(insert), { concurrency: CONCURRENCY }),
    ),
    await counted("an idempotent transaction", 3.5, () =>
      eachOf(ORDERS, 1, (order) => app.transaction(insert, { id: `order-${order}` })),
    ),
    await counted("a saga of three steps, with its send", 10, async () => {
      await eachOf(ORDERS, 1, (order) => queue.send(order));
      await queue.drain(async ({ step }) => {
        for (const name of ["reserve", "charge", "ship"]) await step(name, insert, { undo: { queue: "undo" } });
      });
    }),
  ];
  await app.close();
  await pool.end();
  return rows;
}

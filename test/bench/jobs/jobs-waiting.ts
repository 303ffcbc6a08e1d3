/** What it costs to work a job while 100,000 others wait, beside the same with a few hundred, on each way to a store. */

import type { Store } from "../../../runtime/client.js";
import { PLAIN_POSTGRES } from "../../runtime/jobs/joined.js";
import { inCluster, inDatabase, inEtcd, type Shop } from "../../runtime/jobs/shops.js";
import { NO_ETCD } from "../../servers/etcd-server.js";
import { type Row, ratio } from "../applications.js";
import { median } from "../median.js";

const MANY = 100_000;
/** Worked in a turn, one after the other. */
const TURN = 200;
const ROUNDS = 3;
/** Sent in one transaction: etcd takes no more. */
const TOGETHER = 100;
const SENDERS = 8;

export async function waitingRows(): Promise<Row[]> {
  const cluster = await measured(inCluster, { open: 0, connect: 1 });
  const etcd = NO_ETCD ? [] : await measured(inEtcd, { etcd: 0 });
  const joined = PLAIN_POSTGRES.skip ? [] : await measured(() => inDatabase(PLAIN_POSTGRES), { join: 0 });
  return [...cluster, ...etcd, ...joined];
}

async function measured(start: () => Promise<Shop>, ways: Readonly<Record<string, 0 | 1>>): Promise<Row[]> {
  const { programs, close } = await start();
  await send(programs[0], "many", MANY);
  const rows: Row[] = [];
  for (const [name, place] of Object.entries(ways)) {
    const rates: Record<"few" | "many", number[]> = { few: [], many: [] };
    for (let round = 0; round <= ROUNDS; round += 1) {
      await send(programs[0], "few", TURN);
      for (const queue of ["few", "many"] as const) {
        const rate = await rateOf(programs[place], queue);
        // The first one compiles the code.
        if (round > 0) rates[queue].push(rate);
      }
    }
    rows.push(ratio(`${name}: 100,000 jobs wait / a few`, median(rates.many), median(rates.few), 0.8));
  }
  await close();
  return rows;
}

async function send(shop: Store, queue: string, count: number): Promise<void> {
  let left = count;
  const sender = async () => {
    while (left > 0) {
      const some = Math.min(left, TOGETHER);
      left -= some;
      await shop.transaction((t) => {
        for (let number = 0; number < some; number += 1) t.send(queue, { number });
      });
    }
  };
  await Promise.all(Array.from({ length: SENDERS }, sender));
}

/** Jobs per second of a worker that has one at a time. */
async function rateOf(shop: Store, queue: "few" | "many"): Promise<number> {
  let done = 0;
  let start = 0;
  let tookMs = 0;
  await new Promise<void>((resolve) => {
    const worker = shop.work(
      queue,
      () => {
        start ||= performance.now();
        done += 1;
        if (done !== TURN) return;
        tookMs = performance.now() - start;
        void worker.close().then(resolve);
      },
      { concurrency: 1 },
    );
  });
  return (TURN * 1000) / tookMs;
}

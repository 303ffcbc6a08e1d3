/** Clients that all add to one key, beside clients that add to keys of their own: by plain writes, and by functions. */

import { newBoard, preload } from "../../cli/prove/bench/load.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { open } from "../../runtime/client.js";
import { LOAD, type Row, ratio } from "./applications.js";
import { rateOf } from "./functions.js";
import { median } from "./median.js";

/** Names the key to which a call adds. */
type Counter = (call: number) => string;
type Rates = { writes: number; functions: number; mostAttempts: number };

const KEYS = 100_000;

export async function counterRows(rounds: number, forMs: number): Promise<Row[]> {
  const cluster = await open({ temporary: true, aborts: "return" });
  await preload(cluster, LOAD, newBoard());
  const shared: Rates[] = [];
  const own: Rates[] = [];
  for (let round = 0; round <= rounds; round += 1) {
    const one = await measure(cluster, () => "count/all", forMs);
    const each = await measure(cluster, (call) => `count/${call % KEYS}`, forMs);
    if (round === 0) continue;
    shared.push(one);
    own.push(each);
  }
  await cluster.close();
  const of = (all: readonly Rates[], name: keyof Rates) => median(all.map((rates) => rates[name]));
  const most = Math.max(...shared.map(({ mostAttempts }) => mostAttempts));
  return [
    ratio("add to one key / to a key each", of(shared, "writes"), of(own, "writes"), 0.8),
    ratio("functions that add to one key / to a key each", of(shared, "functions"), of(own, "functions"), 0.75),
    { name: "functions that add to one key: most attempts", value: most, bound: "= 1", holds: most === 1, of: "" },
  ];
}

async function measure(cluster: ReturningCluster, counter: Counter, forMs: number): Promise<Rates> {
  let calls = 0;
  let mostAttempts = 0;
  const writes = await rateOf(forMs, async () => {
    calls += 1;
    return (await cluster.transact([{ op: "add", key: counter(calls), delta: 1 }])).outcome === "committed";
  });
  // Each has a key of its own, too, which it reads and writes.
  const functions = await rateOf(forMs, async () => {
    calls += 1;
    const [order, counted] = [`order/${calls % KEYS}`, counter(calls)];
    const { outcome, attempts } = await cluster.transaction(async (t) => {
      const { value } = await t.get<number>(order);
      t.put(order, (value ?? 0) + 1);
      t.add(counted, 1);
    });
    mostAttempts = Math.max(mostAttempts, attempts);
    return outcome === "committed";
  });
  return { writes, functions, mostAttempts };
}

/** Measures rates with 64 concurrent clients. */

import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";

const CLIENTS = 64;

/** Commits per second when all clients read and write one key. */
export function hotKeyRate(cluster: ReturningCluster, key: string, forMs: number): Promise<number> {
  return rateOf(forMs, async () => {
    const { outcome } = await cluster.transaction(async (t) => {
      const { value } = await t.get(key);
      t.put(key, (typeof value === "number" ? value : 0) + 1);
    });
    return outcome === "committed";
  });
}

/** How often per second this comes out true, for as many clients as are needed to keep a cluster busy. */
export async function rateOf(forMs: number, work: () => Promise<boolean>): Promise<number> {
  const start = performance.now();
  let done = 0;
  const client = async () => {
    while (performance.now() - start < forMs) if (await work()) done += 1;
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
  return (done * 1000) / (performance.now() - start);
}

/** Whether a cluster that was fuzzed is none the worse: it serves, nothing is left half done, and all replicas agree. */

import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";

/** What is wrong, if anything is. */
export async function standsWell(cluster: ReturningCluster): Promise<string | undefined> {
  await tidied(cluster);
  const { outcome } = await cluster.put("fuzz/alive", 1);
  if (outcome !== "committed") return `afterwards a write ends ${outcome}`;
  const { nodes } = await cluster.status();
  const fallen = nodes.find(({ state, restarts }) => state !== "up" || restarts > 0);
  if (fallen) return `afterwards ${fallen.id} is ${fallen.state}, with ${fallen.restarts} restarts`;
  const { whole, ...found } = await cluster.verify();
  return whole ? undefined : `afterwards replicas are not whole and the same: ${JSON.stringify(found).slice(0, 500)}`;
}

/** Takes back what was demanded of all who write: otherwise ever more would be refused for that. */
export async function tidied(cluster: ReturningCluster): Promise<void> {
  for (const { prefix } of await cluster.constraints()) await cluster.unconstrain(prefix);
}

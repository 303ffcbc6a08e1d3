/** Adds and removes replicas under load and other faults, until the first members are back. */

import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { AyesError } from "../../../runtime/api/errors.js";
import { until } from "../../terminal/polling.js";
import { healthy } from "./health.js";

/** A replica that only visits. */
export const GUEST = "n9";
export const CHANGES = ["visit", "leave", "replace"] as const;

/** A guest comes and goes, a replica goes and comes back, or one gets a new store. */
export type MemberChange = (typeof CHANGES)[number];

export type Membership = { cluster: ReturningCluster; data: string; replicas: readonly string[] };

const HEALTHY_MS = 30_000;
const RESTORED_MS = 90_000;
const ASIDE = /\.(removed|replaced)-/;

/** False when others hurt the cluster so much meanwhile that nothing came of it. Throws when the members cannot be restored. */
export async function changeMembers(world: Membership, change: MemberChange, node: string): Promise<boolean> {
  const done = await attempted(() => begin(world.cluster, change, node));
  await until("the original membership is restored", () => restore(world), RESTORED_MS);
  const folder = join(world.data, "nodes");
  for (const name of readdirSync(folder)) {
    if (name === GUEST || ASIDE.test(name)) rmSync(join(folder, name), { recursive: true, force: true });
  }
  return done;
}

async function begin({ nodes }: ReturningCluster, change: MemberChange, node: string): Promise<void> {
  if (change === "visit") await nodes.add(GUEST);
  else if (change === "leave") await nodes.remove(node);
  else await nodes.replace(node);
}

/** Brings the first members back. A change may still be under way, or was cut short by a crash. */
async function restore({ cluster, replicas }: Membership): Promise<boolean> {
  return attempted(async () => {
    await healthy(cluster, HEALTHY_MS);
    const { nodes } = await cluster.status();
    const there = nodes.map(({ id }) => id);
    if (there.includes(GUEST)) await cluster.nodes.remove(GUEST);
    for (const replica of replicas) if (!there.includes(replica)) await cluster.nodes.add(replica);
  });
}

/** Returns false if the cluster refuses `work`, or if `work` returns false. */
export async function attempted(work: () => Promise<unknown>): Promise<boolean> {
  try {
    return (await work()) !== false;
  } catch (error) {
    if (error instanceof AyesError) return false;
    throw error;
  }
}

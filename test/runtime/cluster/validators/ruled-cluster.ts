/** Small clusters whose votes are ruled, and what comes of it. */

import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { OpenOptions } from "../../../../runtime/api/cluster/open-options.js";
import { defaultDeadlines } from "../../../fixture.js";
import type { Test } from "../../../tap.js";

/** A cluster of two replicas that ends with its test. */
export async function opened(t: Test, options: OpenOptions): Promise<ReturningCluster> {
  const cluster = await defaultDeadlines.open({ replicas: 2, chaos: true, ...options });
  t.teardown(() => cluster.close());
  return cluster;
}

export const COMMITTED = { outcome: "committed" } as const;

/** The result of what this node objected to. */
export function vetoed(node: string, about: object = {}): object {
  return { outcome: "aborted", why: { code: "vetoed", node, ...about } };
}

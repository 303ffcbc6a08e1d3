/** Small clusters with constraints, and what comes of them. */

import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { OpenOptions } from "../../../../runtime/api/cluster/open-options.js";
import { open } from "../../../fixture.js";
import type { Test } from "../../../tap.js";

export const COMMITTED = { outcome: "committed" } as const;

/** A cluster of two replicas that ends with its test. */
export async function opened(t: Test, options: OpenOptions): Promise<ReturningCluster> {
  const cluster = await open({ replicas: 2, chaos: true, ...options });
  t.teardown(() => cluster.close());
  return cluster;
}

/** The result of what a constraint forbids. */
export function violated(key: string, constraint: string, detail?: string): object {
  return { outcome: "aborted", why: { code: "constraint", key, constraint, ...(detail !== undefined && { detail }) } };
}

/** People who vote, in tests: proposals that have time, and those that wait. */

import { until } from "../../../../cli/terminal/polling.js";
import type { Ballot } from "../../../../runtime/api/cluster/ballots.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { AyesError } from "../../../../runtime/api/errors.js";

export const PERSON = { rule: "person" } as const;
export const LONG = { deadlineMs: 300_000 };

export async function withPeople(cluster: ReturningCluster, ...nodes: string[]): Promise<void> {
  for (const node of nodes) await cluster.validate(node, PERSON);
}

/** Resolves once so many wait. */
export async function waiting(cluster: ReturningCluster, count: number): Promise<Ballot[]> {
  await until(`${count} ballots wait`, async () => (await cluster.ballots()).length === count);
  return cluster.ballots();
}

export async function reasonOf(work: Promise<unknown>): Promise<string> {
  const error = await work.then(
    () => undefined,
    (thrown: AyesError) => thrown,
  );
  return error ? `${error.code}: ${error.message}` : "it resolved";
}

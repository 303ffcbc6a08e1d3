/**
 * The commit path of a cluster or of etcd when a database cannot prepare: that database decides, and the cluster prepares like any
 * other participant (STORE1). etcd and some clusters cannot prepare, and take part only if the transaction has no keys.
 */

import type { Result } from "../../api/operations.js";
import type { Branches } from "../../participants/branches.js";
import type { LastResource } from "../../participants/last-resource.js";
import { type AttemptKeys, EnginePart } from "./engine-part.js";

/** If it fails before the first vote, the caller's `branches.end()` rolls everything back. */
export async function commitDecidedForCluster(
  branches: Branches,
  database: LastResource,
  keys: AttemptKeys,
): Promise<Result> {
  const { txn, coordinator, voters } = branches;
  await branches.seal();
  const notStarted = await database.start();
  if (notStarted) return { outcome: "aborted", txn, why: notStarted };

  // The row of the decision is written during the votes, unless it must name the position at which the cluster prepares.
  if (voters.length > 0 && !coordinator.canPrepare) database.branch.foresee?.(voters);

  // 1. Prepare the other participants.
  const commit = branches.beginCommit({ folders: keys.folders });
  const refusal = await commit.prepare();
  if (refusal) return commit.abort(refusal);
  const { prepared } = commit;

  // The cluster has a part if there are keys, or if the participants have prepared under its scope and recovery will ask it.
  const part = new EnginePart(branches, keys);
  const inCluster = coordinator.canPrepare ? prepared : [];
  if (part.isEmpty && inCluster.length === 0) return commit.finish(await database.commit(prepared));

  // 2. Prepare the cluster.
  const cluster = await part.prepare(inCluster, database.member).catch(commit.fail);
  if ("why" in cluster) return commit.finish(cluster);

  // 3. Commit the deciding database, with the decision.
  const decision = await database.commit([...prepared, coordinator.share(txn, cluster.position)]);

  // 4. Commit or roll back the cluster, and then the other participants.
  return commit.finish(await cluster.end(decision));
}

/** The commit path of `join()`, where there is no cluster: one database decides, and the keys are rows in one of the databases. */

import type { Result } from "../../api/operations.js";
import type { Branches, KeysInBranch } from "../../participants/branches.js";
import { keyBranchOf } from "../../participants/sql-branch/key-branch.js";

/** If it fails before the first vote, the caller's `branches.end()` rolls everything back. */
export async function commitDecidedByDatabase(branches: Branches, keys?: KeysInBranch): Promise<Result> {
  const { txn } = branches;
  await branches.seal();

  // The function may have joined neither the deciding database nor the one that holds the keys.
  const database = branches.decidingWith(keys?.store) ?? (await branches.beginMissing(keys?.store));
  if ("code" in database) return { outcome: "aborted", txn, why: database };
  const { voters } = branches;
  const notStarted = voters.length > 0 && (await database.start());
  if (notStarted) return { outcome: "aborted", txn, why: notStarted };

  // The row of the decision is written during the votes, unless it can go in one message with the keys.
  const writeKeys = keys?.store === database.member.name ? keys.write : undefined;
  if (voters.length > 0 && !writeKeys) database.branch.foresee?.(voters);

  // 1. Prepare the other databases. If one of them holds the keys, it writes them before its vote.
  const commit = branches.beginCommit({ keys });
  const refusal = await commit.prepare();
  if (refusal) return commit.abort(refusal);

  // 2. If the deciding database holds the keys, check them under their locks and add their writes to its transaction.
  try {
    const writing = writeKeys?.(keyBranchOf(database.branch));
    const timeout = writing && (await database.waitForKeys(writing));
    if (timeout) return commit.abort(timeout);
  } catch (error) {
    return commit.abort(database.refusalOf(error));
  }

  // 3. Commit the deciding database: its rows, its keys and the decision.
  const decision = await database.commit(commit.prepared);

  // 4. Commit or roll back the other databases.
  return await commit.finish(decision);
}

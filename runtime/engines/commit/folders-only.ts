/** The commit path of attached folders without other participants: the cluster decides. */

import type { Result } from "../../api/operations.js";
import type { Ended, Voter } from "../../participants/two-phase-commit.js";
import { TwoPhaseCommit } from "../../participants/two-phase-commit.js";
import type { Engine } from "../engine.js";

/** The votes of folders, and a `transact` that adds their rows to the cluster's transaction `txn`. */
export type FolderPart = { txn: string; voters: readonly Voter[]; send: Engine["transact"] };

export async function commitWithFolders<End extends Ended>(
  { txn, voters }: FolderPart,
  decide: () => Promise<End>,
): Promise<End | Result> {
  const commit = new TwoPhaseCommit(txn, voters);
  const refusal = await commit.prepare();
  if (refusal) return commit.abort(refusal);
  return commit.finish(await decide().catch(commit.fail));
}

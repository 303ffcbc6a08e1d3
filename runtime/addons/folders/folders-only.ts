/** The commit path of attached folders without other participants: the cluster decides. */

import type { Result } from "../../api/operations.js";
import type { Ended } from "../../participants/two-phase-commit.js";
import { TwoPhaseCommit } from "../../participants/two-phase-commit.js";
import type { FolderPart } from "./capabilities.js";

export async function commitWithFolders<End extends Ended>(
  { txn, voters }: FolderPart,
  decide: () => Promise<End>,
): Promise<End | Result> {
  const commit = new TwoPhaseCommit(txn, voters);
  const refusal = await commit.prepare();
  if (refusal) return commit.abort(refusal);
  return commit.finish(await decide().catch(commit.fail));
}

/** The commit path of a cluster or of etcd when all participants can prepare: the engine's own commit is the decision. */

import type { Branches } from "../../participants/branches.js";
import type { Ended } from "../../participants/two-phase-commit.js";
import { type AttemptKeys, EnginePart } from "./engine-part.js";

export async function commitDecidedByEngine(branches: Branches, keys: AttemptKeys): Promise<Ended> {
  await branches.seal();
  const part = new EnginePart(branches, keys);
  // The replicas vote while the participants prepare, which saves a flush. Folders add operations only after their vote.
  if (branches.hasWritten && keys.folders.length === 0) part.prepareEarly(branches.voters);
  try {
    // 1. Prepare the participants.
    const commit = branches.beginCommit({ folders: keys.folders });
    const refusal = await commit.prepare();
    if (refusal) return await commit.abort(refusal);

    // 2. Write the decision, together with the keys. If no participant has written anything, the keys commit alone.
    const { prepared } = commit;
    const decision = await (prepared.length > 0 ? part.decide(prepared) : keys.commitAlone()).catch(commit.fail);

    // 3. Commit or roll back the participants.
    return await commit.finish(decision);
  } finally {
    part.withdraw();
  }
}

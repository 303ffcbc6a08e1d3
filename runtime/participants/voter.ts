/** The vote of a participant that may hold the keys of the transaction, and the end of its branch. */

import { AyesError } from "../api/errors.js";
import type { KeyBranch } from "./database/adapter.js";
import { type AnyBranch, prepareBranch } from "./method-names.js";
import type { KeyCommit, Voting } from "./two-phase-commit.js";

/** `keys` returns the keys that this participant has to write, which are known only when the function has ended. */
export function votingOf(branch: AnyBranch<unknown>, keys: () => KeyCommit | undefined): Voting {
  return {
    async prepare() {
      try {
        const entering = keys()?.enter(branch as unknown as KeyBranch);
        if (entering) await entering;
      } catch (error) {
        // Nobody ends a branch that has voted no, so it must release its connection and its locks here.
        await branch.end("aborted").catch(() => undefined);
        throw error;
      }
      return prepareBranch(branch);
    },
    async end(ending) {
      await branch.end(ending);
      // The rejection leaves the transaction to recovery, which keeps its decision.
      if (ending === "committed" && branch.isUnacknowledged) {
        throw new AyesError("store-away", "the database did not acknowledge the commit of its prepared transaction");
      }
    },
  };
}

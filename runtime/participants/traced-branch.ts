/** Notes what a store is asked and answers, for the trace of its transaction. */

import type { StoreStep } from "../api/decisions.js";
import type { Voting } from "./two-phase-commit.js";

/** The same branch, whose steps are noted as they happen. */
export function traced(branch: Voting, store: string, note: (step: StoreStep) => void): Voting {
  const step = (is: StoreStep["is"]) => note({ store, at: Date.now(), is });
  return {
    async prepare() {
      step("asked");
      try {
        const vote = await branch.prepare();
        step("yes");
        return vote;
      } catch (error) {
        step("no");
        throw error;
      }
    },
    async end(ending) {
      if (ending === "unknown") return branch.end(ending);
      step(ending);
      await branch.end(ending);
      step("done");
    },
  };
}

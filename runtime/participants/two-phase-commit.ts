/**
 * The two phases of a commit over participants. The caller writes the decision between them (`engines/commit/`). A crash at any
 * moment leaves only prepared transactions whose outcome the decision log knows.
 *
 * Exactly one of `finish`, `abort` and `fail` must follow `prepare`, because nothing else releases the branches.
 */

import type { Why } from "../api/errors.js";
import { asAyesError } from "../api/errors.js";
import type { Result } from "../api/operations.js";
import type { CustomBranch, Ending } from "../api/participants.js";
import { refusalOf } from "./branch-errors.js";
import type { Vote } from "./vote.js";

export type Voter = {
  /** The participant's name in the decision. An attached folder has none, because it has a row of its own in the cluster. */
  name?: string;
  /** What messages call it, such as `database "orders"`. */
  label: string;
  branch: Pick<CustomBranch<unknown>, "prepare" | "end"> & {
    /** Is called in phase two after the vote "unchanged". It never rejects. */
    release?(ending: Ending | "unknown"): Promise<void>;
  };
  explain?(error: unknown): Why | undefined;
};

/** How a transaction ended. A transaction that only read has no id. */
export type Ended = Result | { outcome: "committed" };

type Hooks = {
  /** Is called after all have voted yes. Throws if the transaction must not commit. */
  afterVotes(): void;
  /** The outcome is `unknown` if any branch is left to recovery. */
  afterEnd(outcome: Ending | "unknown", prepared: readonly string[], isAborted: boolean): Promise<void> | undefined;
};

export class TwoPhaseCommit {
  readonly #txn: string;
  readonly #voters: readonly Voter[];
  readonly #hooks: Hooks | undefined;
  #prepared: readonly Voter[] = [];
  #unchanged: readonly Voter[] = [];

  constructor(txn: string, voters: readonly Voter[], hooks?: Hooks) {
    this.#txn = txn;
    this.#voters = voters;
    this.#hooks = hooks;
  }

  /** The names of the participants that voted yes and have something to commit. */
  get prepared(): string[] {
    return this.#prepared.flatMap(({ name }) => name ?? []);
  }

  /** Phase one. Resolves with the reason of the first no vote. If it rejects, it has already called `fail`. */
  async prepare(): Promise<Why | undefined> {
    // Most transactions use only the deciding database, so nobody votes.
    const votes = this.#voters.length > 0 ? await Promise.all(this.#voters.map(voteOf)) : [];
    this.#prepared = this.#voters.filter((_, index) => votes[index] === "prepared");
    this.#unchanged = this.#voters.filter((_, index) => votes[index] === "unchanged");
    const refusal = votes.find((vote) => typeof vote === "object");
    try {
      if (!refusal) this.#hooks?.afterVotes();
      return refusal;
    } catch (error) {
      return this.fail(error);
    }
  }

  /** Phase two: commits or rolls back the prepared participants. With an unknown outcome they stay prepared, for recovery. */
  async finish<End extends Ended>(decision: End): Promise<End> {
    const haveEnded = this.#prepared.length === 0 || (await endAll(this.#prepared, decision.outcome));
    // A notification must not arrive before the rows that it announces are visible.
    if (this.#unchanged.length > 0) await this.#release(decision.outcome);
    const isAborted = decision.outcome === "aborted";
    const ending = this.#hooks?.afterEnd(haveEnded ? decision.outcome : "unknown", this.prepared, isAborted);
    if (ending) await ending;
    return decision;
  }

  abort(why: Why): Promise<Result> {
    return this.finish({ outcome: "aborted", txn: this.#txn, why });
  }

  /** Phase two after an error, which it rethrows. It rolls back only if the error proves that no decision was written. */
  readonly fail = async (error: unknown): Promise<never> => {
    const isAborted = asAyesError(error).definite;
    await endAll(this.#prepared, isAborted ? "aborted" : "unknown");
    await this.#release("aborted");
    await this.#hooks?.afterEnd("unknown", [], isAborted);
    throw error;
  };

  async #release(ending: Ending | "unknown"): Promise<void> {
    await Promise.all(this.#unchanged.map(({ branch }) => branch.release?.(ending)));
  }
}

/** Resolves with whether all branches have ended. */
export async function endAll(voters: readonly Voter[], ending: Ending | "unknown"): Promise<boolean> {
  const ends = await Promise.allSettled(voters.map(({ branch }) => branch.end(ending)));
  return ends.every(({ status }) => status === "fulfilled");
}

async function voteOf({ label, branch, explain }: Voter): Promise<Vote | Why> {
  try {
    return await branch.prepare();
  } catch (error) {
    return refusalOf(error, label, explain?.(error));
  }
}

/**
 * Commits a transaction over several stores: all promise, one decides, all end. A crash at any moment leaves promises whose
 * outcome the decider knows.
 */

import { AyesError, asAyesError, type Why } from "../api/errors.js";
import type { Operation, Result, TransactOptions } from "../api/operations.js";
import type { CustomBranch, DecidingBranch, Ending } from "../api/participants.js";
import { TIMED_OUT, within } from "../async/deadline.js";
import type { KeyBranch } from "./database/adapter.js";
import { named, namedError, withinText } from "./error-labels.js";
import type { Vote } from "./method-names.js";

/** A branch as far as it votes and ends. */
export type Voting = Pick<CustomBranch<unknown>, "prepare" | "end">;

/** A branch with its participant's name, the label that messages use for it, and its explanation of errors. */
export type Voter = { store: string; label: string; branch: Voting; explain?(error: unknown): Why | undefined };

/** Commits the cluster's part of a transaction. */
export type Send = (operations: readonly Operation[], options?: TransactOptions) => Promise<Result>;

/** How a transaction ended. One that only read has no id. */
export type Ended = Result | { outcome: "committed" };

/** How a commit over stores ended. `isOver`: every branch has ended, and nothing is left to recovery. */
export type Committed<End> = { result: End | Result; isOver: boolean };

/** A store that decides in place of the cluster. */
export type DecidedAt = {
  /** The scope from its table of decisions, which no other table has. */
  scope: string;
  store: string;
  /**
   * Commits its work with the decision. Called once the cluster has promised, with the position there, or without one if it has no
   * part; never called if it does not promise. Rejects when it certainly did not commit and never will.
   */
  commit(position?: string): Promise<"committed" | "unknown">;
};

/** The cluster: it decides, or promises to a store that does. */
export type DecidingCluster = Pick<DecidingBranch<unknown>, "foresee"> & {
  decide(promised: readonly string[], at?: DecidedAt): Promise<Ended>;
};
/** The keys of a transaction of a group, which lie in one of its stores. */
export type KeyCommit = {
  readonly store: string;
  /** Checks them, and has the branch write them. Throws why they cannot be committed. Resolves with nothing to wait for at once. */
  enter(branch: KeyBranch): Promise<void> | undefined;
  /** To be called when it has committed. Returns the position of the change, if it is known. */
  committed(): string | undefined;
};

/** A store that does not end its branch within this time is left to recovery. */
const END_WITHIN_MS = 5000;

/**
 * Asks all for their promise. `decide` is called with those that have promised, once all have voted yes, and rejects only when
 * nothing was committed. Resolves when the branches have ended, or were left to recovery.
 */
export async function commitTogether<End extends Ended>(
  txn: string,
  voters: readonly Voter[],
  decide: (promised: readonly Voter[]) => Promise<End>,
): Promise<Committed<End>> {
  // Most transactions are of one store, which decides: then nobody votes.
  const votes = voters.length > 0 ? await Promise.all(voters.map(voteOf)) : [];
  const promised = voters.filter((_, index) => votes[index] === "prepared");
  const refusal = votes.find((vote) => typeof vote === "object");
  if (refusal) {
    const isOver = await endAll(promised, "aborted");
    return { result: { outcome: "aborted", txn, why: refusal }, isOver };
  }
  let result: End;
  try {
    result = await decide(promised);
  } catch (error) {
    await endAll(promised, asAyesError(error).definite ? "aborted" : "unknown");
    throw error;
  }
  const isOver = promised.length === 0 || (await endAll(promised, result.outcome));
  return { result, isOver: isOver && result.outcome !== "unknown" };
}

/** The vote of a store, or why it says no. */
async function voteOf({ label, branch, explain }: Voter): Promise<Vote | Why> {
  try {
    return await branch.prepare();
  } catch (error) {
    return refusalOf(error, label, explain?.(error));
  }
}

/** Why a store does not commit. */
export function refusalOf(error: unknown, label: string, explained: Why | undefined): Why {
  if (error instanceof AyesError) return namedError(label, error).why;
  return explained ?? { code: "store-refused", detail: named(label, asAyesError(error).message) };
}

/** Resolves with whether all have ended. */
export async function endAll(voters: readonly Voter[], ending: Ending | "unknown"): Promise<boolean> {
  const ends = voters.map(({ branch }) => {
    return branch.end(ending).then(
      () => true,
      () => false,
    );
  });
  return !(await Promise.all(ends)).includes(false);
}

const BUSY = "this process was busy or paused until the transaction's deadline had passed";
const FOR_BUSY = "check for code that blocks the event loop, or raise deadlineMs";

/** The same branch, but nobody waits for a store that does not answer: then it lets go, and recovery ends what it has promised. */
export function impatient(branch: Voting, label: string, leftMs: () => number): Voting {
  const letGo = () => branch.end("unknown").catch(() => undefined);
  const end = async (ending: Ending | "unknown") => {
    const ended = await within(END_WITHIN_MS, branch.end(ending)).catch(() => TIMED_OUT);
    if (ended !== TIMED_OUT) return;
    await letGo();
    throw new AyesError("store-away", `${label} did not confirm the commit or rollback ${withinText(END_WITHIN_MS)}`);
  };
  return {
    end,
    async prepare() {
      // A deadline that is over still leaves a millisecond, for those who have to wait for something.
      if (leftMs() <= 1) {
        await end("aborted").catch(() => undefined);
        throw new AyesError("abandoned", `${label} could not be prepared, because ${BUSY}`, { next: FOR_BUSY });
      }
      const waitMs = Math.max(1, leftMs());
      const vote = await within(waitMs, branch.prepare());
      if (vote !== TIMED_OUT) return vote;
      // Nobody knows whether it has promised. It never commits, since the decider is not asked.
      await letGo();
      throw new AyesError("store-away", `${label} did not prepare the transaction ${withinText(waitMs)}`);
    },
  };
}

/** Ends the branch that decides. One that does not answer is asked again, which closes its connection. */
export async function endDeciding(branch: DecidingBranch<unknown> | undefined): Promise<void> {
  if (!branch || branch.isOver) return;
  const ended = await within(END_WITHIN_MS, branch.end()).catch(() => undefined);
  if (ended === TIMED_OUT) await branch.end().catch(() => undefined);
}

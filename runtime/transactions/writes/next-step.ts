/** Says what follows an attempt of a write that has not committed. It is pure, and `send-loop.ts` has the loop that asks it. */

import { isTransient, type Why } from "../../api/errors.js";
import { BATCH_ABORTED } from "../../engines/batches/unknown-batches.js";
import type { Failed, NodeOutlook } from "../../engines/engine.js";

/**
 * - `return`: the caller gets the result.
 * - `split`: the write leaves its aborted batch, and is sent in another batch or alone.
 * - `same-id`: the write is sent again under the id of this attempt, so it commits at most once.
 * - `new-id`: this attempt has aborted, and the next one is another transaction.
 * - `turn`: like `new-id`, after the write has waited for its turn at the key that it has lost.
 */
export type NextStep = "return" | "split" | "same-id" | "new-id" | "turn";

export type AttemptFacts = {
  /** The number of this attempt, from 1. */
  tries: number;
  /** Whether the deadline leaves time for a backoff and another attempt. */
  hasTime: boolean;
  isCancelled: boolean;
  /** Whether every attempt must have the same id. An id that has aborted always gets that answer. */
  isIdFixed: boolean;
  isOfFunction: boolean;
  /** Whether the engine is a cluster, and the caller has not passed `retry: false`. */
  outlastsOutages: boolean;
  /** Whether a conflict leaves the write valid: it is unconditional, or its function has not read the key. */
  takesTurns: boolean;
  /** Whether the transaction that has won a conflict had ended before this attempt began. */
  isWinnerOver: boolean;
  /** What the cluster knows of the node that the result names. */
  node: NodeOutlook;
  /** Is set if the attempt was part of a batch, and says whether the write has time left after that batch has timed out or was cancelled. */
  batch: "outlasted" | "not-outlasted" | undefined;
};

/** Another node may have forgotten newer ids than the first node that found an id too old. */
const FRESH_TRIES = 3;

export function nextStep({ outcome, why }: Failed, facts: AttemptFacts): NextStep {
  if (outcome === "unknown") return mayRepeat(why, facts) ? "same-id" : "return";
  if (facts.batch) return maySplit(why, facts) ? "split" : "return";
  if (facts.isIdFixed) return "return";
  if (why.code === "expired" && facts.tries < FRESH_TRIES) return "new-id";
  if (!facts.hasTime) return "return";
  // Another coordinator is chosen with `retry: false` too, because `open` would have chosen it at once.
  if (facts.node === "avoided" || why === BATCH_ABORTED || mayPass(why, facts)) return "new-id";
  return why.code === "conflict" && facts.takesTurns ? "turn" : "return";
}

/** Sending the writes of a batch again would only add to an overload. */
function maySplit({ code }: Why, { batch, hasTime }: AttemptFacts): boolean {
  return code === "overloaded" ? batch === "outlasted" : hasTime;
}

function mayRepeat(why: Why, facts: AttemptFacts): boolean {
  if (!facts.hasTime || facts.isCancelled) return false;
  if (facts.isOfFunction || facts.batch === "outlasted") return true;
  // With these two reasons, a heuristic decision contradicts the log, and only an operator can say what was written.
  return !facts.batch && why.code !== "abandoned" && why.code !== "repeated" && mayPass(why, facts);
}

function mayPass(why: Why, { outlastsOutages, isCancelled, isWinnerOver, node }: AttemptFacts): boolean {
  if (!outlastsOutages || isCancelled) return false;
  // The next attempt has a new id, and a replica that was unavailable gets the bytes before it.
  if (why.code === "no-content" || why.code === "repeated") return true;
  // A replica names no winner if a key has expired while the transaction was in progress.
  if (why.code === "conflict") return isWinnerOver || (why.winner === undefined && why.node !== undefined);
  return node !== "stays-down" && isTransient(why, "moment");
}

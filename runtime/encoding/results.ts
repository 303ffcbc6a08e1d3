/** Turns answers of nodes into results, outcomes and reads of the API. */

import { setImmediate } from "node:timers/promises";
import type { OutcomeReport, Page, Values } from "../../actors/message.js";
import { isTimeOrdered } from "../../actors/outcomes/forgotten-ids.js";
import type { NodeId, Position, Stored, TransactionStatus, TxnId } from "../../actors/transaction.js";
import { ERRORS } from "../api/error-codes.js";
import { AyesError, asAyesError, type Why } from "../api/errors.js";
import type { OutcomeAnswer, Result } from "../api/operations.js";
import { passId } from "./ids.js";
import { positionAfter } from "./positions.js";
import { shownSubject, shownWhy } from "./user-keys.js";

export type ReadAnswer = {
  values: (Stored | undefined)[];
  pages: Page[];
  replica: NodeId;
  waited: boolean;
  position: Position;
};

/**
 * Refuses a transaction after one round of the event loop: a program that tries again at once, in a loop, would
 * otherwise never hear that a node is back.
 */
export async function notBegun(txn: TxnId, why: Why): Promise<Result> {
  await setImmediate();
  return { outcome: "unknown", txn, why };
}

/**
 * Turns `unknown` into `aborted` for an id that is new: what was not begun under it never will be. So it is with an id that a
 * node refuses as too old because the clock here is slow; later ids are then made newer than what nodes have forgotten.
 * Without the name of a node, one has forgotten how a transaction ended that did begin.
 */
export function ofFreshId(result: Result): Result {
  if (result.outcome !== "unknown") return result;
  const { code, node, after } = result.why;
  if (after) passId(after);
  const isRefused = code === "expired" ? node !== undefined : ERRORS[code].class === "refused";
  return isRefused ? { ...result, outcome: "aborted" } : result;
}

/** Another node may have forgotten newer ids than the first one that refused. */
const FRESH_TRIES = 3;

/** Runs a transaction under a new id, and under a newer one if that seems too old. */
export async function underFreshId(run: () => Promise<Result>): Promise<Result> {
  for (let tries = 1; ; tries += 1) {
    const result = ofFreshId(await run());
    const isTooOld = result.outcome === "aborted" && result.why.code === "expired";
    if (!isTooOld || tries === FRESH_TRIES) return result;
  }
}

/** Rejects after one round of the event loop, for the same reason. */
export async function refuse(error: unknown): Promise<never> {
  await setImmediate();
  throw error;
}

/** The position of a transaction that committed and wrote anything. */
export function positionOf({ standing }: Pick<OutcomeReport, "standing">): Position {
  return standing.state === "committed" ? (standing.position ?? 0) : 0;
}

/** Undefined while it is undecided. */
export function resultOf(
  txn: TxnId,
  report: Pick<OutcomeReport, "standing" | "refused">,
  cluster: string,
): Result | undefined {
  const { standing, refused } = report;
  const position = positionOf(report);
  if (refused?.code === "id-reused") return { outcome: "aborted", txn, why: shownWhy(refused) };
  switch (standing.state) {
    case "committed":
      if (position === 0) return { outcome: "committed", txn };
      return { outcome: "committed", txn, position: positionAfter(cluster, { position, txn }) };
    case "aborted":
      // A replica that refuses it may have forgotten an earlier run, whose outcome is then unknown.
      if (standing.why.code === "expired") return { outcome: "unknown", txn, why: shownWhy(standing.why) };
      return { outcome: "aborted", txn, why: shownWhy(standing.why) };
    case "expired":
    case "unseen":
      return { outcome: "unknown", txn, why: refused ? shownWhy(refused) : { code: "expired" } };
    case "undecided":
      return undefined;
  }
}

export function answerOf(txn: TxnId, standing: TransactionStatus): OutcomeAnswer {
  if (standing.state === "aborted" && standing.why.code !== "expired")
    return { outcome: "aborted", txn, why: shownWhy(standing.why) };
  if (standing.state === "aborted" || standing.state === "expired") {
    // A ULID expires by its age, whether it was used or not.
    const wasUsed = (standing.state === "aborted" || standing.isKnown) && !isTimeOrdered(txn);
    return { outcome: "expired", txn, ...(wasUsed && { wasUsed }) };
  }
  return { outcome: standing.state === "unseen" ? "not-found" : standing.state, txn };
}

/** The answer of a replica. Throws what it says instead of one. */
export function readOf(
  { values, pages, waited, position, blocked, changed, isTooLarge, refused }: Omit<Values, "kind" | "request">,
  replica: NodeId,
): ReadAnswer {
  if (values) return { values, pages: pages ?? [], replica, waited, position };
  if (isTooLarge)
    throw new AyesError("too-large", "the read would return more than 32 MiB", { next: "read fewer keys at a time" });
  if (refused) throw new AyesError(refused.code, refused.detail, { node: replica });
  if (changed) {
    const { code, detail, ...about } = shownWhy({ code: "check-failed", node: replica, ...changed });
    throw new AyesError(code, detail, about);
  }
  const about = blocked ? { ...shownSubject(blocked.key), winner: blocked.txn } : {};
  throw new AyesError("blocked", undefined, { node: replica, ...about });
}

/** Only its coordinator knows the outcome of a transaction. */
export function isDown(node: NodeId): AyesError {
  return new AyesError("unavailable", `coordinator ${node} is down`, { node });
}

/**
 * Whether a lookup of an outcome has failed only for its coordinator. A replica has then never seen the id, which has no idempotency record
 * either. Every commit reaches the replicas, so nothing has committed under that id.
 */
export function lacksOnlyCoordinator(error: unknown): boolean {
  const { node, detail } = asAyesError(error).why;
  return node !== undefined && detail === isDown(node).why.detail;
}

/** The result of a repeated transaction whose staged content is no longer available. Throws `otherwise` if the id is unused. */
export function resultOfEarlier(
  answer: OutcomeAnswer,
  onCommit: () => Promise<Result>,
  otherwise: unknown,
): Result | Promise<Result> {
  const { txn } = answer;
  switch (answer.outcome) {
    case "committed":
      return onCommit();
    case "aborted":
      return { outcome: "aborted", txn, why: answer.why };
    case "not-found":
      throw otherwise;
    case "expired":
      return { outcome: "unknown", txn, why: { code: "expired" } };
    case "undecided":
      return { outcome: "unknown", txn, why: { code: "blocked" } };
  }
}

/** The errors of a transaction's branches. `label` is a participant as messages call it, such as `database "orders"`. */

import { AyesError, asAyesError, because, reasonOf, type Why } from "../api/errors.js";
import { compact } from "../support/defined-properties.js";
import { ADAPTERS } from "./built-in-adapters.js";
import { factsOf, named, namedError, unavailable, withinText } from "./error-labels.js";
import type { KeptWrites } from "./sql-branch/branch.js";

export function noResponse(label: string, waitedMs: number): AyesError {
  return new AyesError("store-away", `${label} did not respond ${withinText(waitedMs)}`);
}

/** The participant has served other transactions during this wait. */
export function overloaded(label: string, waitedMs: number): AyesError {
  const detail = `${label} is overloaded: the transaction waited ${Math.round(waitedMs)} ms for a connection, and has too little time left to finish. Nothing was written`;
  // The requests that have piled up during a stall look the same.
  const next =
    "try again. If this repeats, run fewer or shorter transactions, make the pool larger, or raise deadlineMs";
  return new AyesError("store-away", detail, { next });
}

/** Why a participant has not begun its branch, if it does not explain the error itself. */
export function notBegun(label: string, error: unknown): Why {
  const { why } = asAyesError(error);
  const about = { ...compact({ next: why.next }), ...because(reasonOf(why)) };
  if (why.code === "overloaded") return { code: why.code, detail: named(label, factsOf(error)), ...about };
  return { code: "store-away", detail: unavailable(label, factsOf(error)), ...about };
}

export function isPoolClosed(error: unknown): boolean {
  return ADAPTERS.poolClosed.some((message) => message.test(asAyesError(error).message));
}

export function poolClosed(label: string): AyesError {
  const next = "close the pool only after all transactions have finished";
  return new AyesError("invalid", `the application has closed the pool of ${label}. Nothing was written`, { next });
}

/** The transaction function holds a connection, and may have waited for a second one. */
export function poolExhausted(label: string, isSingle: boolean, waitedMs: number): Why {
  const timedOut = `the transaction function timed out after ${Math.round(waitedMs)} ms`;
  const next = "inside a transaction function, run statements on the object that t.join returns";
  if (isSingle) {
    const detail = `${timedOut} while another call was waiting for ${label}, which runs one transaction at a time`;
    return { code: "abandoned", detail, next };
  }
  const detail = `${timedOut}, and the pool of ${label} has no free connection`;
  return { code: "abandoned", detail, next: `${next} instead of the pool, or make the pool larger` };
}

export function keysLocked(label: string, waitedMs: number): Why {
  return { code: "abandoned", detail: `the keys in ${label} could not be locked ${withinText(waitedMs)}` };
}

/** `waitedMs` is undefined if the commit failed before its time was up. */
export function unconfirmed(label: string, waitedMs?: number): Why {
  const when = waitedMs === undefined ? "" : ` ${withinText(waitedMs)}`;
  return { code: "timeout", detail: `${label} did not confirm the commit${when}` };
}

export function joinedBefore(label: string, isolation: string | undefined): AyesError {
  const level = isolation ? `isolation level ${isolation}` : "its default isolation level";
  const next = "pass the isolation level to the first t.join";
  return new AyesError("invalid", `this transaction has already joined ${label} with ${level}`, { next });
}

export function joinNotAwaited(name: string): AyesError {
  const detail = `the transaction function returned before t.join(${JSON.stringify(name)}) had resolved. Nothing was written`;
  return new AyesError("invalid", detail, { next: "await every call of t.join" });
}

/** `cause` is the error of the transaction function, if it has thrown one. */
export function notRolledBack(label: string, { isCertain, table }: KeptWrites, cause: unknown): AyesError {
  const where =
    table === undefined ? "a non-transactional table (such as MyISAM or Aria)" : `the non-transactional table ${table}`;
  const aborted = `the transaction was aborted${cause === undefined ? "" : ` (${asAyesError(cause).message})`}`;
  const detail = `${aborted}, but ${label} ${isCertain ? "has" : "may have"} kept its changes to ${where}. Everything else was rolled back, and the transaction was not retried`;
  const next =
    "check those rows. Convert the table with ALTER TABLE ... ENGINE = InnoDB, or write to it outside the transaction function";
  return Object.assign(new AyesError("invalid", detail, { next, ...because("ended-early") }), compact({ cause }));
}

export function alreadyEnded(): AyesError {
  const detail = "t.join cannot be used after the transaction function has returned or timed out";
  return new AyesError("invalid", detail, { next: "await every call inside the transaction function" });
}

/** Why a participant does not commit. `explained` is what the participant makes of the error. */
export function refusalOf(error: unknown, label: string, explained: Why | undefined): Why {
  if (error instanceof AyesError) return namedError(label, error).why;
  const detail = named(label, asAyesError(error).message);
  return explained ?? { code: "store-refused", detail, ...because(reasonOf(error)) };
}

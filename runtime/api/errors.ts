/** The error of every rejected promise, and its sentence. */

import type { Why as CoreWhy } from "../../actors/transaction.js";
import type { Range, Result } from "./api.js";
import { compact } from "./compact.js";
import type { Key } from "./composite.js";
import { ERRORS, type ErrorCode, type ErrorKind, isErrorCode } from "./error-table.js";
import { rangeText } from "./range-text.js";
import { isInstance, messageOf, propertyOf } from "./thrown.js";

/** The reason why something did not happen, or may not have. */
export type Why = Omit<CoreWhy, "code" | "key" | "range"> & {
  code: ErrorCode;
  key?: Key;
  range?: Range;
  /** The id under which the log of the server has the cause. */
  errorId?: string;
  /** What to do next, where the code says too little. */
  next?: string;
};

/**
 * The error of every rejected promise of this package. An abort is a result, unless the cluster was opened with
 * `aborts: "throw"`. `code` is stable and one of `ERRORS`; `definite` says whether it is certain that nothing happened.
 */
export class AyesError extends Error {
  override readonly name = "AyesError";
  readonly code: ErrorCode;
  readonly why: Why;
  /** With `aborts: "throw"`: how the transaction ended, and its id, if it had one. */
  declare readonly outcome?: "aborted" | "unknown";
  declare readonly txn?: string;

  constructor(code: ErrorCode, detail?: string, about: Omit<Why, "code" | "detail"> = {}) {
    super(detail ?? ERRORS[code].says);
    this.code = code;
    this.why = { code, ...about, ...compact({ detail }) };
  }

  /** Turns the result of a transaction that did not commit into an error. */
  static ofResult({ outcome, txn, why }: Uncommitted): AyesError {
    const { code, detail, ...about } = why;
    const error = new AyesError(code, detail, about);
    // The reason that a function gives is for its caller: it is the message as it is.
    if (outcome === "unknown") error.message = `nobody knows yet whether ${txn} has committed: ${explain(why)}`;
    else if (code !== "declined") error.message = `nothing was written: ${explain(why)}`;
    return Object.assign(error, { outcome, ...compact({ txn }) });
  }

  get definite(): boolean {
    return this.outcome === undefined ? ERRORS[this.code].class === "refused" : this.outcome === "aborted";
  }

  /** Kind of the error, which says what to do about it. */
  get kind(): ErrorKind {
    const { kind } = ERRORS[this.code];
    if (this.outcome === "unknown") return "unknown";
    return this.outcome === "aborted" && kind === "unknown" ? "unavailable" : kind;
  }

  /** Advice for the caller. */
  get next(): string {
    return nextAfter(this.why);
  }
}

/** The result of a transaction that did not commit, or may not have. */
export type Uncommitted = Omit<Exclude<Result, { outcome: "committed" }>, "txn"> & { txn?: string };

/** Advises the caller what to do about an error. */
export function nextAfter({ code, errorId, next = ERRORS[code].next }: Why): string {
  return errorId === undefined ? next : `look up ${errorId} in the log of the server, which has the reason; ${next}`;
}

/** Errors of the system that say no more of a file than that the disk refuses. What was done before is not known. */
const OF_DISKS: ReadonlySet<unknown> = new Set(["EACCES", "EPERM", "EROFS", "ENOSPC", "EDQUOT", "EIO"]);

/** Turns any thrown value into an error of the table. An unknown one is a broken assumption. */
export function asAyesError(error: unknown): AyesError {
  if (isInstance(error, AyesError)) return error;
  const code = propertyOf(error, "code");
  const isOfDisk = typeof propertyOf(error, "path") === "string" && OF_DISKS.has(code);
  const known = isErrorCode(code) ? code : isOfDisk ? "storage-failed" : "assertion";
  return new AyesError(known, messageOf(error));
}

/** Explains a reason in one sentence: what happened, to what, and what to do next. */
export function explain(why: Why): string {
  const said = causeOf(why);
  // The reason may have brought some of the advice.
  const next = nextAfter(why)
    .split("; ")
    .filter((part) => !said.includes(part));
  return [said, ...next].join("; ");
}

/** The same without what to do next, for what is long over. */
export function causeOf(why: Why): string {
  const { code, node, key, file, range, winner, constraint, detail } = why;
  const row = ERRORS[code];
  const reason = [constraint, detail].filter(Boolean).join(": ");
  const about = [
    key !== undefined && `key ${JSON.stringify(key)}`,
    file !== undefined && !reason.includes(JSON.stringify(file)) && `file ${JSON.stringify(file)}`,
    range !== undefined && rangeText(range),
    node !== undefined && !reason.includes(node) && `at ${node}`,
    winner !== undefined && `held by transaction ${winner}`,
  ].filter(Boolean);
  const what = reason && !row.says.includes(reason) ? `${row.says}: ${reason}` : row.says;
  return `${what}${about.length > 0 ? ` (${about.join(", ")})` : ""}`;
}

/** The message of an error without what to do next, for callers that know better advice. */
export function withoutAdvice({ message, next }: AyesError): string {
  return message.replace(`; ${next}`, "");
}

/** The error of every rejected promise, and its sentence. */

import type { Why as CoreWhy } from "../../actors/transaction.js";
import { compact } from "../support/defined-properties.js";
import { redactUrls } from "../support/redaction.js";
import { isInstance, messageOf, propertyOf, systemCodeOf } from "../support/thrown-values.js";
import type { Key } from "./composite-keys.js";
import {
  DURATIONS,
  type Duration,
  ERRORS,
  type ErrorCode,
  type ErrorKind,
  HANDLING,
  isErrorCode,
  LOOK_UP,
  type Reason,
} from "./error-codes.js";
import type { Range, Result } from "./operations.js";
import { rangeText } from "./range-text.js";

/** Why a transaction was aborted, why its outcome is unknown, or why a call failed. */
export type Why = Omit<CoreWhy, "code" | "key" | "range"> & {
  /** The error code. Codes are stable between releases, and messages are not. */
  code: ErrorCode;
  /** The key that caused the error. */
  key?: Key;
  /** The range in which a key was added, changed or deleted after the range was read. */
  range?: Range;
  /** For an internal error of a server: the id of the entry in the server's log that has the cause. */
  errorId?: string;
  /** Advice that is more specific than the usual advice for the code. */
  next?: string;
};

/** A symbol is copied with the other fields of a `Why`, and is left out of JSON and of the wire. */
const REASON = Symbol.for("ayes.reason");

/** Returns the field that gives a `Why` or a thrown object its reason. */
export function because(reason: Reason | undefined): object {
  return reason === undefined ? {} : { [REASON]: reason };
}

export function reasonOf(why: unknown): Reason | undefined {
  return Reflect.get(Object(why), REASON);
}

/** Whether a retry may succeed for a caller that can wait this long. */
export function isTransient(why: Pick<Why, "code">, within: Duration): boolean {
  const lasts = HANDLING[reasonOf(why) ?? why.code]?.lasts;
  return lasts !== undefined && DURATIONS.indexOf(lasts) <= DURATIONS.indexOf(within);
}

/** Whether a part of a transaction that has aborted may have been written. */
function mayHaveWritten(why: Why): boolean {
  return HANDLING[reasonOf(why) ?? why.code]?.mayHaveWritten === true;
}

/** The error that Ayes throws and rejects with. Branch on `code` or `kind`, not on `message`. */
export class AyesError extends Error {
  override readonly name = "AyesError";
  /** The error code. Codes are stable between releases, and messages are not. */
  readonly code: ErrorCode;
  /** The code and the facts that are known, such as the key, the node or the conflicting transaction. */
  readonly why: Why;
  /** For a transaction that has failed: `aborted` if nothing was written, `unknown` if the transaction may have committed. */
  declare readonly outcome?: "aborted" | "unknown";
  /** The id of a transaction that has failed, if one was assigned. Pass it to `outcome()` when the outcome is unknown. */
  declare readonly txn?: string;

  /** `detail` states the facts, and replaces the standard text for the code. Advice belongs in `about.next`. */
  constructor(code: ErrorCode, detail?: string, about: Omit<Why, "code" | "detail"> = {}) {
    // The reason of `t.abort()` is the application's own value, which its caller may compare.
    const why = { code, ...about, ...compact({ detail: detail && code !== "declined" ? redactUrls(detail) : detail }) };
    super(plainMessage(why));
    this.code = code;
    this.why = why;
  }

  /** Converts the result of a transaction that did not commit, or may not have, into an error that can be thrown. */
  static ofResult(result: Uncommitted): AyesError {
    const { outcome, txn, why } = result;
    const { code, detail, ...about } = why;
    const error = new AyesError(code, detail, about);
    // The reason that a function gives is for its caller: it is the message as it is.
    if (outcome === "unknown" || code !== "declined") setMessage(error, describeResult(result));
    return Object.assign(error, { outcome, ...compact({ txn }) });
  }

  /** True if it is certain that nothing was written. If it is false, a write may have taken effect. */
  get definite(): boolean {
    if (mayHaveWritten(this.why)) return false;
    return this.outcome === undefined ? ERRORS[this.code].class === "refused" : this.outcome === "aborted";
  }

  /** The category of the error, which tells whether a retry can help. See `ErrorKind`. */
  get kind(): ErrorKind {
    const { kind } = ERRORS[this.code];
    if (this.outcome === "unknown") return "unknown";
    return this.outcome === "aborted" && kind === "unknown" ? "unavailable" : kind;
  }

  /** What to do about the error, as text for a person. */
  get next(): string {
    return nextAfter(this.why);
  }
}

/** The result of a transaction that did not commit, or may not have. */
export type Uncommitted = Omit<Exclude<Result, { outcome: "committed" }>, "txn"> & { txn?: string };

/** Advises the caller what to do about an error. */
export function nextAfter(why: Why): string {
  const { code, errorId, next = isUnanswered(why) ? ANSWER_IN_TIME : ERRORS[code].next } = why;
  return errorId === undefined ? next : sentences(`search the server's log for ${errorId} to find the cause`, next);
}

/** Errors of the system that say no more of a file than that the disk refuses. What was done before is not known. */
const OF_DISKS: ReadonlySet<unknown> = new Set(["EACCES", "EPERM", "EROFS", "ENOSPC", "EDQUOT", "EIO"]);

/** Turns any thrown value into an error of the table. An unknown one is a broken assumption. */
export function asAyesError(error: unknown): AyesError {
  if (isInstance(error, AyesError)) return error;
  const code = systemCodeOf(error);
  const isOfDisk = typeof propertyOf(error, "path") === "string" && OF_DISKS.has(code);
  const known = isErrorCode(code) ? code : isOfDisk ? "storage-failed" : "assertion";
  return new AyesError(known, messageOf(error));
}

/** Words to put before a detail that is often a bare reason from a rule, a driver or the system. */
const INTRODUCTIONS: Partial<Record<ErrorCode, string>> = {
  conflict: "transaction conflict",
  "check-failed": "a precondition failed",
  constraint: ERRORS.constraint.says,
  vetoed: ERRORS.vetoed.says,
  declined: ERRORS.declined.says,
  "storage-failed": ERRORS["storage-failed"].says,
  assertion: ERRORS.assertion.says,
};

/** Ends the reason for the no vote of a node whose person has not answered. */
export const UNANSWERED = "did not answer in time";
const ANSWER_IN_TIME = "try again with a longer deadline, and vote before it has passed (see `ayes ballots`)";

function isUnanswered({ code, detail }: Why): boolean {
  return code === "vetoed" && detail?.endsWith(UNANSWERED) === true;
}

const FORCED_NO = "the node was told to vote no once, by the rule no-next or the crash point vote-no";

/** The detail of this vote is the bare name of its rule, which is stored in logs. */
export function isForcedNo({ code, detail }: Why): boolean {
  return code === "vetoed" && detail === "no-next";
}

/** Describes an error and says what to do about it. The text starts in lower case and has no final full stop. */
export function explain(why: Why): string {
  return sentences(causeOf(why), adviceFor(why));
}

/** Describes an error without the advice, for a log or for a transaction that ended long ago. */
export function causeOf(why: Why): string {
  const { code, node, key, file, range, winner, constraint, detail } = why;
  const { says } = ERRORS[code];
  const reason = [constraint, isForcedNo(why) ? FORCED_NO : detail].filter(Boolean).join(": ");
  const about = [
    key !== undefined && `key ${JSON.stringify(key)}`,
    file !== undefined && !reason.includes(JSON.stringify(file)) && `file ${JSON.stringify(file)}`,
    range !== undefined && rangeText(range),
    node !== undefined && !reason.includes(node) && `at ${node}`,
    winner !== undefined && `held by transaction ${winner}`,
  ].filter((part) => part && !reason.includes(part));
  const introduction = INTRODUCTIONS[code];
  const isComplete = reason.includes(says) || (code === "vetoed" && reason.endsWith(`${node} voted no`));
  const needsIntroduction = introduction !== undefined && !reason.includes(introduction) && !isComplete;
  const what = reason === "" ? says : needsIntroduction ? `${introduction}: ${reason}` : reason;
  return `${what}${about.length > 0 ? ` (${about.join(", ")})` : ""}`;
}

/**
 * The cause as a trace shows it. A coordinator cannot know whether a participant voted before it went down, and the picture
 * may show that it did. The nodes keep their wording, because `ayes replay` compares it with the text in earlier recordings.
 */
export function reasonText(why: Why): string {
  if (isForcedNo(why)) return `${why.node ?? "a participant"} voted no`;
  return causeOf(why)
    .replace("went down before it voted", "went down before its vote arrived")
    .replace(/^(\S+) did not vote in time/, "$1's vote did not arrive in time")
    .replace(/^(.+) did not vote in time/, "the votes of $1 did not arrive in time");
}

/** Returns the message of an error without the advice, for callers that have better advice. */
export function withoutAdvice({ message, next }: AyesError): string {
  const start = Math.max(message.indexOf(`. ${capitalized(next)}`), message.indexOf(`; ${next}`));
  return start < 0 ? message : message.slice(0, start) + message.slice(start + next.length + 2);
}

/**
 * Adds the key, the node and the standard advice to the message of an error that is about to reach the application. Until then a
 * message holds only what its author wrote, because other errors, log entries and node states quote it.
 */
export function completeMessage(error: unknown): void {
  if (!isInstance(error, AyesError) || error.outcome !== undefined || error.code === "declined") return;
  if (error.message === plainMessage(error.why)) setMessage(error, explain(error.why));
}

function plainMessage({ code, detail = ERRORS[code].says, next }: Why): string {
  return sentences(detail, next);
}

function describeResult({ outcome, txn, why }: Uncommitted): string {
  const isUncertain = ERRORS[why.code].class === "unknown";
  const subject = txn === undefined ? "the transaction" : `transaction ${txn}`;
  const effect = mayHaveWritten(why) ? "the rest was rolled back" : "nothing was written";
  // The standard advice for a code assumes the outcome that the code usually has.
  const rest =
    outcome === "unknown"
      ? [`the outcome of ${subject} is unknown`, isUncertain ? adviceFor(why) : sentences(why.next ?? "", LOOK_UP)]
      : [effect, adviceAfterAbort(why)];
  return withStop(sentences(causeOf(why), ...rest));
}

export function adviceAfterAbort(why: Why): string | undefined {
  return ERRORS[why.code].class === "unknown" ? (why.next ?? "it is safe to try again") : adviceFor(why);
}

/** Returns the advice to print after the cause. A detail that already says how to correct a request needs none. */
function adviceFor(why: Why): string | undefined {
  const { code, detail, next, errorId } = why;
  if (isForcedNo(why)) return "the next transaction is not affected";
  if (detail === undefined || next !== undefined || errorId !== undefined) return nextAfter(why);
  const hasOwnAdvice = code === "invalid" || (ERRORS[code].kind === "request" && /[.?] [A-Z]/.test(detail));
  return hasOwnAdvice ? undefined : nextAfter(why);
}

/** Joins sentences. One that the text already contains is left out, so an error that is wrapped again repeats nothing. */
export function sentences(first: string, ...rest: readonly (string | undefined)[]): string {
  let text = first;
  for (const sentence of rest) {
    if (!sentence || text.toLowerCase().includes(sentence.toLowerCase())) continue;
    text = text === "" ? sentence : `${withStop(text)} ${capitalized(sentence)}`;
  }
  return text;
}

function withStop(text: string): string {
  return /[.?!]$/.test(text) ? text : `${text}.`;
}

/** Leaves a name or a piece of code at the start as it is. */
function capitalized(sentence: string): string {
  return sentence.replace(/^(?!ayes |etcd )[a-z](?=[a-z'-]*(?:[ ,:]|$))/, (letter) => letter.toUpperCase());
}

/** Also changes the stack, which begins with the message and is what Node prints for an uncaught error. */
function setMessage(error: AyesError, message: string): void {
  if (message === error.message) return;
  const stack = error.stack?.replace(`: ${error.message}`, () => `: ${message}`);
  // Unlike an assignment, this does not throw for an error that the application has frozen.
  Reflect.set(error, "message", message);
  Reflect.set(error, "stack", stack);
}

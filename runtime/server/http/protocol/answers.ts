/** Turns results, errors and values into HTTP answers: statuses come from the error table, bytes become base64. */

import type { Ballot } from "../../../api/cluster/ballots.js";
import { ERRORS, type ErrorCode } from "../../../api/error-codes.js";
import { AyesError, adviceAfterAbort, causeOf, isForcedNo, nextAfter, type Why } from "../../../api/errors.js";
import type { OutcomeAnswer, Result, Value } from "../../../api/operations.js";
import type { ReadResult } from "../../../api/reads.js";
import type { WatchEvent } from "../../../api/watches.js";
import { escapeValue, reviveValue } from "../../../encoding/values.js";

export type Answer = { status: number; body: object; headers?: Record<string, string> };

export function ok(body: object): Answer {
  return { status: 200, body };
}

/** An error with a status of its own, in place of that of its code. */
export class HttpError extends AyesError {
  readonly status: number;
  readonly headers: Record<string, string>;

  constructor(status: number, why: Why, headers: Record<string, string> = {}) {
    const { code, detail, ...about } = why;
    super(code, detail, about);
    this.status = status;
    this.headers = headers;
  }
}

/** An abort or an unknown outcome has both the result and an error. */
export function answerToResult(result: Result): Answer {
  if (result.outcome === "committed") return { status: 200, body: result };
  return answerTo(result.why.code, { ...result, ...errorBody(result.why) });
}

/** A key without a value is not found. */
export function answerToRead({ key, value, version, ...reading }: ReadResult): Answer {
  if (value !== undefined) return { status: 200, body: { key, ...valueBody(value), version, ...reading } };
  const why: Why = { code: "not-found", detail: "the key does not exist", key };
  return { status: ERRORS[why.code].http, body: { key, ...reading, ...errorBody(why) } };
}

/** The outcome of another transaction is information: only an id that never ran is an error. */
export function answerToOutcome(answer: OutcomeAnswer): Answer {
  if (answer.outcome !== "not-found") return { status: 200, body: answer };
  const why: Why = { code: "not-found", detail: "the cluster has no record of a transaction with this id" };
  return { status: ERRORS[why.code].http, body: { ...answer, ...errorBody(why) } };
}

export function answerToError(error: AyesError): Answer {
  const { why, next } = error;
  const body = errorBody(why, next);
  if (error instanceof HttpError) return { status: error.status, body, headers: error.headers };
  return answerTo(why.code, body);
}

function answerTo(code: ErrorCode, body: object): Answer {
  const { http } = ERRORS[code];
  return code === "overloaded" ? { status: http, body, headers: { "retry-after": "1" } } : { status: http, body };
}

/** The error in every answer that is not a success. */
export function errorBody(why: Why, next: string = nextAfter(why)): object {
  const { code, detail, next: _next, ...about } = why;
  if (isForcedNo(why)) return { error: { code, message: causeOf(why), next: adviceAfterAbort(why), ...about } };
  return { error: { code, message: detail ?? ERRORS[code].says, next, ...about } };
}

export function valueBody(value: Value): object {
  if (!(value instanceof Uint8Array)) return { value: escapeValue(value) };
  return { bytes: Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64") };
}

/**
 * Turns `bytes` in base64 into the value of an operation or check, or into the content of a file. What is no list is left
 * for the cluster to refuse.
 */
export function withBytes(entries: unknown, name: string): unknown {
  if (!Array.isArray(entries)) return entries;
  return entries.map((entry, index) => (hasBytes(entry) ? withValue(entry, `${name}[${index}]`) : reviveValue(entry)));
}

function hasBytes(entry: unknown): entry is { op?: unknown; bytes: unknown } {
  return typeof entry === "object" && entry !== null && Object.hasOwn(entry, "bytes");
}

function withValue({ bytes, ...entry }: { op?: unknown; bytes: unknown }, name: string): object {
  const field = entry.op === "writeFile" ? "content" : "value";
  if (Object.hasOwn(entry, field))
    throw new AyesError("invalid", `${name} must have either ${field} or bytes, not both`);
  return { ...entry, [field]: decodeBase64(bytes, `${name}.bytes`) };
}

export function decodeBase64(text: unknown, name: string): Uint8Array {
  if (typeof text !== "string") throw new AyesError("invalid", `${name} must be a base64 string`);
  const bytes = Buffer.from(text, "base64");
  // Node skips what is not base64; only what comes back as it was sent has been understood.
  if (stripPadding(bytes.toString("base64")) !== stripPadding(text)) {
    throw new AyesError("invalid", `${name} is not valid base64`);
  }
  return bytes;
}

function stripPadding(text: string): string {
  return text.replace(/={1,2}$/, "");
}

export function ballotBody({ operations, checks, ...ballot }: Ballot): object {
  return { ...ballot, operations: operations.map(entryBody), checks: checks.map(entryBody) };
}

function entryBody(entry: object): object {
  const { value, content, ...rest } = entry as { value?: unknown; content?: unknown };
  const bytes = value ?? content;
  return bytes instanceof Uint8Array ? { ...rest, ...valueBody(bytes) } : escapeValue(entry);
}

export function eventBody({ changes, ...event }: WatchEvent): object {
  const shown = changes.map(({ key, value }) => ({
    key,
    ...(value === undefined ? { deleted: true } : valueBody(value)),
  }));
  return { ...event, changes: shown };
}

/** A refusal for which HTTP has a status of its own. */
export function refusal(status: number, detail: string, next: string): Answer {
  return { status, body: errorBody({ code: "invalid", detail }, next) };
}

/**
 * Checks the preconditions of requests for files (RFC 9110, 13). Entity tags are digests, which never lie. Dates are
 * compared for equality: an older file may have been copied or renamed onto the path since the client looked.
 */

import type { IncomingHttpHeaders } from "node:http";
import { AyesError } from "../../../api/errors.js";
import type { FileCheck, FileStat } from "../../../api/files.js";
import { HttpError } from "./answers.js";

/** Tags in a header; `*` is any file. */
type Tags = "*" | readonly { digest: string; weak: boolean }[];

export type Preconditions = {
  match: Tags | undefined;
  noneMatch: Tags | undefined;
  /** In whole seconds, as dates in headers are. */
  unmodifiedSince: number | undefined;
  modifiedSince: number | undefined;
};

/** The strong entity tag of a file. */
export function tagOf({ digest }: Pick<FileStat, "digest">): string {
  return `"${digest}"`;
}

export function preconditionsIn(headers: IncomingHttpHeaders): Preconditions {
  return {
    match: tagsIn(headers["if-match"], "if-match"),
    noneMatch: tagsIn(headers["if-none-match"], "if-none-match"),
    unmodifiedSince: secondsIn(headers["if-unmodified-since"]),
    modifiedSince: secondsIn(headers["if-modified-since"]),
  };
}

/** Throws 412 when a reader requires what is not so; true when the reader has the file already. */
export function isKnown(conditions: Preconditions, file: FileStat): boolean {
  requireMet(conditions, file);
  const { noneMatch, modifiedSince } = conditions;
  if (noneMatch !== undefined) return includes(noneMatch, file, "weakly");
  return secondsOf(file) === modifiedSince;
}

/** Whether a write depends on what is there. */
export function isConditional({ match, noneMatch, unmodifiedSince }: Preconditions): boolean {
  return match !== undefined || noneMatch !== undefined || unmodifiedSince !== undefined;
}

/** Whether the tags say nothing of the bytes: that there is a file, or that there is none. */
export function isBare({ match, noneMatch, unmodifiedSince }: Preconditions): boolean {
  return [match, noneMatch].every((tags) => tags === undefined || tags === "*") && unmodifiedSince === undefined;
}

/** The checks with which a conditional write commits. */
export function checksFor(conditions: Preconditions, path: string, found: FileStat | undefined): FileCheck[] {
  if (!isConditional(conditions)) return [];
  const { match, noneMatch } = conditions;
  if (isBare(conditions) && match === undefined) return [{ path, is: "absent" }];
  if (isBare(conditions) && noneMatch === undefined) return [{ path, is: "exists" }];
  return [found ? { path, is: "version", version: found.version } : { path, is: "absent" }];
}

/** Throws 412 when a write requires what is not so. */
export function requireWritable(conditions: Preconditions, path: string, found: FileStat | undefined): void {
  if (found) requireMet(conditions, found);
  else if (conditions.match !== undefined) throw notMet(path, "if-match failed: the file does not exist");
  if (found && conditions.noneMatch !== undefined && includes(conditions.noneMatch, found, "weakly")) {
    throw notMet(path, `if-none-match failed: the file exists and has the ETag ${tagOf(found)}`, found);
  }
}

/**
 * What a write does to its target, if that is not simply to change something that exists. A route with `conditional` handles the
 * preconditions itself.
 */
export type Target = "created" | "created-or-replaced" | "conditional";

/** Only files have ETags and dates. Any other write accepts just the preconditions that hold whenever it succeeds. */
export function requireImplied(headers: IncomingHttpHeaders, target: Target | undefined): void {
  if (target === "conditional") return;
  const unmet = {
    "if-match": headers["if-match"] !== undefined && (headers["if-match"] !== "*" || target === "created-or-replaced"),
    "if-none-match": headers["if-none-match"] === "*" && target !== "created",
    "if-unmodified-since": (secondsIn(headers["if-unmodified-since"]) ?? Number.POSITIVE_INFINITY) * 1000 < Date.now(),
  };
  const [header] = Object.entries(unmet).find(([, isUnmet]) => isUnmet) ?? [];
  if (header === undefined) return;
  throw new AyesError("invalid", `this route cannot check the header ${header}. Nothing was changed`, {
    next: "leave out the header. To make a write of keys conditional, use POST /v1/transactions with checks",
  });
}

/** Whether a range may be answered of this file (`if-range`). A date tells too little to be sure. */
export function isSameFor(ifRange: string | undefined, file: FileStat): boolean {
  return ifRange === undefined || ifRange.trim() === tagOf(file);
}

/** A precondition that did not hold. */
export function notMet(path: string, detail: string, found?: FileStat): HttpError {
  return new HttpError(412, { code: "check-failed", detail, file: path }, found ? { etag: tagOf(found) } : {});
}

function requireMet({ match, unmodifiedSince }: Preconditions, file: FileStat): void {
  if (match !== undefined) {
    if (includes(match, file, "strongly")) return;
    throw notMet(file.path, `if-match failed: the file has the ETag ${tagOf(file)}`, file);
  }
  if (unmodifiedSince === undefined || secondsOf(file) === unmodifiedSince) return;
  const date = new Date(secondsOf(file) * 1000).toUTCString();
  throw notMet(file.path, `if-unmodified-since failed: the file was last modified on ${date}`, file);
}

function includes(tags: Tags, { digest }: FileStat, how: "strongly" | "weakly"): boolean {
  return tags === "*" || tags.some((tag) => tag.digest === digest && (how === "weakly" || !tag.weak));
}

const TAG = /^(W\/)?"([\x21\x23-\x7e\x80-\xff]*)"$/;

/** A condition that cannot be understood must not be passed over. */
function tagsIn(text: string | undefined, name: string): Tags | undefined {
  if (text === undefined) return undefined;
  if (text.trim() === "*") return "*";
  return text.split(",").map((part) => {
    const [matched, weak, digest] = TAG.exec(part.trim()) ?? [];
    if (matched !== undefined) return { digest: digest ?? "", weak: weak !== undefined };
    throw new AyesError("invalid", `${name} must be * or a list of quoted ETags, such as "${"0".repeat(8)}…"`);
  });
}

/** Ignores what is no date. */
function secondsIn(date: string | undefined): number | undefined {
  const ms = date === undefined ? Number.NaN : Date.parse(date);
  return Number.isNaN(ms) ? undefined : Math.floor(ms / 1000);
}

function secondsOf({ modifiedAt }: FileStat): number {
  return Math.floor(modifiedAt / 1000);
}

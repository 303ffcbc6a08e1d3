/**
 * Puts a participant's name into its errors. The code for one kind of database does not know the name under which the application has
 * passed it in `stores`, so it writes "the database" or leaves the subject out.
 */

import { AyesError, type Why } from "../api/errors.js";
import { reasonIn } from "./error-causes.js";

/** PostgreSQL itself says "the database system is starting up". */
const SUBJECT = /^the database (?!system )/;

/** The codes whose details are about a participant. Other details are about a key or a file. */
const ABOUT_PARTICIPANTS: ReadonlySet<Why["code"]> = new Set([
  "store-away",
  "unavailable",
  "abandoned",
  "too-large",
  "invalid",
  "other-version",
]);

/** `label` is a participant as messages call it, such as `database "orders"`. */
export function named(label: string, detail: string, separator = ": "): string {
  if (detail.includes(label)) return detail;
  return SUBJECT.test(detail) ? detail.replace(SUBJECT, `${label} `) : `${label}${separator}${detail}`;
}

export function unavailable(label: string, reason: string): string {
  return named(label, reason, " is unavailable: ");
}

/** Returns an error of Ayes with the name of the participant in it, and any other error as it is. */
export function namedError<Thrown>(label: string, error: Thrown): Thrown | AyesError {
  if (!(error instanceof AyesError) || !ABOUT_PARTICIPANTS.has(error.code)) return error;
  const { code, detail, ...about } = error.why;
  return detail === undefined || detail.includes(label) ? error : new AyesError(code, named(label, detail), about);
}

/** What went wrong, without the advice that the message of an `AyesError` ends with. */
export function factsOf(error: unknown): string {
  return (error instanceof AyesError ? error.why.detail : undefined) ?? reasonIn(error);
}

/** Replaces the time in the detail of a timeout. The last attempt of a transaction only waits for what the earlier ones have left. */
export function withTotalWait(why: Why, ms: number): Why {
  return why.detail === undefined ? why : { ...why, detail: why.detail.replace(/within \d+ ms/, withinText(ms)) };
}

export function withinText(ms: number): string {
  return `within ${Math.max(1, Math.round(ms))} ms`;
}

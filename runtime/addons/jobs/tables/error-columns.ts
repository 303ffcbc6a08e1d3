/** Stores the failed attempts of a job in the columns `error` and `errors`. */

import type { JobError } from "../../../api/jobs.js";
import { unicodeEscape } from "../../../support/text.js";
import type { Cell } from "../../databases/jobs/dialect.js";

/** `error` is only for people, so it may lose what the database cannot store. The JSON in `errors` keeps every character. */
export function errorColumns(errors: readonly JobError[]): Record<"error" | "errors", Cell> {
  const last = errors.at(-1);
  return { error: last?.error.replaceAll(/[\0\p{Cs}]/gu, unicodeEscape), errors: last && JSON.stringify(errors) };
}

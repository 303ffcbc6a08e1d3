/** Reduces an error to its cause, so that errors which differ only in ids, addresses or times count as the same. */

import { truncate } from "../../../support/thrown-values.js";
import { ERROR_START, type JobSummary } from "./summary.js";

/** It is far below `ERROR_START`, so that ids of different lengths do not move the end of a long cause. */
const CAUSE_CHARACTERS = 240;
const WORD = /[\w%+]+(?:[-.:@][\w%+]+)*/g;
/** Status 429 and status 503 call for different actions, so a number after these words is part of the cause. */
const BEFORE_CODE = /(?:^|status|code|errno|error|http|returned|answered|(?:responded|failed)(?: with)?)\W{0,3}$/i;

/** Undefined for a job that is not held up by its latest error, such as one that has been retried by hand. */
export function causeOf({ state, kind, attempt, error }: JobSummary): string | undefined {
  if (state === "waiting" && kind !== "retrying" && (attempt === 0 || kind === "delayed")) return undefined;
  return error === undefined && state !== "failed" ? undefined : causeIn(error ?? "");
}

export function causeIn(error: string): string {
  const [line = ""] = error.slice(0, ERROR_START).trim().split("\n", 1);
  const general = line.replace(WORD, (word, at: number) => {
    if (!/[\d@]/.test(word)) return word;
    return /^[A-Z\d]{1,6}$/.test(word) && BEFORE_CODE.test(line.slice(Math.max(0, at - 20), at)) ? word : "…";
  });
  return truncate(general, CAUSE_CHARACTERS) || "(no message)";
}

/** How a job's result, or the reason why it has none, is stored and reported. */

import type { Value as Encoded } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import type { JobInfo } from "../../api/jobs.js";
import { encodePayload, UNSTORABLE } from "../../encoding/payloads.js";
import { decodeValue } from "../../encoding/values.js";
import { CANCELLED_BY_HANDLER } from "../../support/job-reasons.js";
import { messageOf, truncate } from "../../support/thrown-values.js";
import type { JobRecord } from "./job-store.js";
import { nameOf } from "./reports.js";

const REASON_CHARACTERS = 500;

/** Stands in the place of a result that cannot be stored. */
export function unstorableResult(reason: string): Encoded {
  return JSON.stringify({ [UNSTORABLE]: truncate(reason, REASON_CHARACTERS) });
}

/** A value that cannot be stored does not fail its job. `onDropped` then receives the reason. */
export function storedResult(result: unknown, onDropped: (reason: string) => void): Encoded | undefined {
  if (result === undefined) return undefined;
  try {
    return encodePayload(result, "the result");
  } catch (error) {
    onDropped(messageOf(error));
    return unstorableResult(messageOf(error));
  }
}

/** The result keeps its tags. */
export function resultIn(stored: Encoded | undefined): Pick<JobInfo, "result" | "resultError"> {
  if (stored === undefined) return {};
  const result = decodeValue(stored);
  const resultError: unknown = Object(result)[UNSTORABLE];
  return typeof resultError === "string" && Object.keys(Object(result)).length === 1 ? { resultError } : { result };
}

export function isUnstorable(stored: Encoded | true | undefined): stored is string {
  return typeof stored === "string" && stored.startsWith(`{"${UNSTORABLE}":"`) && "resultError" in resultIn(stored);
}

/** The error for a caller or a parent that reads a result which could not be stored. */
export function errorOfResult(job: Pick<JobRecord, "queue" | "id">, stored: string): AyesError {
  const detail = `${nameOf(job)} is done, but its result could not be stored: ${resultIn(stored).resultError}`;
  return new AyesError("invalid", detail, { next: "do not repeat the job. Let its handler return JSON, or nothing" });
}

/** The error for a caller or a parent that awaits a job which has failed or was cancelled. */
export function errorOfJob(job: Pick<JobRecord, "queue" | "id" | "state" | "attempt">, lastError = ""): AyesError {
  const [reason = ""] = lastError.split("\n", 1);
  const name = nameOf(job);
  if (job.state === "cancelled") {
    return new AyesError(
      "job-cancelled",
      `${name} was ${reason.startsWith(CANCELLED_BY_HANDLER) ? reason : "cancelled"}`,
    );
  }
  return new AyesError("job-failed", `${name} has failed on attempt ${job.attempt} and will not be retried: ${reason}`);
}

/** Stands in the place of a valid result that the engine has not accepted. */
export const REFUSED_RESULT: Encoded = unstorableResult(
  "the engine refused the result, or it did not fit into the commit of its job",
);

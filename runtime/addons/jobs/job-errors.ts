/** The failed attempts that a job keeps, and what they say about a job that waits. */

import type { JobError } from "../../api/jobs.js";
import type { JobRecord, WaitingKind } from "./job-store.js";

/** A job keeps the errors of this many attempts, the latest ones. */
const ERRORS_KEPT = 25;

/** A saga can be suspended several times during one backoff of a step, which is still one failure. */
export function withError(errors: readonly JobError[], error: JobError): JobError[] {
  const others = errors.filter(({ step, at }) => step === undefined || step !== error.step || at !== error.at);
  return [...others.slice(1 - ERRORS_KEPT), error];
}

/** The kind of a waiting job that is not due. A job that has run again since its last failure waits for no backoff. */
export function delayKindOf(
  job: Pick<JobRecord, "attempt" | "startedAt"> & { errors?: readonly JobError[] | undefined },
): Exclude<WaitingKind, "ready"> {
  const { startedAt: failedRun = job.startedAt, step } = job.errors?.at(-1) ?? {};
  return (job.attempt > 0 || step !== undefined) && failedRun === job.startedAt ? "retrying" : "delayed";
}

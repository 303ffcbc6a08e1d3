/** What a handler is told when its attempt has ended, or cannot complete the job. */

import { AyesError, type Uncommitted } from "../../../api/errors.js";
import { takeResponsibilityFor } from "../../../async/reported-errors.js";
import { messageOf } from "../../../support/thrown-values.js";
import type { ClaimedJob } from "../job-store.js";
import { nameOf } from "../reports.js";

export const ENDED =
  "job.retryAfter(), job.fail(), job.cancel() or a step that could not be stored has ended this attempt";
export const NO_ID = "job.transaction() does not accept an id, because it already commits at most once for each job";
export const NOT_AWAITED =
  "the handler of this job had already ended or been suspended, so this call wrote nothing. An `await` is probably missing: await every job.transaction() and every step";

/** The error of a handler that has returned although its last `job.transaction()` has ended like this. */
export function notCommitted(last: PromiseSettledResult<unknown> | undefined): Error {
  const cause = last?.status === "fulfilled" ? AyesError.ofResult(last.value as Uncommitted) : last?.reason;
  return new Error(`the handler returned, but its job.transaction() did not commit: ${messageOf(cause)}`, { cause });
}

/** Thrown by `job.retryAfter()`, `job.fail()` and `job.cancel()`. */
export class HandlerEnded extends Error {
  constructor(message: string) {
    super(message);
    // It can be thrown in a branch that the handler awaits only later.
    takeResponsibilityFor(this);
  }
}

export function alreadyCompleted(job: ClaimedJob): string {
  return `${nameOf(job)} is already completed by job.transaction(), so this call wrote nothing. To commit several times in one job, use job.step()`;
}

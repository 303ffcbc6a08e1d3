/** What a handler is told when its attempt has ended, or cannot complete the job. */

import type { ClaimedJob } from "../job-store.js";
import { nameOf } from "../reports.js";

export const ENDED =
  "job.retryAfter(), job.fail(), job.cancel() or a step that could not be stored has ended this attempt";
export const NO_ID = "job.transaction() does not accept an id, because it already commits at most once for each job";
export const UNFINISHED = "the handler returned, but its job.transaction() did not commit";

/** Thrown by `job.retryAfter()`, `job.fail()` and `job.cancel()`. */
export class HandlerEnded extends Error {}

export function alreadyCompleted(job: ClaimedJob): string {
  return `${nameOf(job)} is already completed by job.transaction(), so this call wrote nothing. To commit several times in one job, use job.step()`;
}

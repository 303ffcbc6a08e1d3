/** A model of one queue, written from the comments of `JobStore`. It keeps every job in one list, in the order of the sends. */

import type { Ending, NewJob } from "../../../runtime/addons/jobs/job-store.js";
import type { JobCounts, JobState } from "../../../runtime/api/jobs.js";

export type ModelJob = Pick<NewJob, "id" | "data" | "priority" | "group"> & {
  state: JobState;
  attempt: number;
  /** A delay is either zero or longer than the test. */
  isDelayed: boolean;
  isLeased: boolean;
  /** Whether its latest run has failed. */
  hasFailed?: boolean;
  result?: unknown;
};

export class QueueModel {
  readonly jobs: ModelJob[] = [];

  newest(id: string): ModelJob | undefined {
    return this.jobs.findLast((job) => job.id === id);
  }

  send({ id, data, priority, group, delayMs, replace }: NewJob): void {
    const known = this.newest(id);
    if (known && known.state !== "cancelled" && !replace) return;
    const fresh = { data, priority, state: "waiting", attempt: 0, isDelayed: Boolean(delayMs) } as const;
    if (known?.state === "waiting" || known?.state === "failed") Object.assign(known, fresh);
    else this.jobs.push({ ...fresh, id, group, isLeased: false });
  }

  cancel(id: string): boolean {
    const found = this.jobs.filter((job) => job.id === id && isUnfinished(job));
    for (const job of found) job.state = "cancelled";
    return found.length > 0;
  }

  retry(id: string | undefined): number {
    const found = this.jobs.filter((job) => job.state === "failed" && job.id === (id ?? job.id));
    for (const job of found) Object.assign(job, { state: "waiting", attempt: 0, isDelayed: false });
    return found.length;
  }

  /** The jobs that a claim may return, with the highest priority first. */
  claimable(): ModelJob[] {
    const isBlocked = (job: ModelJob, place: number) =>
      this.jobs.slice(0, place).some((earlier) => {
        const isInGroup = job.group !== undefined && earlier.group === job.group;
        return (isInGroup || earlier.id === job.id) && (earlier.isLeased || isUnfinished(earlier));
      });
    return this.jobs
      .filter((job, place) => job.state === "waiting" && !job.isDelayed && !isBlocked(job, place))
      .sort((one, other) => other.priority - one.priority);
  }

  claim(job: ModelJob): void {
    Object.assign(job, { state: "running", attempt: job.attempt + 1, isLeased: true });
  }

  finish(job: ModelJob, ending: Ending): boolean {
    job.isLeased = false;
    job.hasFailed = ending.kind === "failed";
    if (job.state === "cancelled") return false;
    if (ending.kind === "done") Object.assign(job, { state: "done", result: ending.result });
    else if (this.newest(job.id) !== job) job.state = "cancelled";
    else if (ending.kind === "released")
      Object.assign(job, { state: "waiting", attempt: job.attempt - 1, isDelayed: ending.delayMs > 0 });
    else
      Object.assign(job, {
        state: ending.retryMs === undefined ? "failed" : "waiting",
        isDelayed: Boolean(ending.retryMs),
      });
    return true;
  }

  /** A store may forget a finished job when a newer job with its id finishes, so the model does not count finished jobs. */
  counts(): Omit<JobCounts, "done" | "cancelled"> {
    const count = (state: JobState, fits = (_job: ModelJob) => true) =>
      this.jobs.filter((job) => job.state === state && fits(job)).length;
    return {
      waiting: count("waiting"),
      running: count("running"),
      failed: count("failed"),
      ready: count("waiting", (job) => !job.isDelayed),
      delayed: count("waiting", (job) => job.isDelayed && !isInBackoff(job)),
      retrying: count("waiting", (job) => job.isDelayed && isInBackoff(job)),
    };
  }
}

function isInBackoff({ attempt, hasFailed = false }: ModelJob): boolean {
  return attempt > 0 && hasFailed;
}

function isUnfinished({ state }: ModelJob): boolean {
  return state !== "done" && state !== "cancelled";
}

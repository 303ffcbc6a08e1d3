/** The events of a worker, and the view of a job that their listeners get. */

import { EventEmitter } from "node:events";
import type { JobAttempt } from "../../../api/jobs.js";
import { reportOf } from "../../../support/thrown-values.js";
import type { ClaimedJob } from "../job-store.js";
import { isKeyJob } from "../keys/rows.js";
import { attemptsFor, type Failure, type RetryPolicy } from "../policy.js";
import type { JobReports } from "../reports.js";

/** `dueAt` follows the rule by which the job's store reports it to `queue.get()`. */
export function attemptOf(job: ClaimedJob, policy: RetryPolicy, data: unknown): JobAttempt<unknown> {
  const { id, attempt, sentAt } = job;
  const dueAt = isKeyJob(job) ? job.row.dueAt : job.dueAt > sentAt ? job.dueAt : undefined;
  return { id, data, attempt, maxAttempts: attemptsFor(job, policy), sentAt, dueAt };
}

export class WorkerEvents {
  readonly emitter: EventEmitter = new EventEmitter();
  readonly #queue: string;
  readonly #reports: JobReports;

  constructor(queue: string, reports: JobReports) {
    this.#queue = queue;
    this.#reports = reports;
  }

  active(job: JobAttempt<unknown>): void {
    this.#emit("active", job);
  }

  completed(job: JobAttempt<unknown>, result: unknown): void {
    this.#emit("completed", job, result);
  }

  failed({ cause, retryMs }: Failure): void {
    if (cause) this.#emit("failed", cause.job, cause.thrown, { willRetry: retryMs !== undefined });
  }

  /** Unlike `emit`, it goes on after a listener that throws, and it catches the rejection of an async listener. */
  #emit(event: string, job: JobAttempt<unknown>, ...rest: unknown[]): void {
    if (this.emitter.listenerCount(event) === 0) return;
    const report = (error: unknown): void =>
      this.#reports.listenerFailed({ queue: this.#queue, id: job.id, attempt: job.attempt }, event, reportOf(error));
    for (const listener of this.emitter.rawListeners(event))
      new Promise((resolve) => resolve(listener.call(this.emitter, job, ...rest))).catch(report);
  }
}

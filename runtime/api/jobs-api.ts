/** Jobs: what follows from a transaction is worked until it is done. */

import type { Storable, Value } from "./api.js";
import type { Signal } from "./signal.js";

export type SendOptions = {
  /** An id of your own, at most 128 characters: what is sent twice within a day, or before it is done, is one job. */
  id?: string | undefined;
  /** Not before so many milliseconds. */
  delayMs?: number | undefined;
  /** Not before this time: a date, or milliseconds since 1970. */
  at?: Date | number | undefined;
  /** Jobs of one group, such as `customer-7`, are worked one after the other, in the order of their commits. */
  group?: string | undefined;
};

export type ScheduleOptions<T> = {
  /** The time zone of the schedule, such as `Europe/Berlin`. Default: `UTC`. */
  timeZone?: string | undefined;
  /** The data of its jobs. */
  data?: T | undefined;
};

export type WorkOptions = {
  /** How many jobs this worker runs at the same time: 1 to 1,000. Default: 10. */
  concurrency?: number | undefined;
  /** How long one may take, in milliseconds (default 600,000, ten minutes). Then it is tried again, perhaps elsewhere. */
  deadlineMs?: number | undefined;
  /** How often one is tried before it is kept as failed (default 20, which takes some nine hours). */
  maxAttempts?: number | undefined;
  /**
   * The delay before a failed job is retried, in milliseconds: a number from 0 to ten years, or a function of the number of the
   * attempt that failed (1 for the first). Default: 1 second, doubled after each attempt up to 1 hour, with 10% jitter. The default
   * also applies when the function throws or returns a value that is out of range.
   */
  backoffMs?: number | ((attempt: number) => number) | undefined;
  /** @deprecated Use `concurrency`. If both are given, `atOnce` is used. */
  atOnce?: number | undefined;
  /** @deprecated Use `backoffMs`. If both are given, `pauseMs` is used. */
  pauseMs?: number | ((attempt: number) => number) | undefined;
};

/** A job while its handler runs. `Run` is the `transaction` of its cluster or store. */
export type Job<T, Run> = {
  /** The same in each attempt: so the receiver of a mail or a payment can tell a repetition. */
  readonly id: string;
  readonly data: T;
  /** 1 for the first. */
  readonly attempt: number;
  /** Is aborted when the job has taken too long. */
  readonly signal: Signal;
  /**
   * Runs a transaction function whose writes and the end of this job are one commit: exactly once. Nothing is written when
   * another worker has the job. If it does not commit, the job is not done, whatever the handler returns.
   */
  readonly transaction: Run;
};

/** Works one job, which is done when it returns. When it throws, the job is tried again later. */
export type JobHandler<T, Run> = (job: Job<T, Run>) => unknown;

export interface JobWorker extends AsyncDisposable {
  /** Takes no more jobs, and resolves when those that run have ended. Until then the worker keeps the program alive. */
  close(): Promise<void>;
}

export interface Working<Run, Sent, Planned, Ended> {
  /** Sends a job in a transaction of its own, whose value is the id of the job. */
  send<T>(queue: string, data: Storable<T>, options?: SendOptions): Promise<Sent>;
  /**
   * Works the jobs of a queue, one at a time or several, with all other workers of the queue in any program. Each job is worked at
   * least once: again if the handler throws, takes too long or dies with its program.
   */
  work<T = Value>(queue: string, handler: JobHandler<T, Run>, options?: WorkOptions): JobWorker;
  /**
   * Sends a job to a queue again and again, at the times of a pattern of cron: `0 3 * * *` is each day at three. However many programs
   * say so, each time is one job; what was missed while nothing ran is one, too. Resolves with the next time. A queue has one schedule.
   */
  schedule<T>(queue: string, pattern: string, options?: ScheduleOptions<Storable<T>>): Promise<Planned>;
  /** Ends the schedule of a queue. Its value says whether there was one. */
  unschedule(queue: string): Promise<Ended>;
}

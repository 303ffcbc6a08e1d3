/** Jobs: what follows from a transaction is worked until it is done. */

import type { Storable, Value } from "./operations.js";
import type { Signal } from "./signal.js";

/** Options of `send()` and `t.send()`. */
export type SendOptions = {
  /**
   * An idempotency key of 1 to 128 characters, which becomes the job's id. Sending the same id to the queue again has
   * no effect within a day, or while the job is not yet completed. Default: a new ULID.
   */
  id?: string | undefined;
  /** Runs the job no earlier than this many milliseconds from now: 0 to ten years. Cannot be combined with `at`. */
  delayMs?: number | undefined;
  /**
   * Runs the job no earlier than this time: a `Date`, or milliseconds since 1970. Cannot be combined with `delayMs`.
   */
  at?: Date | number | undefined;
  /**
   * An ordering key of 1 to 128 characters, such as `customer-7`. Jobs of one group run one at a time, in commit order.
   * A job that fails blocks the later jobs of its group.
   */
  group?: string | undefined;
};

/** Options of `schedule()`. */
export type ScheduleOptions<T> = {
  /** The time zone of the cron pattern, such as `Europe/Berlin`. Default: `UTC`. */
  timeZone?: string | undefined;
  /** The payload of each scheduled job. Default: null. */
  data?: T | undefined;
};

/** Options of `work()`. */
export type WorkOptions = {
  /** How many jobs this worker runs at the same time: 1 to 1,000. Default: 10. */
  concurrency?: number | undefined;
  /**
   * The timeout for one attempt, in milliseconds: 1 to 86,400,000 (one day). Default: 600,000 (ten minutes). After it,
   * `job.signal` is aborted and the job is retried, possibly by another worker.
   */
  deadlineMs?: number | undefined;
  /**
   * How many times a job is attempted before it is dead-lettered in the state `failed`: 1 to 1,000,000. Default: 20,
   * which takes about eight hours with the default backoff.
   */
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

/** The job that a handler receives. */
export type Job<T, Run> = {
  /** The id of the job. It is the same in every attempt, so you can pass it to other services as an idempotency key. */
  readonly id: string;
  /** The payload that was passed to `send()`. */
  readonly data: T;
  /** The number of this attempt, starting at 1. */
  readonly attempt: number;
  /** Aborted when the attempt exceeds the worker's `deadlineMs`. */
  readonly signal: Signal;
  /**
   * Runs a transaction function and completes the job in the same commit, so that its writes happen exactly once.
   * Nothing is written if this worker has lost its lease on the job. If the transaction does not commit, the attempt
   * fails, whatever the handler returns.
   */
  readonly transaction: Run;
};

/**
 * Processes one job. The job is completed when the handler returns. If it throws, the job is retried after a backoff.
 */
export type JobHandler<T, Run> = (job: Job<T, Run>) => unknown;

/** A running worker. It keeps the process alive until it is closed. */
export interface JobWorker extends AsyncDisposable {
  /** Shuts the worker down gracefully: it stops claiming jobs, and resolves when the running jobs have finished. */
  close(): Promise<void>;
}

/** The methods for job queues. */
export interface Working<Run, Sent, Planned, Ended> {
  /**
   * Enqueues a job in its own transaction. The value of the result is the job's id. To enqueue a job atomically with
   * other writes, use `t.send()`. A queue name has 1 to 64 letters, digits, `.`, `_` or `-`.
   */
  send<T>(queue: string, data: Storable<T>, options?: SendOptions): Promise<Sent>;
  /**
   * Starts a worker that claims jobs from a queue and runs `handler` for each. Any number of workers in any number of
   * processes can share a queue. Delivery is at least once: a job is retried if the handler throws, times out or
   * crashes.
   */
  work<T = Value>(queue: string, handler: JobHandler<T, Run>, options?: WorkOptions): JobWorker;
  /**
   * Enqueues a job at each time that matches a cron pattern, such as `0 3 * * *` for 03:00 every day. The value of the
   * result is the next time. A queue has one schedule, which this call replaces, so every instance can call it at
   * startup. Times that were missed while no worker was running produce one job in total.
   */
  schedule<T>(queue: string, pattern: string, options?: ScheduleOptions<Storable<T>>): Promise<Planned>;
  /** Removes the schedule of a queue. The value of the result says whether there was one. Enqueued jobs are kept. */
  unschedule(queue: string): Promise<Ended>;
}

/** The state of a job. A `failed` job is dead-lettered: it stays until it is retried, cancelled or removed. */
export type JobState = "waiting" | "running" | "done" | "failed" | "cancelled";

/** A failed attempt of a job. */
export type JobError = {
  /** The number of the attempt, starting at 1. */
  attempt: number;
  /** When it failed, in milliseconds since 1970. */
  at: number;
  /** The first 2,000 characters of the error, with its cause and stack. */
  error: string;
};

/** The number of jobs in each state. `waiting` is the sum of `ready`, `delayed` and `retrying`. */
export type JobCounts = Record<JobState, number> & {
  /** Waiting jobs that are due, including those that wait for earlier jobs of their group. */
  ready: number;
  /** Waiting jobs that are not due yet, and have used no attempt. */
  delayed: number;
  /** Waiting jobs that are not due yet, and have used an attempt. */
  retrying: number;
};

/** Allows at most `max` claims in any window of `perMs` milliseconds. */
export type RateLimit = {
  /** 1 to 1,000,000. */
  max: number;
  /** 1 to 86,400,000 (one day). */
  perMs: number;
};

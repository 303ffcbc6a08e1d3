/** The calls that send, run and inspect jobs. */

import type { Aborts, CallResult } from "./aborts.js";
import type { Schema } from "./collections.js";
import type {
  JobCounts,
  JobHandler,
  JobInfo,
  JobState,
  JobToSend,
  JobTransactionCall,
  JobWorker,
  ScheduleInfo,
  ScheduleOptions,
  SendManyOptions,
  SendOptions,
  TrySendOptions,
  UnscheduleOptions,
  WorkOptions,
} from "./jobs.js";
import type { Value } from "./operations.js";
import type { QueueInput, Sendable, Stored } from "./payloads.js";
import type { NotifyOptions, RetryOptions } from "./sagas.js";
import type { FunctionResult } from "./transactions.js";

/** Selects the jobs that match all given fields. A bulk action refuses a field that is undefined, because it would select too much. */
export type JobFilter = {
  /** `ready`, `delayed` and `retrying` select the waiting jobs that `counts()` reports under these names. */
  state?: JobState | "ready" | "delayed" | "retrying";
  /** The group in which the job was sent. */
  group?: string;
  /** A part of the text of the latest error. It is case-sensitive, and has no wildcards. */
  error?: string;
  /** A cause of failures, exactly as the dashboard shows it. */
  cause?: string;
};

/** Selects jobs for `queue.list()`. Without a state, they come in the order failed, running, waiting, cancelled, done. */
export type JobQuery = {
  /** See `JobFilter`. Default: all states. */
  state?: JobFilter["state"] | undefined;
  /** Only the jobs of this group. */
  group?: string | undefined;
  /** Only the jobs whose latest error contains this text outside of its stack frames. */
  error?: string | undefined;
  /** Only the jobs with this cause of failure. */
  cause?: string | undefined;
  /** The most jobs to return: 1 to 10,000. Without it, the call returns all jobs, or rejects with `too-large` if there are more than 10,000. */
  limit?: number | undefined;
  /** The number of jobs to skip. It requires `state`. Default: 0. */
  offset?: number | undefined;
};

/** Options of `queue.result()`. */
export type ResultOptions = {
  /** How long to wait, in milliseconds: 1 to 86,400,000. Default: 30,000. */
  deadlineMs?: number | undefined;
};

/** Options of `queue.drain()`. */
export type DrainOptions<T = unknown> = WorkOptions<T> & {
  /** For tests: when no job is due, time skips to the next end of a delay, a backoff, a sleep or the timeout of a wait. Default: false. */
  skipDelays?: boolean | undefined;
};

/** The stored result of a queue whose handlers return `Returned`. */
export type ResultOf<Returned> = unknown extends Returned ? Value : Stored<Returned>;

/** A handler returns its result, or leaves that to `job.transaction()`. */
// biome-ignore lint/suspicious/noConfusingVoidType: a handler may have no return statement
type Returning<Returned> = Returned | Stored<Returned> | FunctionResult<Returned | Stored<Returned>> | void;

/** What `queue.drain()` has done. */
export type Drained = {
  /** The number of jobs that were completed. */
  done: number;
  /** The number of attempts that failed, whether or not their jobs will be retried. */
  failed: number;
};

/** Any queue that accepts `Input`, as `t.send()` and `t.cancel()` take it. */
export type AnyQueue<Input = never> = { readonly name: string; readonly send: (data: Input) => unknown };

/** A typed job queue. Handlers receive `T`, and `send()` takes `Input`. Handlers return `Returned`. `Run` is the type of `job.transaction`. */
export interface Queue<
  T = Value,
  Input = T,
  Run = JobTransactionCall,
  Returned = unknown,
  Mode extends Aborts = "throw",
> {
  readonly name: string;
  /** Enqueues a job in its own transaction, or in yours with the option `transaction`. Resolves with the job's id. */
  send(data: Input, options?: SendOptions): Promise<CallResult<string, Mode>>;
  /** Like `send()`, but resolves with undefined if the id was taken. Of concurrent calls with a free id, exactly one gets it. */
  trySend(data: Input, options: TrySendOptions): Promise<CallResult<string | undefined, Mode>>;
  /** Enqueues up to 10,000 jobs atomically. Resolves with their ids, in the same order. */
  sendMany(jobs: readonly JobToSend<Input>[], options?: SendManyOptions): Promise<CallResult<string[], Mode>>;
  /** Pauses the queue for all workers. Once it has resolved, no job is claimed. Running jobs finish, and sends continue. */
  pause(): Promise<void>;
  /** Lets the workers of a paused queue claim jobs again. */
  resume(): Promise<void>;
  /** Resolves with whether the queue is paused. */
  isPaused(): Promise<boolean>;
  /**
   * Starts a worker that claims jobs and runs `handler` for each. Any number of workers in any number of processes can share a queue.
   * Delivery is at least once: a job is retried if the handler throws, times out or crashes.
   */
  work(handler: JobHandler<T, Run, Returning<Returned>>, options?: WorkOptions<T>): JobWorker<T, Returned>;
  /** Runs the jobs that are due, including those that become due meanwhile, and resolves when none is left. */
  drain(handler: JobHandler<T, Run, Returning<Returned>>, options?: DrainOptions<T>): Promise<Drained>;
  /** Looks up a job. Resolves with undefined if the id is unknown, or if the job has finished and its `keepMs` has passed. */
  get(id: string): Promise<JobInfo<T, ResultOf<Returned>> | undefined>;
  /** Lists jobs. Waiting jobs come roughly in the order in which they will run, and finished jobs roughly newest first. */
  list(query?: JobQuery): Promise<JobInfo<T, ResultOf<Returned>>[]>;
  /** Counts the jobs in each state. */
  counts(): Promise<JobCounts>;
  /**
   * Waits until a job is done, in whatever process, and resolves with its handler's value. After `job.transaction()`, that is the
   * value of the transaction function. Rejects with `job-failed`, `job-cancelled`, `not-found` or `timeout`.
   */
  result<Result extends Stored<Returned> = Stored<Returned> & (unknown extends Returned ? Value | undefined : unknown)>(
    id: string,
    options?: ResultOptions,
  ): Promise<Result>;
  /**
   * Cancels a waiting, running or failed job, and resolves with whether there was one. The `signal` of a running job is aborted, and
   * its `job.transaction()` is refused.
   */
  cancel(id: string): Promise<boolean>;
  /** Runs a failed (dead-lettered) job again, from its first attempt. Resolves with false if there is none, or if its compensation has begun. */
  retry(id: string): Promise<boolean>;
  /** A saga whose retry can change nothing is refused with `invalid`. The error says what `reopen` must name. */
  retry(id: string, options: RetryOptions | undefined): Promise<boolean>;
  /** Deletes a job in any state with its data, frees its id, and resolves with whether there was one. An unfinished job is cancelled first. */
  remove(id: string): Promise<boolean>;
  /**
   * Retries the failed jobs that match, and resolves with their number. Like the other bulk actions, it commits in batches, leaves out
   * jobs that are sent meanwhile, and can be repeated after an interruption.
   */
  retryAll(filter?: JobFilter): Promise<number>;
  /** Makes the delayed and retrying jobs that match due now, and resolves with their number. */
  runAll(filter?: JobFilter): Promise<number>;
  /** Cancels the waiting, running and failed jobs that match, and resolves with their number. */
  cancelAll(filter?: JobFilter): Promise<number>;
  /** Removes the jobs that match, and resolves with their number. Without a filter, it removes the jobs of all states. */
  removeAll(filter?: JobFilter): Promise<number>;
  /**
   * Sends a job the event that `job.waitFor(name)` waits for, now or later. The default value is null. Resolves with false if the job has
   * ended, if its wait of this name has ended, or if an event of this name is waiting already.
   */
  notify<Event>(id: string, name: string, value?: Sendable<Event>, options?: NotifyOptions): Promise<boolean>;
  /** Enqueues a job at each time that matches a cron pattern. Resolves with the next time. See the store's `schedule()`. */
  schedule(pattern: string, options?: ScheduleOptions<Input>): Promise<CallResult<Date, Mode>>;
  /** Lists the stored schedules of this queue: first the unnamed one, and then the others by name. */
  schedules(): Promise<ScheduleInfo[]>;
  /** Removes a schedule. Resolves with whether there was one. Enqueued jobs are kept. */
  unschedule(options?: UnscheduleOptions): Promise<CallResult<boolean, Mode>>;
}

/** The methods of a store for job queues. */
export interface Working<Run, Mode extends Aborts> {
  /** Returns a typed queue. The type is not checked at run time. A queue name has 1 to 64 letters, digits, `.`, `_` or `-`. */
  queue<T = Value, Returned = unknown>(name: string): Queue<Stored<T>, QueueInput<T>, Run, Returned, Mode>;
  /** Returns a typed queue. The schema validates the data of each job when it is sent, and parses it for the handler. */
  queue<T, Input, Returned = unknown>(name: string, schema: Schema<Input, T>): Queue<T, Input, Run, Returned, Mode>;
  /**
   * Enqueues a job in its own transaction. Resolves with the job's id. To enqueue a job atomically with other writes,
   * use the option `transaction`, or `t.send()`.
   */
  send<T>(queue: string, data: Sendable<T>, options?: SendOptions): Promise<CallResult<string, Mode>>;
  /**
   * Starts a worker that claims jobs from a queue and runs `handler` for each. Any number of workers in any number of
   * processes can share a queue. Delivery is at least once: a job is retried if the handler throws, times out or
   * crashes.
   */
  work<T = Value>(queue: string, handler: JobHandler<Stored<T>, Run>, options?: WorkOptions): JobWorker;
  /**
   * Enqueues a job at each time that matches a cron pattern, such as `0 3 * * *` for 03:00 every day. Resolves with the
   * next time. The call replaces the queue's schedule of the same `name`, so every instance can call it at startup. Times that were
   * missed while no worker was running produce one job in total.
   */
  schedule<T>(queue: string, pattern: string, options?: ScheduleOptions<Sendable<T>>): Promise<CallResult<Date, Mode>>;
  /** Removes a schedule of a queue. Resolves with whether there was one. Enqueued jobs are kept. */
  unschedule(queue: string, options?: UnscheduleOptions): Promise<CallResult<boolean, Mode>>;
}

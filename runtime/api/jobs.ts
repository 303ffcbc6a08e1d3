/** Jobs: their options, what a handler receives, and what is stored about them. `queues.ts` has the calls. */

import type { Value } from "./operations.js";
import type { Stored } from "./payloads.js";
import type {
  CallContext,
  CallOptions,
  ChildOptions,
  ChildQueue,
  SagaInfo,
  StepOptions,
  Undoing,
  WaitOptions,
} from "./sagas.js";
import type { Signal } from "./signal.js";
import type { StoreFunction, StoreFunctionOptions } from "./store.js";

/** Options of `send()`. */
export type SendOptions = {
  /**
   * An idempotency key of 1 to 128 characters, which becomes the job's id. Sending the same id to the queue again has
   * no effect within `deduplicateMs`, or while the job is not yet completed. Default: a new ULID.
   */
  id?: string | undefined;
  /**
   * Requires `id`. How long after the send the id stays taken, in milliseconds: 0 to ten years. It always stays taken until the job
   * is done or cancelled, so 0 frees it at that moment. Default: 86,400,000 (one day).
   */
  deduplicateMs?: number | undefined;
  /** Overrides the worker's `maxAttempts` for this job: 1 to 1,000,000. */
  maxAttempts?: number | undefined;
  /** Runs the job no earlier than this many milliseconds from now: up to ten years. A negative delay is none. Excludes `at`. */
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
  /** Jobs with a higher priority are claimed first: a 32-bit integer. It does not change the order within a group. Default: 0. */
  priority?: number | undefined;
  /**
   * Requires `id`. A waiting or failed job with that id gets the new data, time and priority. A running or finished job is followed
   * by a new job with the same id. Use it to debounce or to reschedule. Default: false.
   */
  replace?: boolean | undefined;
  /**
   * With `join()`: an open transaction of your driver or ORM, in the database that holds the jobs. The job exists exactly if that
   * transaction commits. If the job cannot be inserted, the call rejects, whatever the option `aborts` says.
   */
  transaction?: object | undefined;
};

/** Options of `trySend()`. */
export type TrySendOptions = SendOptions & { id: string };

/** Options of `t.send()`. */
export type JobOptions = Omit<SendOptions, "transaction">;

/** One job of `sendMany()`. */
export type JobToSend<Input = Value> = JobOptions & { data: Input };

/** Options of `sendMany()`. */
export type SendManyOptions = Pick<SendOptions, "transaction">;

/** The data of the job that `onFailure` sends. */
export type FailureNotice<T = Value> = {
  /** The queue of the dead-lettered job. */
  queue: string;
  id: string;
  /** It is absent if the notice would otherwise exceed the limits of a job. The dead-lettered job still has it. */
  data?: T;
  /** The error of the last attempt, with its cause and stack. */
  error: string;
  /** The message of that error by itself. */
  message: string;
};

/** Whether a worker can do its work, and otherwise why not. */
export type WorkerHealth = { ok: true; why?: undefined } | { ok: false; why: string };

/** Options of `schedule()`. */
export type ScheduleOptions<T> = {
  /** Tells several schedules of one queue apart: 1 to 64 letters, digits, `.`, `_` or `-`. Default: the unnamed schedule. */
  name?: string | undefined;
  /** The time zone of the cron pattern, such as `Europe/Berlin`. Default: `UTC`. */
  timeZone?: string | undefined;
  /** The payload of each scheduled job. Default: null. */
  data?: T | undefined;
  /** The priority of each scheduled job, as for `send()`. Default: 0. */
  priority?: number | undefined;
  /** Overrides the worker's `maxAttempts` for each scheduled job: 1 to 1,000,000. */
  maxAttempts?: number | undefined;
};

/** A stored schedule. `name` is undefined for the unnamed one. `next` lies in the past while no worker has fired the schedule. */
export type ScheduleInfo = { name: string | undefined; pattern: string; timeZone: string; next: Date };

/** Options of `unschedule()`. */
export type UnscheduleOptions = Pick<ScheduleOptions<never>, "name">;

/** Options of `work()` and `drain()`. */
export type WorkOptions<T = unknown> = {
  /** How many jobs this worker runs at the same time: 1 to 1,000. Default: 10. */
  concurrency?: number | undefined;
  /** This worker claims no job while this many jobs of the queue are running in all processes: 1 to 1,000,000. Default: no limit. */
  globalConcurrency?: number | undefined;
  /** Limits the claims of all workers of the queue that have a rate limit. Retries count too. Default: no limit. */
  rateLimit?: RateLimit | undefined;
  /**
   * How long a job stays with this worker without a heartbeat, in milliseconds: 500 to 86,400,000. Default: 8,000. Raise it for
   * handlers that block the event loop. After a crash, it is how long the worker's jobs wait.
   */
  leaseMs?: number | undefined;
  /** How long a done or cancelled job is kept with its result, in milliseconds: 0 to ten years. Default: 86,400,000 (one day). */
  keepMs?: number | undefined;
  /**
   * How long a dead-lettered job is kept, in milliseconds: 0 to ten years. This worker then removes it, which frees its id and its
   * group. A compensation, and a job that a saga still needs, is never removed. Default: for ever.
   */
  keepFailedMs?: number | undefined;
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
   * The delay before a failed job is retried, in milliseconds: a number from 0 to ten years, or a function. The function gets the number
   * of the attempt that failed (1 for the first), the thrown value and the job. Default: 1 second, doubled after each attempt up to
   * 1 hour, with 10% jitter. The default also applies when the function throws or returns a value that is out of range.
   */
  backoffMs?: number | ((attempt: number, error: unknown, job: JobAttempt<T>) => number) | undefined;
  /** Has no effect, because every new saga is strict. `false` is refused. */
  strict?: boolean | undefined;
  /** Another queue, or its name. The commit that dead-letters a job also sends a `FailureNotice` to that queue. Default: none. */
  onFailure?: string | { readonly name: string; readonly drain: unknown } | undefined;
};

/** The type of `job.transaction` that fits every store. For its exact type, write `Job<Data, typeof app.transaction>`. */
export type JobTransactionCall = <T>(work: StoreFunction<T>, options?: StoreFunctionOptions) => Promise<unknown>;

/** The argument `t` that the transaction functions of a store receive. */
export type TransactionOf<Run> = Run extends (work: (t: infer Given) => never, ...rest: never[]) => unknown
  ? Given
  : never;

/** The job that a handler receives. */
export type Job<T = Value, Run = JobTransactionCall> = {
  /** The id of the job. It is the same in every attempt, so you can pass it to other services as an idempotency key. */
  readonly id: string;
  /** The payload that was passed to `send()`. */
  readonly data: T;
  /** The number of this attempt, starting at 1. */
  readonly attempt: number;
  /** The job is dead-lettered if the attempt with this number fails. It is the job's own limit, or else the worker's. */
  readonly maxAttempts: number;
  /** When the job was sent, in milliseconds since 1970. */
  readonly sentAt: number;
  /** When the job became due, if it was delayed or retried. Otherwise it was due at `sentAt`. */
  readonly dueAt: number | undefined;
  /**
   * Reports the progress of this attempt, which `queue.get()` shows: up to 4,096 characters of JSON. Frequent calls are coalesced,
   * and the latest value wins. It rejects only for a value that cannot be stored.
   */
  progress(value: unknown): Promise<void>;
  /** Aborted when the attempt times out, the job is cancelled, the worker loses its lease, or the deadline of `close()` passes. */
  readonly signal: Signal;
  /**
   * Runs a transaction function and completes the job in the same commit, so that its writes happen exactly once.
   * Nothing is written if this worker has lost its lease on the job. If the transaction does not commit, the attempt
   * fails, whatever the handler returns.
   */
  readonly transaction: Run;
  /**
   * Ends the handler, and runs the job again after this many milliseconds. It does not count as an attempt. It throws to leave the
   * handler, and takes effect even if the handler catches that.
   */
  retryAfter(delayMs: number): never;
  /** Ends the handler, and dead-letters the job without a retry. It throws like `retryAfter`. `reason` is a text or an error. */
  fail(reason: unknown): never;
  /** Ends the handler like `fail`, and runs the compensations. The job is `cancelled`, so it raises no alert and blocks no group. */
  cancel(reason: unknown): never;
  /**
   * Runs a transaction function exactly once for this job, and resolves with its value. When the handler runs again, the step returns
   * the stored value. It rejects if the transaction does not commit. A name has 1 to 128 characters, and is unique within the job.
   */
  step<Result>(
    name: string,
    work: (t: TransactionOf<Run>) => Result | Promise<Result>,
    options?: StepOptions,
  ): Promise<Stored<Result>>;
  /** Calls another service at least once, always with the same idempotency key, and stores the value like a step. */
  call<Result>(
    name: string,
    work: (context: CallContext) => Result | Promise<Result>,
    options?: CallOptions,
  ): Promise<Stored<Result>>;
  /** Suspends the job for this many milliseconds. It then holds no slot and no lease, and its handler later starts again on any worker. */
  sleep(name: string, ms: number): Promise<void>;
  /** Suspends the job until `notify()` has sent it the event of this name. Resolves with its value, or with undefined after the timeout. */
  waitFor<Event = Value>(name: string, options?: WaitOptions): Promise<Stored<Event> | undefined>;
  /** Sends a job exactly once, and suspends this job until the child has a result. Rejects with `job-failed` or `job-cancelled`. */
  child<Input, Result>(
    name: string,
    queue: ChildQueue<Input, Result>,
    data: Input,
    options?: ChildOptions,
  ): Promise<Result>;
  /** Sends a job exactly once, and suspends this job until the child has a result. Rejects with `job-failed` or `job-cancelled`. */
  child<Result = Value | undefined>(
    name: string,
    queue: string,
    data: unknown,
    options?: ChildOptions,
  ): Promise<Stored<Result>>;
  /** In a compensation: the step that it undoes. Undefined in any other job. */
  readonly undoing: Undoing | undefined;
};

/** The job that listeners and `backoffMs` receive. It has the fields of the handler's job, and none of its calls. */
export type JobAttempt<T = Value> = Pick<Job<T>, "id" | "data" | "attempt" | "maxAttempts" | "sentAt" | "dueAt">;

/**
 * Processes one job. The job is completed when the handler returns, and the returned value is its result, if that can be stored. If
 * the handler throws, the job is retried after a backoff.
 */
export type JobHandler<T = Value, Run = JobTransactionCall, Result = unknown> = (
  job: Job<T, Run>,
) => Result | PromiseLike<Result>;

/** Options of `close()` of a worker or a store. */
export type CloseOptions = {
  /**
   * How long running jobs may continue, in milliseconds: 0 to 86,400,000. Then their signals are aborted, and the jobs go back to
   * their queue without using an attempt. Default: no limit.
   */
  deadlineMs?: number | undefined;
};

/** Adds or removes a listener for an event of a worker, and returns that worker. */
export interface WorkerListening<T, Result, Worker> {
  /** The handler is about to run. */
  (event: "active", listener: (job: JobAttempt<T>) => unknown): Worker;
  /** The job is recorded as done. `result` is the value of the handler, or that of the function of `job.transaction()`. */
  (event: "completed", listener: (job: JobAttempt<T>, result: Result) => unknown): Worker;
  /** A failed attempt is recorded. `error` is the thrown value, or an `AyesError` for a timeout or an expired lease. */
  (event: "failed", listener: (job: JobAttempt<T>, error: unknown, next: { willRetry: boolean }) => unknown): Worker;
}

/** A running worker. It keeps the process alive until it is closed. It is an `EventEmitter`, and logs a listener that throws. */
export interface JobWorker<T = unknown, Result = unknown> extends AsyncDisposable {
  /** Adds a listener for the events of this worker. */
  readonly on: WorkerListening<T, Result, this>;
  /** Adds a listener that is called at most once. */
  readonly once: WorkerListening<T, Result, this>;
  /** Removes a listener. */
  readonly off: WorkerListening<T, Result, this>;
  /** For a readiness probe: whether the worker can claim jobs, renew their leases and record their ends. It waits for no request. */
  health(): WorkerHealth;
  /** Shuts the worker down gracefully: it stops claiming jobs, and resolves when the running jobs have finished or were handed back. */
  close(options: CloseOptions): Promise<void>;
  /** Shuts the worker down gracefully: it stops claiming jobs, and resolves when the running jobs have finished. */
  close(): Promise<void>;
}

/** The state of a job. A `failed` job is dead-lettered: it stays until it is retried, cancelled or removed. */
export type JobState = "waiting" | "running" | "done" | "failed" | "cancelled";

/** A failed attempt of a job. */
export type JobError = {
  /** The number of the attempt, starting at 1. */
  attempt: number;
  /** When it started, in milliseconds since 1970. Earlier releases did not record it. */
  startedAt?: number;
  /** When it failed, in milliseconds since 1970. */
  at: number;
  /** The process that ran it, as `host:pid`, or `http` for a worker that uses the HTTP API. Earlier releases did not record it. */
  worker?: string;
  /** The first 2,000 characters of the error, with its cause and stack. */
  error: string;
  /** Set if a step or call with the option `retry` has failed. `attempt` then counts the attempts of that step. */
  step?: string;
};

/** What is stored about a job. Times are in milliseconds since 1970. */
export type JobInfo<T = Value, Result = Value> = SagaInfo & {
  id: string;
  queue: string;
  state: JobState;
  /** The number of attempts that have started. */
  attempt: number;
  data: T;
  /** What the handler of a done job has returned, if that could be stored. */
  result?: Result;
  /** Why the value that the handler has returned could not be stored. */
  resultError?: string;
  /** The job's own limit of attempts, if it was sent with one. */
  maxAttempts?: number;
  /** What the latest attempt has last passed to `job.progress()`. */
  progress?: Value;
  /** The error of the latest failed attempt. */
  error?: string;
  /** The latest 25 failed attempts, oldest first. */
  errors: JobError[];
  priority: number;
  group?: string;
  /** The id of the dead-lettered job of its group that this waiting job cannot pass. */
  blockedBy?: string;
  sentAt: number;
  /** When the job is or was due, if it was delayed or retried. */
  dueAt?: number;
  /** When the latest attempt has started. */
  startedAt?: number;
  /** The process of the latest attempt, as `host:pid`, or `http` for a worker that uses the HTTP API. */
  worker?: string;
  /** When the lease of a running job expires unless a heartbeat renews it. A time in the past means that its worker is down or frozen. */
  leaseExpiresAt?: number;
  /** When the job became done, failed or cancelled. */
  finishedAt?: number;
  /** In a cluster, the id of the transaction that sent the job. */
  txn?: string;
  /** The OpenTelemetry trace in which the job was sent. */
  traceId?: string;
};

/** The number of jobs in each state. `waiting` is the sum of `ready`, `delayed` and `retrying`. */
export type JobCounts = Record<JobState, number> & {
  /** Waiting jobs that are due, including those that wait for earlier jobs of their group. */
  ready: number;
  /** Waiting jobs that are not due yet, and wait for no backoff. They include suspended sagas. */
  delayed: number;
  /** Waiting jobs that are in the backoff after a failed attempt. */
  retrying: number;
};

/** Allows at most `max` claims in any window of `perMs` milliseconds. */
export type RateLimit = {
  /** 1 to 1,000,000. */
  max: number;
  /** 1 to 86,400,000 (one day). */
  perMs: number;
};

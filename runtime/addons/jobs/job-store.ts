/**
 * Where jobs are kept. `keys/` implements this on hidden keys, for clusters and etcd, and `addons/jobs/tables/` on tables. The worker and
 * the queue API know only this interface. `test/contract/jobs/stores.ts` runs one suite over all implementations.
 *
 * Arguments have been validated. Times are milliseconds since 1970. A method that cannot do its work rejects with an `AyesError`.
 */

import type { Value as Encoded } from "../../../actors/transaction.js";
import type { AyesError } from "../../api/errors.js";
import type { JobCounts, JobError, JobState, RateLimit } from "../../api/jobs.js";
import type { SagaInfo } from "../../api/sagas.js";
import type { KeyOperation, ReturningStore, StoreTransaction } from "../../api/store.js";
import type { FunctionResult } from "../../api/transactions.js";
import type { Branches } from "../../participants/branches.js";
import type { KeyBranch } from "../../participants/sql-branch/key-branch.js";
import type { Fingerprint } from "../databases/jobs/job-tables.js";
import type { QueueStats, QueueStatus } from "./queue-status.js";
import type { BulkChange, JobMatcher, JobScan, JobSummary, SummaryPage } from "./selection/summary.js";

export type { QueueStats, QueueStatus };

export interface JobStore {
  readonly writer: JobWriter;
  readonly claimer: JobClaimer;
  readonly leases: JobLeases;
  readonly reader: JobReader;
  /** Whether the first write creates tables. */
  readonly usesTables: boolean;
  /** Moves the jobs that are stored as keys into the table. It creates the tables only if there are such jobs. */
  migrate?(): Promise<MovedJobs>;
  /** Like `migrate`, for the start of an application. It rejects only if this role cannot migrate, and waits for a limited time. */
  start?(): Promise<void>;
  /** Like `migrate`, for one queue. It must precede each claim. */
  adopt?(queue: string): Promise<void> | undefined;
  /** Reports events until the returned function is called. It does not keep the process alive. */
  subscribe(queue: string, listener: QueueListener): () => void;
  /** Reports `ready` to the subscribers of all processes, where the store can. Otherwise they find out by polling. */
  announce?(queue: string): void;
  /** Why the poll behind the subscriptions is failing, in a store that has such a poll. */
  readonly pollFailure?: AyesError | undefined;
  /** In an SQL database: what a dump does not carry, so that it differs in a copy of the database. */
  fingerprint?(): Promise<Fingerprint>;
  /** Flushes all commits to disk if the database may have acknowledged them early. Resolves with whether that was necessary. */
  flush?(): Promise<boolean>;
  /** Starts in the background what the first use would otherwise wait for, such as creating tables. */
  prepare?(): void;
  /** Stops the background work. The engine is still open. */
  close(): Promise<void>;
}

/** `running` counts the jobs that have stayed keys, because a worker holds their leases. */
export type MovedJobs = { moved: number; running: number };

export interface JobClaimer {
  /**
   * Leases jobs that are due: higher priorities first, then those that have been due longest. Each claim counts as an attempt. If the
   * call rejects although the claim commits, the store hands those jobs back.
   */
  claim(request: ClaimRequest): Promise<Claim>;
}

export interface JobLeases {
  /** Extends each lease by its `leaseMs`, and reports its state. Where it can, it does not wait for the application's pool. */
  renew(jobs: readonly ClaimedJob[]): Promise<LeaseState[]>;
  /** The jobs whose lease has expired, which the caller then finishes. `isHeld` tells which jobs this process is running. */
  expired(queue: string, isHeld: (job: ClaimedJob) => boolean): Promise<Expired>;
  /** The job that runs under this lease, for callers that keep no state between the claim and the end. */
  leased(queue: string, id: string, lease: string): Promise<ClaimedJob | undefined>;
}

export interface JobReader {
  /** The newest job with each id. A done or cancelled job is returned only until its `keepMs` has passed. */
  get(queue: string, ids: readonly string[]): Promise<(JobRecord | undefined)[]>;
  /** What is known about each id, without the data of its jobs. A table may also return a job whose `keepMs` has passed. */
  locate(queue: string, ids: readonly string[]): Promise<Located[]>;
  /** Waiting jobs come roughly in the order of their claims, and done or cancelled jobs roughly newest first. */
  list(queue: string, state: JobState, page: JobPage): Promise<JobRecord[]>;
  /**
   * All jobs of a state in pages that are not empty, roughly newest first. The later jobs of a group come before its first one. The pages
   * share no snapshot, so a job that changes meanwhile can be missed or returned twice.
   */
  scan(queue: string, state: JobState, scan: JobScan): AsyncIterable<SummaryPage>;
  /** The queues in which `get` finds this id. */
  queuesWith(id: string): Promise<string[]>;
  /** By group, the id of the dead-lettered job that blocks it. */
  blockers(queue: string, groups: readonly string[]): Promise<Map<string, string>>;
  /** By queue, the number of running jobs whose lease has expired. */
  expiredLeases(): Promise<Map<string, number>>;
  counts(queue: string): Promise<JobCounts>;
  /** All queues that have waiting, running or failed jobs, sorted by name. The cost does not grow with the finished jobs. */
  queues(): Promise<QueueStatus[]>;
  /** Like `queues`, with more figures, and also for the queues that have only finished jobs. */
  stats(): Promise<QueueStats[]>;
}

/** The lease can belong to an older job than `newest`. It `isExpired` from `EXPIRY_GRACE_MS` after its end, even if no worker has rescued it. */
export type Located = {
  newest?: JobSummary | undefined;
  lease?: { sentAt: number; isCancelled: boolean; isExpired: boolean } | undefined;
};

type Writing = Promise<void> | undefined;

/** Only sends call it directly. All other changes go through `Sagas`, which keeps a job and its saga consistent. */
export interface JobWriter {
  /** Adds the changes of a transaction function that has returned to its commit. Returns undefined if there is nothing to wait for. */
  write(t: JobTransaction, changes: readonly JobChange[]): Promise<void> | undefined;
  /** Sends a job in a commit of its own, which concurrent sends may share. */
  send(job: NewJob): Promise<FunctionResult<void>>;
  /**
   * Inserts jobs of one queue in a transaction that the application has begun. Throws `invalid` if the engine or the object does not allow that.
   * Where the driver is synchronous, it inserts the jobs or throws before it returns, because the transaction may end right after.
   * With `ready`, it waits for that promise first, and still writes only in the transaction that is open now.
   */
  sendIn(transaction: unknown, jobs: readonly NewJob[], ready?: Promise<unknown>): Writing;
  /** Like `sendIn`, for a withdrawal and the jobs that are sent only if it succeeds. Those jobs must have `replace`. */
  withdrawIn(transaction: unknown, withdrawal: Withdrawal, jobs: readonly NewJob[], ready?: Promise<unknown>): Writing;
  /** Whether the withdrawal would succeed now. A function that holds a connection does not wait for another one. */
  mayWithdraw(t: JobTransaction, withdrawal: Withdrawal): Promise<boolean>;

  /**
   * Ends leases. Resolves with false for each job whose lease was not held any more, or that was cancelled. A cancelled job stays
   * cancelled, and only its lease ends. A job that has a replacement waiting is cancelled instead of being retried or dead-lettered.
   * If the call rejects, any part may have been written, and it is safe to repeat.
   */
  finish(endings: readonly Ending[]): Promise<boolean[]>;
  /** Forgets the done or cancelled jobs with this id, which becomes free. */
  forget(queue: string, id: string): Promise<boolean>;
  /** Makes a failed job due, with its attempts reset to zero. Resolves with 1, or with 0 if there is none. */
  retry(queue: string, id: string): Promise<number>;
  /** Changes those of the jobs that are as the scan has found them, and resolves with their number. No job is running. */
  changeMany(change: BulkChange): Promise<number>;
  /** Rejects if this job is in a table that the role may only read. A change by id passes over such a job without an error. */
  requireChangeable?(queue: string, id: string): Promise<void>;
}

/** The keys of the engine. Schedules are keys in every engine. */
export type KeyAccess = Pick<ReturningStore, "transact" | "transaction" | "snapshot" | "read" | "scanAll" | "watch"> & {
  /** Counts the keys with a prefix without reading them, where the engine can. */
  readonly count?: ((prefix: string) => Promise<number>) | undefined;
  /** Whether the clocks of the writer and the reader decide when a key has expired, instead of one clock in the engine. */
  readonly expiresByClientClocks?: boolean | undefined;
  /** Whether the engine is a cluster, which can show the transaction that the version of a key names. */
  readonly isCluster?: boolean | undefined;
};

/** An attempt of a transaction function, as a job store sees it. */
export type JobTransaction = Pick<StoreTransaction, "get" | "read" | "scan" | "put" | "del" | "abort"> & {
  /** Passes changes to the engine's `commitInBranch`, which writes them as rows. */
  commitAsRows(changes: readonly JobChange[]): void;
  /** Whether the transaction would still be within the limits of the engine with these writes. */
  hasRoomFor?(writes: readonly KeyOperation[]): boolean;
  /** Reads through the function's own connection, if it holds one. The commit does not check what this has read. */
  readonly snapshot?: KeyAccess["snapshot"];
  /** Calls `callback` when this attempt has ended, whether it has committed or not. */
  afterAttempt?(callback: () => void): void;
  readonly branches?: Branches | undefined;
  /** The function's branch in this database, if it has joined that database. */
  branchIn?(database: string): KeyBranch | undefined;
};

/**
 * Changes apply in their order. An ending and `hold` abort the transaction with `declined` and `LEASE_LOST` unless the job is still running
 * under its lease, and so does `unreplaced` if its job has been replaced. `onChange` is called before the commit if there is a job to
 * change. A cancellation aborts with `declined` and `JOB_CHANGED` if its job differs from `expected`. For `waitsBriefly`, see `SendBatches`.
 */
export type JobChange =
  | { kind: "send"; job: NewJob; waitsBriefly?: boolean }
  /**
   * Cancels the waiting, running or failed job with this id, and its replacement. A running job keeps its lease until it is finished.
   * The id no longer deduplicates.
   */
  | {
      kind: "cancel";
      queue: string;
      id: string;
      keepMs: number;
      /** The saga of a removed child is not parked. */
      isRemoval?: boolean;
      /** A teardown has changed the job's saga already, and splits a commit that is too large instead of losing its records. */
      isOfTeardown?: true;
      onChange?: () => void;
      expected?: JobSummary;
    }
  /** Checks the job that was sent at `sentAt` just before the commit, without locking it. */
  | { kind: "unreplaced"; queue: string; id: string; sentAt: number }
  /** Makes a waiting job due that is delayed. */
  | { kind: "wake"; queue: string; id: string; onChange?: () => void }
  | { kind: "hold"; job: ClaimedJob }
  | Ending
  | Withdrawal
  /** Inserts a job that was stored as keys. The lease of a running job has expired. Only tables accept it. */
  | { kind: "adopt"; job: JobRecord };

/** Deletes waiting jobs without a trace, or throws `refusal` unless all of them exist and have never been claimed or replaced. */
export type Withdrawal = {
  kind: "withdraw";
  queue: string;
  ids: readonly string[];
  refusal(): AyesError;
  /** Receives the data of the jobs when all of them have been found, and can throw to prevent the withdrawal. */
  approve?(data: readonly Encoded[]): void;
};

export function needsLease(change: JobChange): change is Extract<JobChange, { job: ClaimedJob }> {
  return "job" in change && "lease" in change.job;
}

export type NewJob = {
  queue: string;
  id: string;
  /** Whether the application has chosen the id. */
  isNamed: boolean;
  /** Without it, a chosen id deduplicates for `DEDUPLICATION_MS`. */
  deduplicateMs?: number | undefined;
  maxAttempts?: number | undefined;
  /**
   * A waiting or failed job with this id gets the new data, times and priority, starts again from its first attempt, and keeps its
   * place in its group. A running or finished job is followed by a new one, which does not start before the lease has ended.
   */
  replace: boolean;
  /** JSON text or bytes. */
  data: Encoded;
  priority: number;
  group: string | undefined;
  /** At most one of the two is set. */
  delayMs: number | undefined;
  at: number | undefined;
  /** The context of the span that sends the job, in the form of W3C Trace Context. See also `commits/origin.ts`. */
  traceparent?: string | undefined;
  /** For an event of the application: the id of the job that it is for. See `addressing`. */
  recipient?: string | undefined;
  /** The store must set `isDuplicate`, even if that costs a request. */
  isTried?: boolean | undefined;
  /** Each attempt to write the job sets it, if the store can tell that the id is taken. It holds once that attempt has committed. */
  isDuplicate?: boolean | undefined;
};

export type ClaimRequest = {
  queue: string;
  /** A store may claim fewer jobs although more are due. */
  limit: number;
  leaseMs: number;
  /** Whether `renew` will be called. A lease over HTTP has a fixed length instead. */
  isRenewed: boolean;
  /** Whether to claim jobs that are suspected of crashing their process. */
  allowsSuspects: boolean;
  /** For a claim ahead: the claim ends before the first job whose own `maxAttempts` is lower. */
  minAttempts?: number | undefined;
  /** The most leases of this queue, in all processes. */
  globalConcurrency?: number | undefined;
  /** Counts the claims of all requests that have a rate limit. */
  rateLimit?: RateLimit | undefined;
  /**
   * The caller's subscription. The caller claims again by itself if it gets `limit` jobs, or a `nextMs` of zero. A store may then report
   * each job to only one such listener, and may report `ready` instead of returning a short `nextMs`.
   */
  listener?: QueueListener | undefined;
};

export type Claim = {
  jobs: ClaimedJob[];
  /** When to claim again at the latest, unless `ready` is reported earlier. Zero if more jobs may be due now. */
  nextMs: number;
  /** Whether a due job may be left that a limit or another worker's claim has withheld. Skipped suspects do not count. */
  isWithheld: boolean;
  /** Whether large claims are cheap and do not compete with other workers, so that claiming ahead pays. */
  allowsAhead?: boolean;
};

/** A store may add fields of its own: it gets the same object back. */
export type ClaimedJob = {
  readonly queue: string;
  readonly id: string;
  /** Tells this claim from every other claim of the job. It can stand in a URL, and has no tilde. */
  readonly lease: string;
  readonly leaseMs: number;
  /** Counts from 1. */
  readonly attempt: number;
  readonly maxAttempts?: number | undefined;
  /** `expired` and `leased` may leave it out. */
  readonly data: Encoded | undefined;
  /** How many of its leases have expired since it was sent, replaced or retried by hand. */
  readonly crashes: number;
  readonly isSuspect: boolean;
  /** These times are by the clock of the store. `startedAt` is the time of this claim. */
  readonly sentAt: number;
  readonly dueAt: number;
  readonly startedAt: number;
  /** Only `claim` returns false: for the first claim of a job that has replaced no other, so that no saga of its id can be open. */
  readonly hasHistory: boolean;
  /** `expired` and `leased` may leave it out. */
  readonly traceparent?: string | undefined;
};

/** `isUnstarted` says that this claim has not run the handler. */
export type Ending = { job: ClaimedJob; keepMs: number; isUnstarted?: true } & (
  | { kind: "done"; result: Encoded | undefined }
  /**
   * Without `retryMs` the job is dead-lettered. `crash` is set when the lease has expired, and increments `crashes`. With `cancels`, the
   * error is recorded and the job is cancelled instead of being retried. A replacement of the job stays.
   */
  | {
      kind: "failed";
      error: string;
      /** The message of the error by itself, for the notice. */
      message?: string | undefined;
      retryMs: number | undefined;
      crash?: { isSuspect: boolean };
      /** The queue that gets a notice in the same commit, if the job is dead-lettered. */
      onFailure?: string | undefined;
      cancels?: true;
      /** The job is a child that is cancelled because an ancestor has ended, so no parent has to be woken. */
      isStopped?: true;
    }
  /**
   * The job waits again, and its claim does not count as an attempt. With `keepsPlace`, its due time stays. With `isClosing`, the
   * write avoids the pool where it can. With `stepError`, the job waits for the backoff of a step, and counts as retrying.
   */
  | {
      kind: "released";
      delayMs: number;
      keepsPlace?: boolean;
      isClosing?: boolean;
      waitingFor?: SagaInfo["waitingFor"];
      stepError?: StepError | undefined;
    }
);

/** The latest failure of a step that is going to be retried. */
export type StepError = Pick<JobError, "attempt" | "at" | "error"> & { step: string };

/** The ending of a job that goes back to its place in the queue, and uses no attempt. */
export function handedBack(job: ClaimedJob, keepMs: number): Ending & { kind: "released" } {
  return { kind: "released", job, keepMs, delayMs: 0, keepsPlace: true };
}

export type LeaseState = "held" | "cancelled" | "lost";

/** `nextMs` is when to ask again at the latest, unless `leases` is reported earlier. */
export type Expired = { jobs: ClaimedJob[]; nextMs: number };

/** Events can be spurious, and each is reported once at the start of a subscription. */
export type QueueListener = {
  /** A job may be due, or a limit may have room again. */
  ready(): void;
  /** A lease may have expired. */
  leases(): void;
  /** A running job may have been cancelled. Without this event, the next heartbeat finds out. */
  cancelled(): void;
  /** A schedule may have changed. */
  schedules(): void;
};

/** With `isSummary`, a store need not read the data and the results, and may return null in their place. `only` selects waiting jobs. */
export type JobPage = {
  limit: number;
  offset: number;
  isSummary?: boolean;
  only?: WaitingKind | undefined;
  matcher?: JobMatcher | undefined;
  /** Adds `preview` to a summary. */
  withPreview?: boolean;
  /** In keys, this reverses the order of the ids. */
  newestFailedFirst?: boolean;
};

/** The parts of the waiting jobs, as `JobCounts` defines them. */
export const WAITING_KINDS = ["ready", "delayed", "retrying"] as const;
export type WaitingKind = (typeof WAITING_KINDS)[number];

/** A job as it is stored, in a form that all stores share. */
export type JobRecord = {
  queue: string;
  id: string;
  state: JobState;
  attempt: number;
  maxAttempts?: number | undefined;
  priority: number;
  group?: string | undefined;
  data: Encoded;
  result?: Encoded | undefined;
  /** The start of the data as text. */
  preview?: string | undefined;
  /** The failed attempts, oldest first. */
  errors: readonly JobError[];
  sentAt: number;
  /** Undefined if the job was due when it was sent, and has not been delayed since. */
  dueAt?: number | undefined;
  startedAt?: number | undefined;
  finishedAt?: number | undefined;
  worker?: string | undefined;
  leaseExpiresAt?: number | undefined;
  traceparent?: string | undefined;
  txn?: string | undefined;
  /** Set if the job was sent with `replace`. A table also sets it for any job that has had a failed attempt. */
  mayBeReplacement?: true | undefined;
  /** For export and migration: until when a done or cancelled job is kept, and until when the id deduplicates. */
  keptUntil?: number | undefined;
  deduplicatesUntil?: number | undefined;
  /** For migration: whether a newer job has the same id. */
  isSuperseded?: boolean;
};

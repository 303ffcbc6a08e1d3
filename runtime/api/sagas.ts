/** Sagas: the steps of a job, their compensations, and what is stored about them. */

import type { JobOptions, JobState, WorkOptions } from "./jobs.js";
import type { Value } from "./operations.js";
import type { Signal } from "./signal.js";
import type { StoreFunctionOptions } from "./store.js";

/** The job that undoes a step. It is held back, and sent only if the saga fails for good or is cancelled. */
export type Undo = {
  /** A queue, or its name. */
  queue: string | { readonly name: string };
  /** The payload of the job. Default: null. */
  data?: unknown;
};

/** The attempts of one step or call. They do not use the attempts of the job, and the last failure is thrown in every replay. */
export type StepRetry = {
  /** 1 to 1,000,000, including the first attempt. Default: 20. */
  maxAttempts?: number | undefined;
  /** The delay before the next attempt, as for a worker. Default: 1 second, doubled after each attempt up to 1 hour. */
  backoffMs?: WorkOptions["backoffMs"];
};

/** Options of `job.child()`: those of `t.send()`, except the options about ids. */
export type ChildOptions = Omit<JobOptions, "id" | "replace" | "deduplicateMs"> & {
  /** The compensation. It runs if the child has started, unless compensations of its own have undone the child. Default: none. */
  undo?: Undo | undefined;
  /** Runs `undo` only if the child is done. A child that ends in another way must undo its own steps. Default: false. */
  undoOnlyIfDone?: boolean | undefined;
};

/** Any queue that accepts `Input`, and whose jobs have a `Result`. */
export type ChildQueue<Input, Result> = {
  readonly name: string;
  readonly send: (data: Input) => unknown;
  readonly list: () => Promise<{ result?: Result }[]>;
};

/** Options of `job.step()`: those of a transaction function, except `id`. */
export type StepOptions = Omit<StoreFunctionOptions, "id"> & {
  /** The compensation. It commits with the step. Default: none. */
  undo?: Undo | undefined;
  /** The point of no return: the commit of this step drops the compensations of the earlier steps. Default: false. */
  pivot?: boolean | undefined;
  /** Retries the step by itself. `t.abort()` is then final at once. Default: a failed step runs again with the handler. */
  retry?: StepRetry | undefined;
};

/** Options of `job.call()`. */
export type CallOptions = {
  /** The compensation. It also runs if the call has stored no value, even if the saga succeeds. Default: none. */
  undo?: Undo | undefined;
  /** Sends `undo` at the final failure of the call, and not only when the saga ends. Without `retry`, the first failure is final. Default: false. */
  undoIfFailed?: boolean | undefined;
  /** The timeout for one attempt of the call, in milliseconds: 1 to 86,400,000. Default: 30,000. */
  deadlineMs?: number | undefined;
  /** Retries the call by itself. Default: a failed call runs again with the handler. */
  retry?: StepRetry | undefined;
};

/** What the function of `job.call()` receives. */
export type CallContext = {
  /** The idempotency key for the other service. It is the same in every attempt, and differs for each call of each job. */
  readonly key: string;
  /** Aborted when the deadline of the call passes, or when `job.signal` is aborted. */
  readonly signal: Signal;
};

/** Options of `job.waitFor()`. */
export type WaitOptions = {
  /** How long to wait, in milliseconds: 0 to ten years. It counts from the first time that the job waits here. Default: no limit. */
  timeoutMs?: number | undefined;
};

/** Options of `queue.notify()`. */
export type NotifyOptions = {
  /** With `join()`: an open transaction of your driver or ORM, as for `send()`. The event exists exactly if that transaction commits. */
  transaction?: object | undefined;
};

/** The step that a compensation undoes. */
export type Undoing = {
  /** The name of the step. */
  readonly step: string;
  /** The idempotency key that the call was given. A step has one too. */
  readonly key: string;
  /** The value of the step. It is undefined if a call has failed or its answer was lost. The call may still have acted. */
  readonly result: Value | undefined;
  /** The queue of the saga's job. */
  readonly queue: string;
  /** The id of the saga's job. */
  readonly id: string;
};

/** A step of a job. Times are in milliseconds since 1970. */
export type StepInfo = {
  name: string;
  /** The method that made it: `step`, `call`, `sleep`, `waitFor` or `child`. */
  kind: "step" | "call" | "sleep" | "wait" | "child";
  /** A call is `started` while it runs, and also if its worker has crashed. A sleep, a wait or a child is `waiting` until it ends. */
  state: "started" | "waiting" | "done" | "failed" | "timed-out";
  startedAt: number;
  finishedAt?: number;
  /** When a sleep ends, a wait times out, or the last unfinished attempt of a call reaches its deadline. */
  until?: number;
  /** The idempotency key of a call. */
  key?: string;
  /** The value, if it is JSON of at most 1,000 characters. */
  result?: Value;
  /** Why the latest attempt of a step or a call has failed, or why a child has no result. */
  error?: string;
  /** With the option `retry`: the number of failed attempts. */
  failures?: number;
  /** With the option `retry`: when the next attempt is due. */
  retryAt?: number;
  /** Set for a step that has dropped the earlier compensations. */
  pivot?: true;
  /** The job that `job.child()` has sent. */
  child?: { queue: string; id: string };
  /** The compensation. It is `held` until it is sent, and `dropped` if the saga or the child does not need it. `id` is that of its job. */
  undo?: { queue: string; id: string; state: "held" | "dropped" | JobState };
};

/** What is stored about a job that has used steps. */
export type SagaInfo = {
  /** In the order of their starts. Only `queue.get()` returns them. */
  steps?: StepInfo[];
  /** The sleeps, events and children that a waiting job is suspended for. The backoff of a step counts as a sleep, and `retrying` marks the latest. */
  waitingFor?: { kind: "sleep" | "wait" | "child"; name: string; until?: number; retrying?: true }[];
  /** Set once compensation has begun. The job can then not be retried. `blocked` means that a compensation is dead-lettered. */
  compensation?: "running" | "blocked" | "done";
  /** The steps whose compensations were cancelled or removed. They have not been undone, even if `compensation` is `done`. */
  notUndone?: string[];
  /** For a compensation: the step that it undoes. Only `queue.get()` returns it, and leaves out a large result. */
  undoing?: Undoing;
  /** For a child: the job that has sent it, and the name of that step. Only `queue.get()` returns it. */
  parent?: { queue: string; id: string; step: string };
  /** Set for a dead-lettered child once the compensation of its parent has begun. The child can then not be retried. */
  isParentUndone?: true;
};

export type RetryOptions = {
  /** The names of failed steps that run again although their failures are final. An unknown name is refused. */
  reopen?: readonly string[] | undefined;
};

/** A failed step after which the handler has begun the step `followedBy`. `runsAgain` says whether a retry would repeat the failed step. */
export type FollowedFailure = { queue: string; id: string; step: string; followedBy: string; runsAgain: boolean };

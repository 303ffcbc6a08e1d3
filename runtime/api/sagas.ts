/** Sagas: the steps of a job, their compensations, and what is stored about them. */

import type { JobState } from "./jobs.js";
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

/** Options of `job.step()`: those of a transaction function, except `id`. */
export type StepOptions = Omit<StoreFunctionOptions, "id"> & {
  /** The compensation. It commits with the step. Default: none. */
  undo?: Undo | undefined;
};

/** Options of `job.call()`. */
export type CallOptions = {
  /** The compensation. It is stored before the call starts, so it also runs if the call has failed. Default: none. */
  undo?: Undo | undefined;
  /** The timeout for one attempt of the call, in milliseconds: 1 to 86,400,000. Default: 30,000. */
  deadlineMs?: number | undefined;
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
  /** The method that made it: `step`, `call`, `sleep` or `waitFor`. */
  kind: "step" | "call" | "sleep" | "wait";
  /** A call is `started` while it runs, and also if its worker has crashed. A sleep or a wait is `waiting` until it ends. */
  state: "started" | "waiting" | "done" | "failed" | "timed-out";
  startedAt: number;
  finishedAt?: number;
  /** When a sleep ends, a wait times out, or the last unfinished attempt of a call reaches its deadline. */
  until?: number;
  /** The idempotency key of a call. */
  key?: string;
  /** The value, if it is JSON of at most 1,000 characters. */
  result?: Value;
  /** Why the latest attempt of a call has failed. */
  error?: string;
  /** The compensation. It is `held` until it is sent, and `dropped` if the saga has succeeded. `id` is that of its job. */
  undo?: { queue: string; id: string; state: "held" | "dropped" | JobState };
};

/** What is stored about a job that has used steps. */
export type SagaInfo = {
  /** In the order of their starts. Only `queue.get()` returns them. */
  steps?: StepInfo[];
  /** The sleeps and events that a waiting job is suspended for. */
  waitingFor?: { kind: "sleep" | "wait"; name: string; until?: number }[];
  /** Set once compensation has begun. The job can then not be retried. `blocked` means that a compensation is dead-lettered. */
  compensation?: "running" | "blocked" | "done";
  /** For a compensation: the step that it undoes. Only `queue.get()` returns it, and leaves out a large result. */
  undoing?: Undoing;
};

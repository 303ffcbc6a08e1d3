/** What the parts of a saga's attempt share. */

import type { JobAttempt } from "../../../../api/jobs.js";
import type { StoreFunction, StoreFunctionOptions } from "../../../../api/store.js";
import type { ClaimedJob, JobStore, KeyAccess, StepError } from "../../job-store.js";
import type { JobReports } from "../../reports.js";
import type { Head, StepRow } from "../layout.js";
import type { Sagas } from "../sagas.js";

export type Pause = NonNullable<Head["waitingFor"]>[number];

/** What the steps need of their attempt. */
export type StepHost = {
  readonly job: ClaimedJob;
  /** The job as a function for the backoff receives it. */
  readonly shown: JobAttempt<unknown>;
  readonly keys: KeyAccess;
  readonly store: JobStore;
  readonly sagas: Sagas;
  readonly reports: JobReports;
  readonly signal: AbortSignal;
  /** The timeout of the attempt. */
  readonly deadlineMs: number;
  /** How far `skipDelays` has moved the clock of sleeps, timeouts and backoffs ahead of `now`. */
  readonly skippedMs: number;
  /** Identifies the source text of the handler. A change in a function that the handler calls does not show. */
  readonly code: string;
  /** Calls the handler again with a job that changes nothing, and whose steps and transactions call `perform` instead. */
  dryRun(perform: (name: unknown) => Promise<unknown>): Promise<unknown>;
  /** True until the handler has reached its first `await`. */
  isStarting(): boolean;
  /** The time by the clock that decides when the job is due. */
  now(): number;
  /** Undefined while the attempt may start another step. */
  whyNotRunning(): string | undefined;
  /** Commits a function only while the job's lease is held, and rejects unless it has committed. */
  commit<T>(work: StoreFunction<T>, options?: StoreFunctionOptions): Promise<T>;
  /** Ends the attempt without ending the handler, which is left to the garbage collector. */
  suspend(delayMs: number, waitingFor: Pause[], stepError?: StepError): void;
  /** Makes the attempt fail and refuses further steps, even if the handler catches the error. */
  interrupt(error: unknown): void;
  /** Like `interrupt`, but dead-letters the job. */
  fail(reason: unknown): void;
};

/** A step that the handler has reached. A step within the function of a call is nested, and a replay does not reach it. */
export type Reached = { row: StepRow; isNew: boolean; isNested: boolean };

/** How a step has settled. `row` is missing if nothing was stored, as for an invalid argument. `error` can be a copy of `original`. */
export type Outcome = { row?: StepRow; original?: unknown } & ({ value: unknown } | { error: unknown });

/** A parent is resumed this often, so that it does not wait for ever for a child that has vanished. */
export const CHILD_CHECK_MS: number = 60 * 60_000;

/** The time for sleeps, timeouts and backoffs. */
export function timerNow(host: StepHost): number {
  return host.now() + host.skippedMs;
}

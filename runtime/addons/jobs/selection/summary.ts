/** Jobs without their data, as filters, bulk actions and the analysis of failures read them. */

import type { JobRecord, WaitingKind } from "../job-store.js";

type Stamp = Pick<JobRecord, "state" | "attempt" | "sentAt" | "startedAt">;

export type JobSummary = Stamp &
  Pick<JobRecord, "queue" | "id" | "group" | "finishedAt"> & {
    /** The number of the job's row in a table, or its key. */
    locator: number | string;
    /** Undefined unless the job is waiting. */
    kind: WaitingKind | undefined;
    /** Whether the job was sent with `replace` and has not started, so that an older job with its id may be running. */
    mayFollowAnother: boolean;
    /** The latest error, as far as the scan has asked for it. */
    error: string | undefined;
    /** When the attempts have failed, oldest first, if the scan has asked for that. */
    failureTimes: readonly number[];
  };

/** `group` and `onlyWithError` let a store skip jobs. The caller still has to check both. */
export type JobScan = {
  group?: string | undefined;
  onlyWithError?: boolean;
  /** `start` asks for the first `ERROR_START` characters. */
  error?: "start" | "whole" | undefined;
  withFailureTimes?: boolean;
};

export const ERROR_START = 600;

/** `now` is the time of the read, by the clock that the times of the jobs follow. */
export type SummaryPage = { jobs: JobSummary[]; now: number };

/** `scan` reads what `matches` needs. */
export type JobMatcher = { scan: JobScan; matches(job: JobSummary): boolean };

export const BULK_ACTIONS = ["retry", "run", "cancel", "remove"] as const;
export type BulkAction = (typeof BULK_ACTIONS)[number];

/** The jobs have the same state. `keepMs` applies to those that are cancelled. With `isUrgent`, commits are as large as the engine allows. */
export type BulkChange = {
  action: BulkAction;
  queue: string;
  jobs: readonly JobSummary[];
  keepMs: number;
  isUrgent?: boolean;
  /** Is called after each commit, with the ids of the jobs that it has changed. */
  onChanged?: (ids: readonly string[]) => void;
};

export const JOB_CHANGED = "the job has changed since it was selected";

/** Each claim and each replacement changes one of these fields, so an unchanged job still has the same error and the same saga. */
export function isUnchanged(seen: Stamp, current: Stamp): boolean {
  return (["state", "attempt", "sentAt", "startedAt"] as const).every((field) => seen[field] === current[field]);
}

/**
 * What the job tables have in common in all databases. Times are milliseconds since 1970, by the clock of the database.
 *
 * `ayes_jobs` has one row for each job. Its columns up to `finished_at` are for people to read. The others belong to Ayes:
 *
 * - `stage`, `sort_rank` and `sort_at` place the row in the index `ayes_jobs_stage`, which serves every scan. See `STAGE`.
 * - `reserved` is `OWNER` while the row owns its id, `REPLACED` while a replacement waits for its lease to end, and null afterwards.
 * - `turn` orders the unfinished jobs of a group, before `number`. See `TURN`.
 * - `crashes` counts expired leases. It starts at zero instead of null in a job that was sent with `replace`. See `HAS_HISTORY`.
 * - `lease` is a random number that each claim writes.
 * - `kept_until` ends the retention of a done or cancelled job, and `deduplicates_until` that of an id which the application has chosen.
 *
 * `ayes_job_leases` holds the heartbeats. They cannot update the job's row, because a `job.transaction()` under repeatable read
 * would then never commit. `ayes_job_queues` has the row that locks a queue, with its log of claims for `rateLimit`.
 */

import { type Fragment, q } from "../../../participants/sql-branch/fragment.js";

export const JOBS_TABLE = "ayes_jobs";
export const LEASES_TABLE = "ayes_job_leases";
export const QUEUES_TABLE = "ayes_job_queues";
export const MIGRATIONS_TABLE = "ayes_migrations";
/** In the order of their creation. */
export const JOB_TABLES: readonly string[] = [JOBS_TABLE, LEASES_TABLE, QUEUES_TABLE, MIGRATIONS_TABLE];

/** The version of the table layout that has the job tables. Version 1 stands for the key tables alone. */
export const JOBS_LAYOUT = 2;

/**
 * A job table from before 0.2.0 has version 2 too, but lacks some of these columns until a migration adds them.
 * `worker` is the process of the latest claim, and `traceparent` the context of the span that sent the job.
 */
export const ADDED_COLUMNS = ["worker", "traceparent", "max_attempts"] as const;

/** The name and the type of an added column. `text` is the database's type for texts. */
export function addedColumn(name: string, text = "text"): string {
  return `${name} ${name === "max_attempts" ? "integer" : text}`;
}

export type JobColumn =
  | ("number" | "queue" | "id" | "state" | "attempt" | "priority" | "group_name" | "error" | "errors")
  | `${"data" | "result"}${"" | "_bytes"}`
  | `${"sent" | "due" | "started" | "finished" | "sort"}_at`
  | ("stage" | "sort_rank" | "reserved" | "turn" | "lease" | "crashes" | "suspect")
  | `${"kept" | "deduplicates"}_until`
  | (typeof ADDED_COLUMNS)[number];

/** `listed` has the name of a column in the first field of each row. */
export function missingColumns(listed: readonly (readonly unknown[])[]): string[] {
  return ADDED_COLUMNS.filter((column) => !listed.some(([name]) => String(name) === column));
}

/** `sort_rank` is zero unless the job is ready. */
export const STAGE = {
  /** A claim can take the job. `sort_rank` is its negated priority, and `sort_at` its due time. */
  ready: 1,
  /** A claim must settle the row at `sort_at`: when the job becomes due, or at once after an end that may unblock others. */
  pending: 2,
  /** The job waits for an earlier job of its group, or for the job that it replaces. */
  blocked: 3,
  /** The job is running, or was cancelled while it ran. The lease expires at `sort_at` unless a heartbeat has extended it. */
  leased: 4,
  failed: 5,
  /** In this stage and the following ones, the clean-up is due at `sort_at`. */
  done: 6,
  cancelled: 7,
  /** The data are deleted, and the row only deduplicates its id. */
  forgotten: 8,
} as const;

/** Whether a waiting job was claimed before, or may have replaced another. */
export const HAS_HISTORY: Fragment = q`(started_at is not null or crashes is not null)`;

export const OWNER = 1;
export const REPLACED = 2;

/** Only the head of a group can run. Jobs that were stored as keys are older than all others. */
export const TURN = { head: 0, adopted: 1, sent: 2 } as const;

/** The id and the group come first, so that no query of a whole queue can choose their indexes. */
export const INDEXED = {
  id: "id, queue, reserved",
  stage: "stage, queue, sort_rank, sort_at, number",
  group: "group_name, queue, turn, number",
} as const;

/** The column types that differ between databases. `name` is that of ids and groups. */
export type ColumnTypes = { number: string; queue: string; name: string; state: string; text: string; bytes: string };

/** The column definitions of each table. */
export function columnsWith(types: ColumnTypes): Record<"jobs" | "leases" | "queues" | "migrations", string> {
  const { number, queue, name, state, text, bytes } = types;
  return {
    jobs: `number ${number}, queue ${queue} not null, id ${name} not null, state ${state} not null,
      attempt integer not null, priority integer not null, group_name ${name},
      data ${text}, data_bytes ${bytes}, result ${text}, result_bytes ${bytes}, error ${text}, errors ${text},
      sent_at bigint not null, due_at bigint not null, started_at bigint, finished_at bigint,
      stage smallint not null, sort_rank bigint not null, sort_at bigint not null, reserved smallint, turn smallint,
      lease bigint, crashes integer, suspect smallint, kept_until bigint, deduplicates_until bigint,
      worker ${text}, traceparent ${text},
      max_attempts integer`,
    leases: "number bigint not null, lease bigint not null, expires_at bigint not null, primary key (number, lease)",
    queues: `queue ${queue} not null primary key, claims ${text}`,
    migrations: "version integer not null primary key",
  };
}

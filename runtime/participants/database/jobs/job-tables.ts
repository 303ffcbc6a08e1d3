/** What an adapter provides so that its database can hold jobs in tables. `jobs/tables/` has the logic that all databases share. */

import type { Value } from "../../../../actors/transaction.js";
import type { ApplicationTransaction, Backend } from "../connections.js";
import { insert } from "../statements.js";
import type { Script } from "./script.js";

/** The deadline of a transaction on the job tables. It also limits how long a frozen process can keep a queue locked. */
export const TRANSACTION_MS = 5000;

/** The tables of layout.ts. `place` is that of the key tables. */
export interface JobTables {
  readonly dialect: JobDialect;
  /** Whether the tables exist and this role may use them. Creates no table. */
  find(place: string): Promise<boolean>;
  /** Whether a role for which `find` is false can at least read the jobs. Some databases also say `denied` for a missing table. */
  readAccess?(place: string): Promise<ReadAccess>;
  /** Creates what is missing. Rejects with the driver's error, or with `invalid` for a server that is too old. */
  create(place: string): Promise<void>;
  /** Adds the `ADDED_COLUMNS`. It waits for the lock of the table for a second at most. Rejects with the driver's error. */
  addColumns(place: string): Promise<void>;
  /** Where an open transaction of the application excludes all other connections: what creates the tables inside it. */
  creationIn?(transaction: ApplicationTransaction): Promise<Creation | undefined> | Creation;
  /** A condition that holds in every other database that has our tables. `scope` is that of the decision log. */
  isElsewhere(place: string, scope: string): string;
  /** Whether an error says that one of our tables or functions does not exist. */
  isMissing(error: unknown): boolean;
  /** Does without the shortcuts until they are found again. */
  noteMissing?(): void;
  /** Whether an error says that a transaction cannot use the tables, because they are newer than its snapshot. */
  isTooNew?(error: unknown): boolean;
  /** Runs a script in a transaction in read committed, on the primary. It may start over after a lost connection. */
  transaction<Result>(script: () => Script<Result>): Promise<Result>;
  /** Faster ways than the portable statements. They can appear after `find` and disappear again. */
  readonly shortcuts?: JobShortcuts | undefined;
  /** Whether a poll is only a read of a local file. */
  readonly isLocal?: boolean;
}

export type ReadAccess = "granted" | "denied" | "missing";

export type Creation = { place: string; statements: readonly string[] };

/** The SQL for jobs that differs between databases, besides the `Dialect` of the keys. */
export type JobDialect = {
  /** Like `Dialect.now`, but constant within a statement, so that it can bound an index scan. */
  now: string;
  /** A query with a row for each column of the job table, which starts with the name of the column. */
  listColumns(place: string): string;
  /** The clause that locks the selected rows and waits for others, and the one that skips locked rows. */
  forUpdate: string;
  skipLocked: string;
  /** Follows the name of the table where the optimizer might choose another index, and lock more rows. */
  using(index: "primary" | "stage" | "id" | "group"): string;
  /** Deletes jobs by a condition on their numbers. */
  deleteFrom(table: string, where: string): string;
  /** A statement that must precede the first read in a transaction of the application that is going to write. */
  beginWriting?(table: string): string;
  /** Zero, or an error if the previous statement has failed. It is present where `ApplicationTransaction.ask` cannot stop at a failure. */
  guardedZero?: string;
  /** Inserts rows. For a row whose unique `key` is taken, it runs the assignments on the stored row instead, if there are any. */
  upsert(table: string, columns: readonly string[], rows: readonly string[], key: string, assignments?: string): string;
  /** The same as an `upsert` of one job with these assignments followed by one without, but with fewer locks. Nothing may run between the two. */
  upsertTwice?(table: string, columns: readonly string[], row: string, assignments: string): string[];
  /** The value that an upsert would have inserted. */
  proposed(column: string): string;
  /** Selects one row for each list of literals, which starts with a number. `columns` gets expressions for them, which may be used in subqueries. */
  forEach(rows: readonly (readonly string[])[], columns: (values: readonly string[]) => string): string;
};

/** The part of the dialect that PostgreSQL and SQLite share. */
export const STANDARD_SQL: Pick<JobDialect, "using" | "deleteFrom" | "upsert" | "proposed" | "forEach"> = {
  using: () => "",
  deleteFrom: (table, where) => `delete from ${table} where ${where}`,
  upsert: (table, columns, rows, key, assignments) =>
    `${insert(table, columns, rows)} on conflict (${key}) do ${assignments ? `update set ${assignments}` : "nothing"}`,
  proposed: (column) => `excluded.${column}`,
  forEach: (rows, columns) => {
    const names = (rows[0] ?? []).map((_, index) => `v.column${index + 1}`);
    const values = rows.map((row) => `(${row.join(", ")})`).join(", ");
    // PostgreSQL expects one row to pass the condition. Otherwise it would add up the subqueries of all rows, and compile them with JIT.
    return `select ${columns(names)} from (values ${values}) v where v.column1 = v.column1 + 0`;
  },
};

export interface JobShortcuts {
  /**
   * Completes jobs and claims others in one commit. It claims nothing while a pending row of the queue is due. Resolves with undefined
   * if it has written nothing, and the portable statements must do the work.
   */
  exchange(
    done: Completions | undefined,
    wanted: Wanted | undefined,
  ): Promise<(Taken & { completed: ReadonlySet<number> }) | undefined>;
  /** Claims within a transaction that has settled the queue at `now`. `hasPromoted` says that older jobs may have become ready. */
  take(wanted: Wanted, now: number, hasPromoted: boolean): Script<Taken>;
  readonly canInsert: boolean;
  /** Inserts a job in a transaction of the application. Returns false instead if the database has another scope. */
  insert(job: Insertion, scope: string, backend: Backend | undefined): Script<boolean>;
  /** Like `insert`, for a connection that is known to lead to our database. Returns undefined, and sends nothing, for any other. */
  insertDirectly(job: Insertion, transaction: unknown): Promise<void> | undefined;
}

/** Results are JSON texts. */
export type Completions = {
  jobs: readonly { number: number; lease: number; result: string | undefined }[];
  keepMs: number;
};

/** A claim ends with the job whose data exceed `bytes` in total. */
export type Wanted = {
  queue: string;
  limit: number;
  bytes: number;
  lease: number;
  leaseMs: number;
  allowsSuspects: boolean;
  worker: string;
};

export type TakenJob = {
  number: number;
  id: string;
  attempt: number;
  crashes: number;
  isSuspect: boolean;
  hasGroup: boolean;
  hasHistory: boolean;
  sentAt: number;
  dueAt: number;
  startedAt: number;
  data: Value;
  traceparent: string | undefined;
};

export type Taken = {
  jobs: readonly TakenJob[];
  /** How long until the next pending row of the queue is due. It is not positive if one is due now. */
  pendingMs: number | undefined;
  /** Whether a ready job may be left, although fewer jobs were claimed than wanted. */
  isLeft: boolean;
};

/** `heldKeys` is present for an id that the application has chosen, and lists the hidden keys that would make the job a duplicate. */
export type Insertion = {
  queue: string;
  id: string;
  data: string;
  priority: number;
  group: string | undefined;
  delayMs: number | undefined;
  at: number | undefined;
  heldKeys?: readonly string[] | undefined;
  traceparent?: string | undefined;
};

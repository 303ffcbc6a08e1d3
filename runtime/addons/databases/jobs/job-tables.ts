/** What an adapter provides so that its database can hold jobs in tables. `addons/jobs/tables/` has the logic that all databases share. */

import type { Value } from "../../../../actors/transaction.js";
import { AyesError, because } from "../../../api/errors.js";
import type { Fragment } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import type { ApplicationTransaction } from "../connections.js";
import type { JobDialect } from "./dialect.js";
import type { Script } from "./script.js";
import type { Sql } from "./sql.js";

/** The deadline of a transaction on the job tables. It also limits how long a frozen process can keep a queue locked. */
export const TRANSACTION_MS = 5000;

export const LEASE_LOST =
  "this worker no longer holds the lease on the job: the job timed out, was cancelled or removed, or its worker missed its heartbeats";

export function leaseLost(): AyesError {
  return new AyesError("declined", LEASE_LOST, because("lease-lost"));
}

export function abortForLostLease(t: { abort(detail: string, about: object): never }, detail = LEASE_LOST): never {
  return t.abort(detail, because("lease-lost"));
}

/** The tables of layout.ts. `place` is that of the key tables. */
export interface JobTables {
  /** It locks rows with `forUpdate` and `skipLocked`, unless the database has only one writer. */
  readonly dialect: JobDialect;
  /** Whether the tables exist and this role may use them. Creates no table. */
  find(place: string): Promise<boolean>;
  /** Whether a role for which `find` is false can at least read the jobs. Some databases also say `denied` for a missing table. */
  readAccess?(place: string): Promise<ReadAccess>;
  /** Creates what is missing. Processes can race here. Rejects with the driver's error, or with `invalid` for a server that is too old. */
  create(place: string): Promise<void>;
  /** Adds the `ADDED_COLUMNS`. It waits for the lock of the table for a second at most. Rejects with the driver's error. */
  addColumns(place: string): Promise<void>;
  /** Where an open transaction of the application excludes all other connections: what creates the tables inside it. */
  creationIn?(transaction: ApplicationTransaction): Promise<Creation | undefined> | Creation;
  /** A condition that holds in every other database that has our tables. `scope` is that of the decision log. */
  isElsewhere(place: string, scope: string): Fragment;
  /** These two implement the methods of `JobStore` with the same names. */
  fingerprint(place: string): Promise<Fingerprint>;
  flush?(place: string): Promise<boolean>;
  /** Whether an error says that one of our tables or functions does not exist. */
  isMissing(error: unknown): boolean;
  /** If a send has failed for lack of an object or a privilege, later sends do without the stored functions until those are found again. */
  noteFailure?(error: unknown): void;
  /** Whether an error says that a transaction cannot use the tables, because they are newer than its snapshot. */
  isTooNew?(error: unknown): boolean;
  /** Runs a script in a transaction in read committed, on the primary. It may start over after a lost connection. */
  transaction<Result>(script: () => Script<Result>): Promise<Result>;
  /** Like `transaction`, for a script of one statement. It is present while `claim` is such a script, and needs no BEGIN. */
  readonly autocommit?: JobTables["transaction"] | undefined;
  /** Leases the first ready jobs of a queue. `selectThenLease` does that in standard SQL. */
  claim(sql: Sql, wanted: Wanted): Script<Taken>;
  readonly blindEndings?: BlindEndings;
  /** It can appear after `find` and disappear again. Without it, jobs are inserted with upserts. */
  readonly insert?: StoredInsert | undefined;
  /** Whether a poll is only a read of a local file. */
  readonly isLocal?: boolean;
}

/** Every engine has `basic`. `exact` tells more copies from maintenance, and `causes` names what still looks like a copy. */
export type Fingerprint = { basic: string; exact?: string | undefined; causes?: string };

export type ReadAccess = "granted" | "denied" | "missing";

export type Creation = { place: string; statements: readonly string[] };

/** The row of a job, and the random number that its claim has written there. */
export type Lease = { number: number; lease: number };
export type Completion = Lease & { keepMs: number; result: Value | undefined };

/** Statements that check a lease by themselves. Without them, each ending first reads its row under a lock. */
export type BlindEndings = {
  /** Completes the jobs that are running under their leases and are not locked. Selects their positions in the list. */
  complete(sql: Sql, completions: readonly Completion[]): Fragment;
  /** These two lock the row and select nothing. They fail with `declined` and `LEASE_LOST` unless the job is running under its lease. */
  completeOrFail(sql: Sql, completion: Completion): Fragment;
  holdOrFail(sql: Sql, lease: Lease): Fragment;
};

/** Inserts jobs that replace no others, and skips duplicates. */
export interface StoredInsert {
  /** The statement selects nothing. */
  inCommit(jobs: readonly Insertion[]): Fragment;
  /** Like `inCommit`, but the statement selects a row if there are duplicates. `take` receives the rows, and sets `isDuplicate`. */
  reporting(jobs: readonly Insertion[]): { statement: Fragment; take(rows: readonly Row[]): void };
  /** For a transaction of the application. It sets `isDuplicate`. Returns false, and inserts nothing, if the database has another scope. */
  inScope(jobs: readonly Insertion[], scope: string): Script<boolean>;
}

/** A claim ends with the job whose data exceed `bytes` in total. */
export type Wanted = {
  queue: string;
  limit: number;
  bytes: number;
  lease: number;
  leaseMs: number;
  allowsSuspects: boolean;
  /** The claim ends before the first job that has a lower `max_attempts`. */
  minAttempts?: number | undefined;
  /** Nothing is claimed while this key exists. */
  pauseKey: Uint8Array;
  worker: string;
  /** When the caller has settled the queue under its lock. Without it, nothing is claimed while a pending row is due. */
  settledAt?: number;
};

export type TakenJob = {
  number: number;
  id: string;
  attempt: number;
  maxAttempts: number | undefined;
  crashes: number;
  isSuspect: boolean;
  hasGroup: boolean;
  group: string | undefined;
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
  /** Whether a ready job may be left. */
  isLeft: boolean;
};

export type Insertion = {
  queue: string;
  id: string;
  isNamed: boolean;
  data: Value;
  priority: number;
  group: string | undefined;
  delayMs: number | undefined;
  at: number | undefined;
  deduplicateMs?: number | undefined;
  maxAttempts?: number | undefined;
  traceparent?: string | undefined;
  isDuplicate?: boolean | undefined;
};

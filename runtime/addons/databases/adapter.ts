/**
 * What an adapter provides so that its database can decide, prepare, and hold keys. Applications see only the public types that these
 * interfaces extend. README.md lists the files of an adapter.
 */

import type { Key, Value } from "../../../actors/transaction.js";
import type { Why } from "../../api/errors.js";
import type {
  BranchId,
  BranchOptions,
  CustomBranch,
  DatabaseParticipant,
  Decider,
  DecidingBranch,
  Ending,
} from "../../api/participants.js";
import type { AdapterParts } from "../../participants/built-in-adapters.js";
import type { Statement } from "../../participants/sql-branch/fragment.js";
import type { Closing, KeyBranch, Row } from "../../participants/sql-branch/key-branch.js";
import type { Connections } from "./connections.js";
import type { JobTables } from "./jobs/job-tables.js";
import type { Layout } from "./layout.js";

/** A database that decides (last-resource commit). Every adapter has one. Each group of tables that Ayes keeps there is a property. */
export interface DecidingAdapter<Handle> extends Decider<Handle>, AdapterParts {
  readonly keys: KeyTables;
  readonly jobs: JobTables;
  readonly connections: Connections;
  readonly layout: Layout;
  begin(txn: string, options: BranchOptions): Promise<DecidingBranch<Handle> & KeyBranch>;
  formerScope(): Promise<string | undefined>;
  explain(error: unknown): Why | undefined;
  isExhausted(): boolean;
}

/** A database that can also prepare transactions. It falls back to its `decider` where the server's settings forbid that. */
export interface PreparingAdapter<Handle> extends DatabaseParticipant<Handle> {
  readonly decider: DecidingAdapter<Handle>;
  begin(id: BranchId, options: BranchOptions): Promise<CustomBranch<Handle> & KeyBranch>;
  endAcknowledged(id: BranchId, ending: Ending): Promise<boolean>;
}

/** The key tables of an adapter, or undefined for a custom participant. An application may wrap an adapter, so its class proves nothing. */
export function tablesOf(decider: object | undefined): KeyTables | undefined {
  return (decider as Partial<DecidingAdapter<unknown>> | undefined)?.keys;
}

/** The tables `ayes_keys` and `ayes_changes` in one database. `place` is the qualifier before a table's name, such as `public.`. */
export interface KeyTables {
  readonly dialect: Dialect;
  /** Resolves with the place of the tables, or with undefined if they do not exist. Creates nothing. */
  find(): Promise<string | undefined>;
  /** Creates the tables if they are missing, and resolves with their place. Processes can race here. Callers do not cache the result. */
  make(): Promise<string>;
  /** Installs what makes commits faster, if the role may. */
  optimize?(): Promise<void>;
  /** Checks again what `make` has found out about the database, and repairs what it can. Rejects when keys cannot be used. */
  refresh?(): Promise<void>;
  /** An SQL expression whose text changes whenever `refresh` has something to do. Without it, `refresh` runs every few seconds. */
  refreshState?(place: string): string;
  /** The SQL that creates the tables for keys and jobs, and lets this role use them. */
  migration?(): Promise<string>;
  /**
   * Waits for the transactions that hold the lock of a written key now, or one of these numbers. It does not block transactions on
   * other keys. Resolves with false when one of them has not ended within about a second. After true, watches skip the gap for good.
   */
  waitForWriters(numbers: Run): Promise<boolean>;
  /** A faster way to write keys than the statements of the dialect. It can appear after `make` and disappear again. */
  readonly write?: WriteKeys | undefined;
  /** Runs statements outside of any transaction. `withinMs` replaces the ten seconds that a server has for its answer. */
  ask(statements: readonly Statement[], withinMs?: number): Promise<readonly Row[]>;
  /** Notifies all listening processes that keys have changed. */
  tell?(): Promise<unknown>;
  /** Calls `hear` for each notification, and once more when the connection is lost. Resolves with undefined if it cannot listen. */
  listen?(hear: () => void): Promise<Listening | undefined>;
  readonly packetLimit?: PacketLimit | undefined;
  /** The least time that a write must have left to join a batch, if the database cannot give up the wait for a lock quickly. */
  readonly minBatchDeadlineMs?: number;
  /** Whether no other transaction can write while one is open. */
  readonly isSingle?: boolean;
}

/** The SQL for keys that differs between databases. */
export type Dialect = {
  /** A text literal. */
  text(value: string): string;
  /** A binary literal. */
  bytes(value: Uint8Array): string;
  /** Replaces `in (...)` with a list of binary values, where a long list is slow to plan. */
  among?(values: readonly Uint8Array[]): string;
  /** Selects a binary column as hexadecimal digits. */
  hex(column: string): string;
  asText(expression: string): string;
  /** Selects a text column so that the character set of the connection cannot change it. */
  storedText(column: string): string;
  /** The id of a transaction, from what `storedText` has selected. */
  idIn(selected: unknown): string;
  /** The statements that run a query on the primary, and fail on a standby. The query must neither write nor lock. */
  onPrimary(query: string): readonly string[];
  /** The number of bytes in a column. */
  size(column: string): string;
  /** Milliseconds since 1970, by the clock of the database. */
  now: string;
  /** Inserts rows, or replaces those that have the same first column. */
  replace(table: string, columns: readonly string[], rows: readonly string[]): string;
  /** Inserts a chunk of a file unless it exists, where a parameter is faster than the literal that `replace` needs. */
  insertChunk?(table: string, key: Key, bytes: Uint8Array): Statement;
  /** Inserts a change with a number above all visible ones, and selects that number. */
  insertChange(table: string, txn: string, changes: string): readonly string[];
  /** Takes locks until the transaction ends, also on keys that have no row. */
  lock(locks: Locks, place: string): readonly string[];
  /**
   * The locks by which processes take turns at these keys. No commit waits for them. `take` never waits, and selects 1 if it
   * has got them all, 0 if not, and null if too many turns are held. `release` is for locks that outlast the transaction.
   */
  turnLocks?(keys: readonly Key[], place: string): { take: Statement; release?: Statement };
  /** Fails with `check-failed` if the key exists. It runs under the lock of a key that the commit goes on to write. */
  requireAbsent?(table: string, key: Key): Statement;
  /** Present where a statement can see a snapshot that is older than the locks of its transaction. */
  snapshots?: Snapshots;
  /** Whether a transaction of the application can see rows that are not committed. */
  canReadUncommitted?: boolean;
  /**
   * Gives each absent key an expired row, which the commit must overwrite or delete. Without the row, a search with `latest` locks
   * the gap between the neighbors of the key, and commits of different keys deadlock.
   */
  occupy?(table: string, keys: readonly Key[]): string;
  /** A clause that makes a query read the latest committed rows instead of the transaction's snapshot. */
  latest?: string;
};

/** The statements fail with a conflict where a snapshot would give a wrong result. They are run under the locks of the keys. */
export type Snapshots = {
  /** The condition that the transaction reads from a snapshot. */
  isUsed: string;
  /** The condition that a read takes predicate locks, by which concurrent writes can fail the transaction. */
  locksReads: string;
  /** A text that is "true" if the transaction may write to the table, as `requireUnchanged` and `requireStillAbsent` need. */
  mayWrite(table: string): string;
  /** Fails if one of these keys was written since the snapshot. Each key that the snapshot lacks gets a row, which must be deleted. */
  reserve(table: string, keys: readonly Key[]): string;
  /** Fails if one of these keys, which the snapshot has, was written or deleted since. */
  requireUnchanged(table: string, keys: readonly Key[]): string;
  /** Fails if one of these keys, which the snapshot lacks or shows as expired, was written since. */
  requireStillAbsent(table: string, keys: readonly Key[]): readonly string[];
};

/** Consecutive numbers, including both ends. */
export type Run = { first: number; last: number };
/** The size of the longest message that the server accepts, and the setting that raises it. */
export type PacketLimit = { bytes: number; setting: string };
export type Listening = { readonly isOver: boolean; close(): void };

/** The locks of a commit: exclusive on `written`, shared on `read`. */
export type Locks = {
  written: readonly Key[];
  read: readonly Key[];
  /** Whether it excludes all other commits, because it depends on a whole range or has too many keys to lock each. */
  isAlone: boolean;
};

/** A key with its new value. Without a value the key is deleted, unless `delta` is added to its number: then `ttlMs` counts only for a new key. */
export type WrittenKey = {
  key: Key;
  /** The key as people read it. */
  name: string;
  value?: Value | undefined;
  delta?: number;
  ttlMs?: number | undefined;
  expiresAt?: number | undefined;
};
/** Takes the locks if there are any, writes the keys and their change, and selects the number of the change. */
export type WriteKeys = (txn: string, written: readonly WrittenKey[], locks: Locks | undefined) => Closing;

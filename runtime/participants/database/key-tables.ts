/** What keys need of a database that keeps them beside its rows. */

import type { Key, Value } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";

/** The values of a row, in the order of its columns. */
export type Row = readonly unknown[];
/** Runs statements one after the other, in one message where the library can. Resolves with the rows of the last one that has any. */
export type Ask = (statements: readonly string[]) => Promise<readonly Row[]>;

/** The locks of a commit: on keys, and on the order of all commits. */
export type Locks = {
  written: readonly Key[];
  read: readonly Key[];
  /** Whether it alone may commit: it rests on a whole range, or has more keys than it can lock. */
  isAlone: boolean;
};

/** A key with its new value. Without one it is deleted; with a delta, that is added to its number. */
export type WrittenKey = {
  key: Key;
  /** How people read it. */
  name: string;
  value?: Value | undefined;
  delta?: number;
  ttlMs?: number | undefined;
  expiresAt?: number | undefined;
};
/** A statement that writes the decision of a transaction, too, if there is one. What is older than `oldestS` is not decided. */
export type Closing = (decision?: { txn: string; said: string; oldestS: number }) => string;
/** Writes keys with the change of this transaction, and gives its number. Takes the locks, if there are any. */
export type WriteKeys = (txn: string, written: readonly WrittenKey[], locks: Locks | undefined) => Closing;

/** How a database says what others say otherwise. */
export type Dialect = {
  /** Creates the tables, with a first change. `place` stands before their names. */
  create(place: string): readonly string[];
  text(value: string): string;
  bytes(value: Uint8Array): string;
  /** Says the same as `in` with a list of these bytes, where a long one takes long to plan. */
  among?(values: readonly Uint8Array[]): string;
  /** Shows bytes as digits of base 16. */
  hex(column: string): string;
  asText(expression: string): string;
  /** Selects a text column so that the character set of the connection cannot change it. */
  storedText(column: string): string;
  /** The id of a transaction, from what `storedText` has selected. */
  idIn(selected: unknown): string;
  /** The statements that run a query on the primary, and fail on a standby. */
  onPrimary(query: string): readonly string[];
  /** The number of bytes in a column. */
  size(column: string): string;
  /** Milliseconds since 1970. */
  now: string;
  /** Inserts rows, or replaces those that have the same key. */
  replace(table: string, columns: readonly string[], rows: readonly string[]): string;
  /** Inserts a change with the next number, and gives that. */
  insertChange(table: string, txn: string, changes: string): readonly string[];
  /** Takes locks until the transaction ends. */
  lock(locks: Locks, place: string): readonly string[];
  /** Present where a statement can see a snapshot that is older than the locks of its transaction. */
  snapshots?: Snapshots;
  /** Whether a transaction of the application can see rows that are not committed. */
  canReadUncommitted?: boolean;
  /**
   * Gives each absent key an expired row, which the commit must overwrite or delete. Without the row, a search with `latest` locks
   * the gap between the neighbors of the key, and commits of different keys deadlock.
   */
  occupy?(table: string, keys: readonly Key[]): string;
  /** Has a search see the latest moment, whatever its transaction sees. */
  latest?: string;
};

/** The statements fail with a conflict where a snapshot would give a wrong result. They are run under the locks of the keys. */
export type Snapshots = {
  /** The condition that the transaction reads from a snapshot. */
  isUsed: string;
  /** A text that is "true" if the transaction may write to the table, as `requireUnchanged` does. */
  mayWrite(table: string): string;
  /** Fails if one of these keys was written since the snapshot. Each key that the snapshot lacks gets a row, which must be deleted. */
  reserve(table: string, keys: readonly Key[]): string;
  /** Fails if one of these keys was written or deleted since the snapshot. */
  requireUnchanged(table: string, keys: readonly Key[]): readonly string[];
};

export type Listening = { readonly isOver: boolean; close(): void };

/** A database that keeps keys. */
export interface KeyTables {
  readonly dialect: Dialect;
  /** What stands before the names of its tables. Undefined if there are none. */
  find(): Promise<string | undefined>;
  /** Makes the tables where there are none. */
  make(): Promise<string>;
  /** Installs what makes commits faster, if the role may. */
  optimize?(): Promise<void>;
  /** Checks again what `make` has found out about the database, and repairs what it can. Rejects when keys cannot be used. */
  refresh?(): Promise<void>;
  /** The SQL that creates the tables and lets this role use them. */
  migration?(): Promise<string>;
  /**
   * Waits for the transactions that hold the lock of a written key now, or one of these numbers. It does not block transactions on
   * other keys. Resolves with false when one of them has not ended within about a second.
   */
  waitForWriters(numbers: Run): Promise<boolean>;
  /** Does the same as the statements of the dialect, in less time. There once the tables are, if this database can. */
  readonly write?: WriteKeys | undefined;
  /** Runs a statement outside of any transaction. */
  ask: Ask;
  /** Has the database tell all programs that listen that something has changed, if it can. */
  tell?(): Promise<unknown>;
  /** Calls `hear` for that, and once more when no more is heard. Undefined when it cannot listen. */
  listen?(hear: () => void): Promise<Listening | undefined>;
  /** The size of the longest message that it takes, if there is a limit. */
  readonly mostBytes?: number | undefined;
  /** Whether nobody else can write while a transaction is open. */
  readonly isSingle?: boolean;
}

/** A transaction in such a database. */
export interface KeyBranch {
  ask: Ask;
  /** Refuses further statements of the function. */
  seal(): void;
  /** Has these statements run with the vote or the commit. Only tables with a `write` give a closing one. */
  append(last: readonly string[] | Closing, take: (rows: readonly Row[]) => void): void;
}

/** The tables of a store whose database can keep keys. */
export function tablesOf(store: object | undefined): KeyTables | undefined {
  return (store as { readonly keys?: KeyTables } | undefined)?.keys;
}

/** The same branch, for reading and writing keys. Throws if a wrapper around the database has hidden these methods. */
export function keyBranchOf(branch: object): KeyBranch {
  if (isKeyBranch(branch)) return branch;
  throw new AyesError("invalid", "the database that holds the keys has begun a branch that cannot write them");
}

function isKeyBranch(branch: object): branch is KeyBranch {
  return "ask" in branch && "seal" in branch && "append" in branch;
}

export const KEYS_TABLE = "ayes_keys";
export const CHANGES_TABLE = "ayes_changes";
/** How long a change is kept for watches. */
export const KEPT_MS = 60 * 60 * 1000;

/** Refuses a database that speaks the protocol of a supported one, and would give wrong answers about keys. */
export function unsupported(database: string, reason: string): AyesError {
  const next =
    "Nothing was written. Keep keys and jobs in a cluster, in etcd, or in PostgreSQL, MariaDB, MySQL or SQLite";
  return new AyesError("invalid", `${database} cannot hold keys or jobs, because ${reason}. ${next}`);
}

/** A key from its digits of base 16. */
export function keyIn(hex: unknown): Key {
  return Buffer.from(String(hex), "hex").toString();
}

/** Consecutive numbers, including both ends. */
export type Run = { first: number; last: number };

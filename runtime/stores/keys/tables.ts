/** What keys need of a database that keeps them beside its rows. */

import type { Key, Value } from "../../../actors/transaction.js";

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
  /** The number of bytes in a column. */
  size(column: string): string;
  /** Milliseconds since 1970. */
  now: string;
  /** Inserts rows, or replaces those that have the same key. */
  replace(table: string, columns: readonly string[], rows: readonly string[]): string;
  /** Ignores a row whose number is there. Waits a moment for one that is being written, and fails if that is not enough. */
  insertMissing(table: string, columns: readonly string[], rows: readonly string[]): string;
  /** Inserts a change with the next number, and gives that. */
  insertChange(table: string, txn: string, changes: string): readonly string[];
  /** Takes locks until the transaction ends. */
  lock(locks: Locks, place: string): readonly string[];
  /** Whether a statement in this transaction may see an older moment than that of its locks. */
  isBehind?: string;
  /** Has a search see the latest moment, whatever its transaction sees. */
  latest?: string;
};

export type Listening = { readonly isOver: boolean; close(): void };

/** A database that keeps keys. */
export interface KeyTables {
  readonly dialect: Dialect;
  /** What stands before the names of its tables. Undefined if there are none. */
  find(): Promise<string | undefined>;
  /** Makes the tables where there are none. */
  make(): Promise<string>;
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

export const KEYS_TABLE = "ayes_keys";
export const CHANGES_TABLE = "ayes_changes";

/** A key from its digits of base 16. */
export function keyIn(hex: unknown): Key {
  return Buffer.from(String(hex), "hex").toString();
}

/** The API of a cluster that was opened with `aborts: "throw"`: a transaction that did not commit is an exception. */

import type { Cluster } from "./cluster/cluster.js";
import type { Collection, CollectionId, CollectionName, CollectionQuery, Schema } from "./collections.js";
import type { Files } from "./files.js";
import type { Folders } from "./folders.js";
import type { Working } from "./jobs.js";
import type { Key, PutOptions, Result, Storable, Value } from "./operations.js";
import type { NoStores } from "./participants.js";
import type { ClearQuery } from "./reads.js";
import type { ClearOptions, FunctionOptions, TransactionFunction } from "./transactions.js";

/** The result of a committed transaction with `aborts: "throw"`: a `Result` without `outcome`. */
export type Committed = Omit<Extract<Result, { outcome: "committed" }>, "outcome">;

/**
 * The same methods with `aborts: "throw"`: those that return a `Result` resolve only if the transaction has committed.
 */
export type Throwing<Part> = {
  [Name in keyof Part]: Part[Name] extends (...asked: infer Asked) => Promise<Result>
    ? (...asked: Asked) => Promise<Committed>
    : Part[Name];
};

/** Members of `Cluster` that `Throwing` cannot convert: `ThrowingCluster` declares them itself. */
type Retyped =
  | "files"
  | "folders"
  | "collection"
  | "transaction"
  | "put"
  | "clear"
  | "update"
  | "send"
  | "work"
  | "schedule"
  | "unschedule";

type Run<Joined> = <T>(work: TransactionFunction<T, Joined>, options?: FunctionOptions) => Promise<T>;

/**
 * A `Cluster` with `aborts: "throw"`. A transaction that did not commit, or may not have, rejects with an `AyesError`.
 * Its `definite` says whether it is certain that nothing was written, and its `kind` says what to do.
 */
export interface ThrowingCluster<Joined = NoStores>
  extends Throwing<Omit<Cluster, Retyped>>,
    Working<Run<Joined>, string, Date, boolean> {
  /** Files that are stored in the cluster and replicated with its keys. */
  readonly files: Throwing<Files>;
  /** Ordinary folders on the cluster's machine that take part in transactions. */
  readonly folders: Throwing<Folders>;
  /**
   * Runs a transaction function, commits all of its writes or none, and resolves with the function's return value.
   * **The function may run several times.** Rejects with an `AyesError` if the transaction did not commit or its
   * outcome is unknown, and with the function's own error if it throws.
   */
  transaction<T>(work: TransactionFunction<T, Joined>, options?: FunctionOptions): Promise<T>;
  /** Sets one key, in its own transaction. Rejects unless it has committed. */
  put<T>(key: Key, value: Storable<T>, options?: PutOptions): Promise<Committed>;
  /**
   * Deletes all keys with a prefix or in a range, and resolves with their number. This is not atomic: see `t.clear()`.
   */
  clear(query: ClearQuery, options?: ClearOptions): Promise<number>;
  /**
   * Atomically replaces the value of a key with `change(value)`, and resolves with the new value. `change` may run
   * several times.
   */
  update<Old = Value, New = Old>(
    key: Key,
    change: (value: Old | undefined) => Storable<New> | Promise<Storable<New>>,
    options?: FunctionOptions,
  ): Promise<New>;
  /** Returns a typed view of the keys that start with `name`. The type is not checked at run time. */
  collection<T = Value>(name: CollectionName): ThrowingCollection<T, Storable<T>>;
  /**
   * Returns a typed view of the keys that start with `name`. The schema validates every value that is written or read.
   */
  collection<T, Input>(name: CollectionName, schema: Schema<Input, T>): ThrowingCollection<T, Input>;
}

/** A `Collection` with `aborts: "throw"`. A write that did not commit, or may not have, rejects with an `AyesError`. */
export interface ThrowingCollection<T, Input = T> extends Throwing<Omit<Collection<T, Input>, "update" | "clear">> {
  /**
   * Atomically replaces a value with `change(value)`, and resolves with the new value. `change` may run several times.
   */
  update(
    id: CollectionId,
    change: (value: T | undefined) => Input | Promise<Input>,
    options?: FunctionOptions,
  ): Promise<T>;
  /** Deletes all entries, or those in a range, 1,000 per transaction. Resolves with their number. */
  clear(query?: CollectionQuery, options?: ClearOptions): Promise<number>;
}

/** The options of `open()`, `connect()` or `join()` with `aborts: "throw"`. */
export type ThrowingOptions<Options> = Omit<Options, "aborts"> & {
  /**
   * Makes a transaction that did not commit, or may not have, reject with an `AyesError`. By default it is a result.
   */
  aborts: "throw";
};

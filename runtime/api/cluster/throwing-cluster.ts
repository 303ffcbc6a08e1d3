/** The API of a cluster that was opened with `aborts: "throw"`. */

import type { CollectionName, Schema } from "../collections.js";
import type { Files } from "../files.js";
import type { Folders } from "../folders.js";
import type { InitialExpiry, Key, PutOptions, Storable, Value } from "../operations.js";
import type { NoStores } from "../participants.js";
import type { Inferring, TransactionValue } from "../payloads.js";
import type { Working } from "../queues.js";
import type { ClearQuery } from "../reads.js";
import type { Committed, Throwing, ThrowingCollection } from "../throwing.js";
import type { ClearOptions, FunctionOptions, TransactionFunction } from "../transactions.js";
import type { Cluster } from "./cluster.js";

/** Members of `Cluster` that `Throwing` cannot convert: `ThrowingCluster` declares them itself. */
type Retyped =
  | "files"
  | "folders"
  | "collection"
  | "transaction"
  | "put"
  | "clear"
  | "update"
  | "queue"
  | "close"
  | "send"
  | "work"
  | "schedule"
  | "unschedule";

/**
 * A `Cluster` with `aborts: "throw"`. A transaction that did not commit, or may not have, rejects with an `AyesError`.
 * Its `definite` says whether it is certain that nothing was written, and its `kind` says what to do.
 */
export interface ThrowingCluster<Joined = NoStores>
  extends Throwing<Omit<Cluster, Retyped>>,
    Pick<Cluster, "close">,
    Working<Run<Joined>, string, Date, boolean, string[], string | undefined> {
  /** Files that are stored in the cluster and replicated with its keys. */
  readonly files: Throwing<Files>;
  /** Ordinary folders on the cluster's machine that take part in transactions. */
  readonly folders: Throwing<Folders>;
  /**
   * Runs a transaction function, commits all of its writes or none, and resolves with the function's return value.
   * **The function may run several times.** Rejects with an `AyesError` if the transaction did not commit or its
   * outcome is unknown, and with the function's own error if it throws.
   */
  transaction<T, Given = unknown>(
    work: TransactionFunction<T, Joined>,
    options?: Inferring<FunctionOptions, Given>,
  ): Promise<TransactionValue<T, Given>>;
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
    options?: FunctionOptions & InitialExpiry,
  ): Promise<New>;
  /** Returns a typed view of the keys that start with `name`. The type is not checked at run time. */
  collection<T = Value>(name: CollectionName): ThrowingCollection<T, Storable<T>>;
  /**
   * Returns a typed view of the keys that start with `name`. The schema validates every value that is written or read.
   */
  collection<T, Input>(name: CollectionName, schema: Schema<Input, T>): ThrowingCollection<T, Input>;
}

type Run<Joined> = <T>(work: TransactionFunction<T, Joined>, options?: FunctionOptions) => Promise<T>;

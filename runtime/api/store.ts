/** What every place for keys can do: a cluster, etcd, or a database. */

import type { Collection, CollectionName, Schema } from "./collections.js";
import type { FileCheck, FileOperation, Files } from "./files.js";
import type { Doubts } from "./in-doubt.js";
import type { CloseOptions } from "./jobs.js";
import type {
  Check,
  DelOptions,
  Expiry,
  InitialExpiry,
  Key,
  Operation,
  OutcomeAnswer,
  Result,
  Storable,
  TransactOptions,
  Value,
} from "./operations.js";
import type { NoStores } from "./participants.js";
import type { Inferring, TransactionValue } from "./payloads.js";
import type { Working } from "./queues.js";
import type {
  ClearQuery,
  Entry,
  KeyPage,
  ReadOptions,
  ReadResult,
  ScanAllOptions,
  ScanPage,
  ScanQuery,
  Snapshot,
  SnapshotQuery,
} from "./reads.js";
import type { Committed, Throwing, ThrowingCollection } from "./throwing.js";
import type { FunctionOptions, FunctionResult, Transaction } from "./transactions.js";
import type { UploadStorage, Uploads, UploadsOptions } from "./uploads.js";
import type { Watching } from "./watches.js";

/**
 * The URL of an etcd cluster. If the URL's type is plain `string`, `connect()` is typed as returning a `Cluster`, so
 * annotate the result as `Store`.
 */
export type EtcdUrl = `etcd://${string}` | `etcds://${string}`;

/** An `Operation` on a key, not on a file. */
export type KeyOperation = Exclude<Operation, FileOperation>;
/** A `Check` on a key or a range, not on a file. */
export type KeyCheck = Exclude<Check, FileCheck>;
/** Options of the reads of a `Store`. */
export type StoreReadOptions = Pick<ReadOptions, "deadlineMs" | "signal">;
/** Options of `transact()` in a `Store`. */
export type StoreTransactOptions = Pick<TransactOptions, "id" | "deadlineMs" | "signal"> & {
  /** Preconditions for the commit, at most 1,000. If one fails, the transaction is aborted with `check-failed`. */
  checks?: readonly Check[];
};
/** Options of `put()` in a `Store`. */
export type StorePutOptions = StoreTransactOptions & Expiry;
/** Options of `del()` in a `Store`. */
export type StoreDelOptions = StoreTransactOptions & Pick<DelOptions, "existed">;
/** Options of `transaction()` and `update()` in a `Store`. */
export type StoreFunctionOptions = Pick<FunctionOptions, "id" | "keepMs" | "maxAttempts" | "deadlineMs" | "signal">;
/** Options of `clear()` in a `Store`. They apply to each of its transactions. */
export type StoreClearOptions = Omit<StoreFunctionOptions, "id" | "keepMs">;

/** Options of `dashboard()`. */
export type DashboardOptions = {
  /**
   * The path of the dashboard in the requests that the handler receives, such as `"/admin/ayes"`. Leave it out if your
   * framework removes that prefix. Default: `"/"`.
   */
  base?: string | undefined;
  /** Refuses every change, and hides the buttons for changes. Default: false. */
  readOnly?: boolean | undefined;
};

/** An instance of a global class. The type also compiles in a project that has neither the DOM's nor Node's type definitions. */
type Global<Name extends string> = typeof globalThis extends Record<Name, { prototype: infer Known }> ? Known : unknown;

/** Serves the dashboard's page and its HTTP API. It does not authenticate anyone, so put it behind your own login. */
export type DashboardHandler = (request: Global<"Request">) => Promise<Global<"Response">>;

/** The argument `t` of a transaction function in a `Store`: a `Transaction` without attached folders. */
export type StoreTransaction<Joined = NoStores> = Omit<Transaction<Joined>, "folder">;
/** The callback of `transaction()` in a `Store`. It may be retried. See `TransactionFunction`. */
export type StoreFunction<T, Joined = NoStores> = (t: StoreTransaction<Joined>) => Promise<T> | T;
/** The `transaction` of a store, and that of one with `aborts: "throw"`. */
type Run<Joined> = <T>(work: StoreFunction<T, Joined>, options?: StoreFunctionOptions) => Promise<FunctionResult<T>>;
type ThrowingRun<Joined> = <T>(work: StoreFunction<T, Joined>, options?: StoreFunctionOptions) => Promise<T>;

/**
 * Transactions, keys, files and jobs, wherever they are stored. `join()` and `connect("etcd://...")` return a `Store`, and
 * every `Cluster` is one. Use this type for code that should work with all three.
 */
export interface Store<Joined = NoStores>
  extends AsyncDisposable,
    Watching,
    Working<
      Run<Joined>,
      FunctionResult<string>,
      FunctionResult<Date>,
      FunctionResult<boolean>,
      FunctionResult<string[]>,
      FunctionResult<string | undefined>
    > {
  /** Lists and resolves in-doubt transactions. */
  readonly doubt: Doubts;
  /** Files that are stored with the keys, and commit together with them. */
  readonly files: Files;
  /** Reads one key. `value` is undefined if the key does not exist. */
  get<T = Value>(key: Key, options?: StoreReadOptions): Promise<ReadResult<T>>;
  /** Reads up to 1,000 keys from one consistent snapshot. */
  read(keys: readonly Key[], options?: StoreReadOptions): Promise<ReadResult[]>;
  /** Reads one page of a range from a consistent snapshot. Pass the page's `next` to get the following page. */
  scan(query?: ScanQuery, options?: StoreReadOptions): Promise<ScanPage>;
  /** Iterates over all entries of a range, page by page. Each page is its own snapshot, unless `oneMoment` is set. */
  scanAll<T = Value>(
    query?: ScanQuery,
    options?: StoreReadOptions & Pick<ScanAllOptions, "oneMoment">,
  ): AsyncIterable<Entry<T>>;
  /** Reads keys and ranges from one consistent snapshot. Rejects with `check-failed` if a check in `held` fails. */
  snapshot(query: SnapshotQuery, options?: StoreReadOptions): Promise<Snapshot>;
  /** Reads one page of the keys in a range, like `scan()` but without the values. */
  keys(query: ScanQuery, options?: StoreReadOptions): Promise<KeyPage>;
  /** Returns the first keys that start with `prefix`, in order. `limit` is 1 to 10,000. Default: 100. */
  keys(prefix?: Key, limit?: number): Promise<Key[]>;
  /**
   * Runs a transaction function, and commits all of its writes or none: keys, jobs, and the work in every database that
   * it enlists with `t.join()`.
   *
   * **The function may run several times.** It is retried with random backoff after a conflict, or when a database was
   * unavailable. After `maxAttempts` or `deadlineMs`, the last abort is the result. If the function throws, nothing is
   * written and the call rejects with that error. Transactions cannot be nested.
   */
  transaction<T, Given = unknown>(
    work: StoreFunction<T, Joined>,
    options?: Inferring<StoreFunctionOptions, Given>,
  ): Promise<FunctionResult<TransactionValue<T, Given>>>;
  /**
   * Atomically replaces the value of a key with `change(value)`. The old value is undefined if the key does not exist.
   * As in `transaction()`, `change` may run several times. The `value` of the result is the new value. The key keeps its expiry.
   */
  update<Old = Value, New = Old>(
    key: Key,
    change: (value: Old | undefined) => Storable<New> | Promise<Storable<New>>,
    options?: StoreFunctionOptions & InitialExpiry,
  ): Promise<FunctionResult<New>>;
  /** Returns a typed view of the keys that start with `name`. The type is not checked at run time. */
  collection<T = Value>(name: CollectionName): Collection<T, Storable<T>>;
  /**
   * Returns a typed view of the keys that start with `name`. The schema validates every value that is written or read.
   */
  collection<T, Input>(name: CollectionName, schema: Schema<Input, T>): Collection<T, Input>;
  /** Sets one key, in its own transaction. */
  put<T>(key: Key, value: Storable<T>, options?: StorePutOptions): Promise<Result>;
  /** Deletes one key, in its own transaction. Deleting a key that does not exist also commits. */
  del(key: Key, options?: StoreDelOptions): Promise<Result>;
  /**
   * Deletes all keys with a prefix or in a range. The `value` of the result is their number. This is not atomic,
   * because it deletes the keys in batches. Use `t.clear()` to delete all or none.
   */
  clear(query: ClearQuery, options?: StoreClearOptions): Promise<FunctionResult<number>>;
  /**
   * Commits a list of operations atomically. Each key may appear in only one operation. Bad input rejects with
   * `invalid` or `too-large`, and nothing is written.
   */
  transact(operations: readonly Operation[], options?: StoreTransactOptions): Promise<Result>;
  /** Looks up the outcome of a transaction by its id or idempotency key. Use it after the outcome `unknown`. */
  outcome(txn: string): Promise<OutcomeAnswer>;
  /** Returns the metrics in the Prometheus text format, to serve from your own `/metrics` endpoint. */
  metrics(): Promise<string>;
  /**
   * Returns the calls that commit files in `s3(client, { bucket })` or `disk(folder)` together with rows. All processes must give a
   * name the same storage. From now on, this process also deletes the files that no commit has kept.
   */
  uploads(name: string, storage: UploadStorage, options?: UploadsOptions): Uploads;
  /**
   * Returns a Fetch-style handler that serves the dashboard, its HTTP API and `/metrics` below `base`. **It does not
   * authenticate anyone**, so put it behind your own login. It refuses cross-site requests.
   */
  dashboard(options?: DashboardOptions): DashboardHandler;
  /** Like `close()`, but hands back the jobs that are still running at the deadline. */
  close(options: CloseOptions): Promise<void>;
  /** Waits for running jobs, then stops all background work. Pools that you passed in stay open. */
  close(): Promise<void>;
}

/**
 * A `Store` with `aborts: "throw"`. A transaction that did not commit, or may not have, rejects with an `AyesError`.
 */
export interface ThrowingStore<Joined = NoStores>
  extends Omit<
      Store,
      | "files"
      | "transaction"
      | "update"
      | "collection"
      | "put"
      | "del"
      | "clear"
      | "transact"
      | "queue"
      | "send"
      | "work"
      | "schedule"
      | "unschedule"
    >,
    Working<ThrowingRun<Joined>, string, Date, boolean, string[], string | undefined> {
  /** Files that are stored with the keys, and commit together with them. */
  readonly files: Throwing<Files>;
  /**
   * Runs a transaction function, commits all of its writes or none, and resolves with the function's return value.
   * **The function may run several times.** Rejects with an `AyesError` if the transaction did not commit or its
   * outcome is unknown, and with the function's own error if it throws.
   */
  transaction<T, Given = unknown>(
    work: StoreFunction<T, Joined>,
    options?: Inferring<StoreFunctionOptions, Given>,
  ): Promise<TransactionValue<T, Given>>;
  /**
   * Atomically replaces the value of a key with `change(value)`, and resolves with the new value. `change` may run
   * several times. The key keeps its expiry.
   */
  update<Old = Value, New = Old>(
    key: Key,
    change: (value: Old | undefined) => Storable<New> | Promise<Storable<New>>,
    options?: StoreFunctionOptions & InitialExpiry,
  ): Promise<New>;
  /** Returns a typed view of the keys that start with `name`. The type is not checked at run time. */
  collection<T = Value>(name: CollectionName): ThrowingCollection<T, Storable<T>>;
  /**
   * Returns a typed view of the keys that start with `name`. The schema validates every value that is written or read.
   */
  collection<T, Input>(name: CollectionName, schema: Schema<Input, T>): ThrowingCollection<T, Input>;
  /** Sets one key, in its own transaction. Rejects unless it has committed. */
  put<T>(key: Key, value: Storable<T>, options?: StorePutOptions): Promise<Committed>;
  /** Deletes one key, in its own transaction. Rejects unless it has committed. */
  del(key: Key, options?: StoreDelOptions): Promise<Committed>;
  /**
   * Deletes all keys with a prefix or in a range, and resolves with their number. This is not atomic: see `t.clear()`.
   */
  clear(query: ClearQuery, options?: StoreClearOptions): Promise<number>;
  /**
   * Commits a list of operations atomically. Each key may appear in only one operation. Rejects unless it has
   * committed.
   */
  transact(operations: readonly Operation[], options?: StoreTransactOptions): Promise<Committed>;
}

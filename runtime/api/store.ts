/** What every place for keys can do: a cluster, etcd, or a database. */

import type { Aborts, CallResult, WriteResult } from "./aborts.js";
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
import type { FunctionOptions, Transaction } from "./transactions.js";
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
export type StoreReadOptions = Pick<ReadOptions, "read" | "deadlineMs" | "signal">;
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
   * Your login check, which runs for every request. Only `true` lets the request in. Return a `Response` to answer the request
   * yourself, for example with a redirect to your login page. Anything else gets 403.
   */
  authorize(request: Global<"Request">): Authorization | Promise<Authorization>;
  /**
   * The path of the dashboard in the requests that the handler receives, such as `"/admin/ayes"`. Leave it out if your
   * framework removes that prefix. Default: `"/"`.
   */
  base?: string | undefined;
  /** Refuses every change, and hides the buttons for changes. Default: false. */
  readOnly?: boolean | undefined;
};

type Authorization = boolean | Global<"Response">;

/** An instance of a global class. The type also compiles in a project that has neither the DOM's nor Node's type definitions. */
type Global<Name extends string> = typeof globalThis extends Record<Name, { prototype: infer Known }> ? Known : unknown;

/** Serves the dashboard's page and its HTTP API. */
export type DashboardHandler = (request: Global<"Request">) => Promise<Global<"Response">>;

/** The argument `t` of a transaction function in a `Store`: a `Transaction` without attached folders. */
export type StoreTransaction<Joined = NoStores> = Omit<Transaction<Joined>, "folder">;
/** The callback of `transaction()` in a `Store`. It may be retried. See `TransactionFunction`. */
export type StoreFunction<T, Joined = NoStores> = (t: StoreTransaction<Joined>) => Promise<T> | T;
/** The `transaction` of a store. */
type Run<Joined, Mode extends Aborts> = <T>(
  work: StoreFunction<T, Joined>,
  options?: StoreFunctionOptions,
) => Promise<CallResult<T, Mode>>;

/**
 * Transactions, keys, files and jobs, wherever they are stored. `join()` and `connect("etcd://...")` return a `Store`, and
 * every `Cluster` is one. Use this type for code that should work with all three.
 *
 * A write resolves only if it has committed, and otherwise rejects with an `AyesError`. Its `definite` says whether it is certain that
 * nothing was written, and its `kind` says what to do.
 */
export interface Store<Joined = NoStores, Mode extends Aborts = "throw">
  extends AsyncDisposable,
    Watching,
    Working<Run<Joined, Mode>, Mode> {
  /** Lists and resolves in-doubt transactions. */
  readonly doubt: Doubts;
  /** Files that are stored with the keys, and commit together with them. */
  readonly files: Files<Mode>;
  /** Reads one key. `value` is undefined if the key does not exist. */
  get<T = Value>(key: Key, options?: StoreReadOptions): Promise<ReadResult<T>>;
  /** Reads up to 1,000 keys from one consistent snapshot. */
  read<T = Value>(keys: readonly Key[], options?: StoreReadOptions): Promise<ReadResult<T>[]>;
  /** Reads one page of a range from a consistent snapshot. Pass the page's `next` to get the following page. */
  scan<T = Value>(query?: ScanQuery, options?: StoreReadOptions): Promise<ScanPage<T>>;
  /** Iterates over all entries of a range, page by page. Each page is its own snapshot, unless `oneMoment` is set. */
  scanAll<T = Value>(
    query?: ScanQuery,
    options?: StoreReadOptions & Pick<ScanAllOptions, "oneMoment">,
  ): AsyncIterable<Entry<T>>;
  /** Reads keys and ranges from one consistent snapshot. Rejects with `check-failed` if a check in `held` fails. */
  snapshot(query: SnapshotQuery, options?: StoreReadOptions): Promise<Snapshot>;
  /** Reads one page of the keys in a range, like `scan()` but without the values. */
  keys(query: ScanQuery, options?: StoreReadOptions): Promise<KeyPage>;
  /** Returns the keys that start with `prefix`, in order. `limit` is 1 to 10,000. Without it, 10,000 keys or more reject with `too-large`. */
  keys(prefix?: Key, limit?: number): Promise<Key[]>;
  /**
   * Runs a transaction function, and commits all of its writes or none: keys, jobs, and the work in every database that
   * it enlists with `t.join()`. Resolves with the function's return value.
   *
   * **The function may run several times.** It is retried with random backoff after a conflict, or when a database was
   * unavailable. After `maxAttempts` or `deadlineMs`, the call rejects with the last abort. If the function throws, nothing is
   * written and the call rejects with that error. Transactions cannot be nested.
   */
  transaction<T, Given = unknown>(
    work: StoreFunction<T, Joined>,
    options?: Inferring<StoreFunctionOptions, Given>,
  ): Promise<CallResult<TransactionValue<T, Given>, Mode>>;
  /**
   * Runs `work` as if no transaction function were running, and returns its result. Its reads are not checked, and its writes commit by
   * themselves, even if the function aborts or is retried.
   */
  outside<T>(work: () => T): T;
  /**
   * Atomically replaces the value of a key with `change(value)`. The old value is undefined if the key does not exist.
   * As in `transaction()`, `change` may run several times. Resolves with the new value. The key keeps its expiry.
   */
  update<Old = Value, New = Old>(
    key: Key,
    change: (value: Old | undefined) => Storable<New> | Promise<Storable<New>>,
    options?: StoreFunctionOptions & InitialExpiry,
  ): Promise<CallResult<New, Mode>>;
  /** Returns a typed view of the keys that start with `name`. The type is not checked at run time. */
  collection<T = Value>(name: CollectionName): Collection<T, Storable<T>, Mode>;
  /**
   * Returns a typed view of the keys that start with `name`. The schema validates every value that is written or read.
   */
  collection<T, Input>(name: CollectionName, schema: Schema<Input, T>): Collection<T, Input, Mode>;
  /** Sets one key, in its own transaction. */
  put<T>(key: Key, value: Storable<T>, options?: StorePutOptions): Promise<WriteResult<Mode>>;
  /** Deletes one key, in its own transaction. Deleting a key that does not exist also commits. */
  del(key: Key, options?: StoreDelOptions): Promise<WriteResult<Mode>>;
  /**
   * Deletes all keys with a prefix or in a range, and resolves with their number. This is not atomic,
   * because it deletes the keys in batches. Use `t.clear()` to delete all or none.
   */
  clear(query: ClearQuery, options?: StoreClearOptions): Promise<CallResult<number, Mode>>;
  /**
   * Commits a list of operations atomically. Each key may appear in only one operation. Bad input rejects with
   * `invalid` or `too-large`, and nothing is written.
   */
  transact(operations: readonly Operation[], options?: StoreTransactOptions): Promise<WriteResult<Mode>>;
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
   * Returns a Fetch-style handler that serves the dashboard, its HTTP API and `/metrics` below `base`. It serves only the
   * requests that `authorize` lets in, and refuses cross-site requests.
   */
  dashboard(options: DashboardOptions): DashboardHandler;
  /** Like `close()`, but hands back the jobs that are still running at the deadline. */
  close(options: CloseOptions): Promise<void>;
  /** Waits for running jobs, then stops all background work. Pools that you passed in stay open. */
  close(): Promise<void>;
}

/** A `Store` with `aborts: "return"`. Each write resolves with a result whose `outcome` you must check. */
export type ReturningStore<Joined = NoStores> = Store<Joined, "return">;

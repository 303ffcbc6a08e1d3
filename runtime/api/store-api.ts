/** What every place for keys can do: a cluster, etcd, or a database. */

import type {
  Check,
  DelOptions,
  Key,
  Operation,
  OutcomeAnswer,
  PutOptions,
  Result,
  Storable,
  TransactOptions,
  Value,
} from "./api.js";
import type { Collection, CollectionName, Schema } from "./collection-api.js";
import type { Doubts } from "./doubt-api.js";
import type { FileCheck, FileOperation } from "./files-api.js";
import type { FunctionOptions, FunctionResult, Transaction } from "./function-api.js";
import type { Working } from "./jobs-api.js";
import type { NoStores } from "./participant-api.js";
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
} from "./reading-api.js";
import type { Committed, ThrowingCollection } from "./throwing-api.js";
import type { Watching } from "./watching-api.js";

/** The address of an etcd cluster. Given as any other text, `connect` is taken to give a `Cluster`: annotate it as `Store`. */
export type EtcdUrl = `etcd://${string}` | `etcds://${string}`;

export type KeyOperation = Exclude<Operation, FileOperation>;
export type KeyCheck = Exclude<Check, FileCheck>;
export type StoreReadOptions = Pick<ReadOptions, "deadlineMs" | "signal">;
export type StoreTransactOptions = Pick<TransactOptions, "id" | "deadlineMs" | "signal"> & {
  checks?: readonly KeyCheck[];
};
export type StorePutOptions = StoreTransactOptions & Pick<PutOptions, "ttlMs">;
export type StoreDelOptions = StoreTransactOptions & Pick<DelOptions, "existed">;
export type StoreFunctionOptions = Pick<FunctionOptions, "id" | "keepMs" | "maxAttempts" | "deadlineMs" | "signal">;
export type StoreClearOptions = Omit<StoreFunctionOptions, "id" | "keepMs">;

/** A transaction of a store while its function runs. */
export type StoreTransaction<Joined = NoStores> = Omit<Transaction<Joined>, "files" | "folder">;
export type StoreFunction<T, Joined = NoStores> = (t: StoreTransaction<Joined>) => Promise<T> | T;
/** The `transaction` of a store, and that of one with `aborts: "throw"`. */
type Run<Joined> = <T>(work: StoreFunction<T, Joined>, options?: StoreFunctionOptions) => Promise<FunctionResult<T>>;
type ThrowingRun<Joined> = <T>(work: StoreFunction<T, Joined>, options?: StoreFunctionOptions) => Promise<T>;

/**
 * Keys and transactions, wherever they are: `join(stores)` and `connect("etcd://...")` give a `Store`, and every `Cluster` is one. The calls promise
 * what those of `Cluster` promise.
 */
export interface Store<Joined = NoStores>
  extends AsyncDisposable,
    Watching,
    Working<Run<Joined>, FunctionResult<string>, FunctionResult<Date>, FunctionResult<boolean>> {
  readonly doubt: Doubts;
  get<T = Value>(key: Key, options?: StoreReadOptions): Promise<ReadResult<T>>;
  read(keys: readonly Key[], options?: StoreReadOptions): Promise<ReadResult[]>;
  scan(query?: ScanQuery, options?: StoreReadOptions): Promise<ScanPage>;
  scanAll<T = Value>(
    query?: ScanQuery,
    options?: StoreReadOptions & Pick<ScanAllOptions, "oneMoment">,
  ): AsyncIterable<Entry<T>>;
  snapshot(query: SnapshotQuery, options?: StoreReadOptions): Promise<Snapshot>;
  keys(query: ScanQuery, options?: StoreReadOptions): Promise<KeyPage>;
  keys(prefix?: Key, limit?: number): Promise<Key[]>;
  transaction<T>(work: StoreFunction<T, Joined>, options?: StoreFunctionOptions): Promise<FunctionResult<T>>;
  update<Old = Value, New = Old>(
    key: Key,
    change: (value: Old | undefined) => Storable<New> | Promise<Storable<New>>,
    options?: StoreFunctionOptions,
  ): Promise<FunctionResult<New>>;
  collection<T = Value>(name: CollectionName): Collection<T, Storable<T>>;
  collection<T, Input>(name: CollectionName, schema: Schema<Input, T>): Collection<T, Input>;
  put<T>(key: Key, value: Storable<T>, options?: StorePutOptions): Promise<Result>;
  del(key: Key, options?: StoreDelOptions): Promise<Result>;
  clear(query: ClearQuery, options?: StoreClearOptions): Promise<FunctionResult<number>>;
  transact(operations: readonly KeyOperation[], options?: StoreTransactOptions): Promise<Result>;
  outcome(txn: string): Promise<OutcomeAnswer>;
  close(): Promise<void>;
}

/** A store that was connected to with `aborts: "throw"`: what did not commit rejects, as with a `ThrowingCluster`. */
export interface ThrowingStore<Joined = NoStores>
  extends Omit<
      Store,
      | "transaction"
      | "update"
      | "collection"
      | "put"
      | "del"
      | "clear"
      | "transact"
      | "send"
      | "work"
      | "schedule"
      | "unschedule"
    >,
    Working<ThrowingRun<Joined>, string, Date, boolean> {
  transaction<T>(work: StoreFunction<T, Joined>, options?: StoreFunctionOptions): Promise<T>;
  update<Old = Value, New = Old>(
    key: Key,
    change: (value: Old | undefined) => Storable<New> | Promise<Storable<New>>,
    options?: StoreFunctionOptions,
  ): Promise<New>;
  collection<T = Value>(name: CollectionName): ThrowingCollection<T, Storable<T>>;
  collection<T, Input>(name: CollectionName, schema: Schema<Input, T>): ThrowingCollection<T, Input>;
  put<T>(key: Key, value: Storable<T>, options?: StorePutOptions): Promise<Committed>;
  del(key: Key, options?: StoreDelOptions): Promise<Committed>;
  clear(query: ClearQuery, options?: StoreClearOptions): Promise<number>;
  transact(operations: readonly KeyOperation[], options?: StoreTransactOptions): Promise<Committed>;
}

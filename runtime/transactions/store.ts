/** Implements `Store` on any engine: reads, writes, transaction functions, collections, watches and jobs. */

import type { Cluster } from "../api/cluster/cluster.js";
import type { Collection, CollectionName, Schema } from "../api/collections.js";
import type { Files, FileTraffic } from "../api/files.js";
import type { Folders } from "../api/folders.js";
import type { Doubts } from "../api/in-doubt.js";
import type { JobHandler, JobWorker, ScheduleOptions, SendOptions, WorkOptions } from "../api/jobs.js";
import type {
  DelOptions,
  Key,
  Operation,
  OutcomeAnswer,
  PutOptions,
  Result,
  Storable,
  TransactOptions,
  Value,
} from "../api/operations.js";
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
} from "../api/reads.js";
import type { Store } from "../api/store.js";
import type {
  ClearOptions,
  FunctionOptions,
  FunctionResult,
  Transaction,
  TransactionFunction,
} from "../api/transactions.js";
import type { ChangesPage, ChangesQuery, Watch, WatchOptions } from "../api/watches.js";
import { readUnlessAborted } from "../async/abort-signals.js";
import { newId } from "../encoding/ids.js";
import type { Capabilities, Engine } from "../engines/engine.js";
import { fileTrafficOf, missingCapability } from "../engines/engine.js";
import { Bursts } from "../jobs/sending.js";
import { checkSchedule } from "../jobs/validation.js";
import { Jobs } from "../jobs/workers.js";
import { compact } from "../support/defined-properties.js";
import { checkKey } from "../validation/keys.js";
import { checkScan } from "../validation/reads.js";
import { asArgument, OPTION_FIELDS, requireFields } from "../validation/transactions.js";
import { checkWatcher } from "../validation/watches.js";
import { clear } from "./clear.js";
import { ClusterCollection } from "./collections.js";
import { WriteOrder } from "./contention/write-order.js";
import { ClusterFiles } from "./files/files.js";
import { Answers } from "./idempotent-functions.js";
import { requireOutside } from "./nesting.js";
import { runFunction } from "./retry-loop.js";
import { entriesOf, isQuery, keysOf, pageOf, scanOfOneMoment } from "./scans.js";
import { Watcher } from "./watch.js";

/** `transact` checks the options too, but cannot suggest the one that only `put` or `del` has. */
const PUT_FIELDS = [...OPTION_FIELDS, "ttlMs"];
const DEL_FIELDS = [...OPTION_FIELDS, "existed"];

/** The read methods. `Cluster` documents their guarantees. */
export abstract class ReadMethods {
  abstract snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot>;

  /** Reads one key. `value` is undefined if the key does not exist. */
  async get<T = Value>(key: Key, options?: ReadOptions): Promise<ReadResult<T>> {
    checkKey(key);
    const { entries } = await this.snapshot({ keys: [key] }, options);
    return entries[0] as ReadResult<T>;
  }

  /** Reads up to 1,000 keys from one consistent snapshot. */
  async read(keys: readonly Key[], options?: ReadOptions): Promise<ReadResult[]> {
    return (await this.snapshot({ keys }, options)).entries;
  }

  /** Reads one page of a range from a consistent snapshot. */
  async scan(query: ScanQuery = {}, options?: ReadOptions): Promise<ScanPage> {
    checkScan(query);
    return pageOf(query, async (part) => (await this.snapshot({ scans: [part] }, options)).pages[0] as ScanPage);
  }

  /** Iterates over all entries of a range, page by page. */
  scanAll<T = Value>(query?: ScanQuery, { oneMoment, ...options }: ScanAllOptions = {}): AsyncIterable<Entry<T>> {
    const scan = oneMoment
      ? scanOfOneMoment((asked) => this.snapshot(asked, options))
      : (page?: ScanQuery) => this.scan(page, options);
    return entriesOf(query, scan) as AsyncIterable<Entry<T>>;
  }

  /** Reads one page of the keys in a range, without their values. */
  keys(query: ScanQuery, options?: ReadOptions): Promise<KeyPage>;
  /** Returns the first keys that start with `prefix`, in order. `limit` is 1 to 10,000. Default: 100. */
  keys(prefix?: Key, limit?: number): Promise<Key[]>;
  async keys(asked?: Key | ScanQuery, how?: number | ReadOptions): Promise<Key[] | KeyPage> {
    if (!isQuery(asked)) return this.listKeys(asked, how as number | undefined);
    return keysOf(asked, async (part) => {
      return (await this.snapshot({ scans: [part] }, how as ReadOptions | undefined)).pages[0] as ScanPage;
    });
  }

  /** The first keys with a prefix. */
  async listKeys(prefix: Key = "", limit?: number): Promise<Key[]> {
    return (await this.keys({ prefix, limit })).keys;
  }
}

export type StoreOptions = {
  /** Whether writes without checks to one key commit in the order of their calls. Applications get this, and servers do not. */
  ordersWrites?: boolean;
};

export class EngineStore extends ReadMethods implements Store {
  readonly #engine: Engine;
  readonly #writeOrder: WriteOrder | undefined;
  readonly #answers = new Answers();
  readonly #bursts = new Bursts(this);
  readonly #jobs = new Jobs(this);
  readonly doubt: Doubts;
  readonly files: Files = new ClusterFiles(this);
  readonly traffic: FileTraffic;
  readonly folders: Folders;
  readonly count: Capabilities["count"];
  readonly maxLockedKeys: number | undefined;

  constructor(engine: Engine, { ordersWrites = false }: StoreOptions = {}) {
    super();
    const { count, maxLockedKeys } = engine.capabilities;
    this.#engine = engine;
    this.#writeOrder = ordersWrites ? new WriteOrder(engine) : undefined;
    this.doubt = engine.doubt;
    this.traffic = fileTrafficOf(engine);
    this.folders = missingCapability("attached folders", engine);
    this.count = count && ((prefix, options) => readUnlessAborted(options, (how) => count(prefix, how)));
    this.maxLockedKeys = maxLockedKeys;
  }

  snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot> {
    return readUnlessAborted(options, (how) => this.#engine.snapshot(query, how));
  }

  override listKeys(prefix?: Key, limit?: number): Promise<Key[]> {
    return this.#engine.capabilities.listKeys?.(prefix, limit) ?? super.listKeys(prefix, limit);
  }

  transact(operations: readonly Operation[], options?: TransactOptions): Promise<Result> {
    if (this.#writeOrder) return this.#writeOrder.transact(operations, options);
    return this.#engine.transact(operations, options);
  }

  changes(query?: ChangesQuery): Promise<ChangesPage> {
    return readUnlessAborted(query, (rest) => this.#engine.changes(rest));
  }

  outcome(txn: string): Promise<OutcomeAnswer> {
    return this.#engine.outcome(txn);
  }

  close(): Promise<void> {
    return this.#jobs.close(() => this.#engine.close());
  }

  /** `await using cluster = await open(...)` closes it, however its block is left. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  put<T>(key: Key, value: Storable<T>, { ttlMs, ...options }: PutOptions = {}): Promise<Result> {
    return this.#write({ op: "put", key, value: value as Value, ...compact({ ttlMs }) }, options);
  }

  del(key: Key, { existed, ...options }: DelOptions = {}): Promise<Result> {
    return existed ? this.#delSeen(key, options) : this.#write({ op: "del", key }, options);
  }

  async #delSeen(key: Key, { checks = [], retry, ...options }: TransactOptions): Promise<Result> {
    const work = (t: Transaction) => {
      for (const check of checks) t.check(check);
      return t.del(key, { existed: true });
    };
    const ended = await this.transaction(work, { ...options, ...(retry === false && { maxAttempts: 1 }) });
    const { attempts: _, txn = newId(), ...result } = ended;
    if (result.outcome !== "committed") return { ...result, txn };
    const { value: existed, ...committed } = result;
    return { ...committed, txn, existed };
  }

  clear(query: ClearQuery, options?: ClearOptions): Promise<FunctionResult<number>> {
    return clear((work, how) => this.transaction(work, how), query, options);
  }

  async #write(operation: Operation, options: TransactOptions): Promise<Result> {
    try {
      requireFields(options, operation.op === "put" ? PUT_FIELDS : DEL_FIELDS, "the options");
      return await this.transact([operation], options);
    } catch (error) {
      throw asArgument(error);
    }
  }

  watch(options?: WatchOptions): Watch {
    const { asked, onInterruption } = checkWatcher(options);
    return new Watcher(asked, (query) => this.changes(query), onInterruption);
  }

  update<Old = Value, New = Old>(
    key: Key,
    change: (value: Old | undefined) => Storable<New> | Promise<Storable<New>>,
    options?: FunctionOptions,
  ): Promise<FunctionResult<New>> {
    const work: TransactionFunction<New> = async (t) => {
      const { value } = await t.get<Old>(key);
      const changed = await change(value);
      t.put<New>(key, changed);
      return changed as New;
    };
    return this.#answers.run((once, how) => runFunction(this.#engine, once, how, key), work, options);
  }

  async send<T>(queue: string, data: Storable<T>, options?: SendOptions): Promise<FunctionResult<string>> {
    requireOutside();
    return this.#bursts.send(queue, data, options);
  }

  async schedule<T>(queue: string, pattern: string, options?: ScheduleOptions<Storable<T>>) {
    const checked = checkSchedule(queue, pattern, options);
    // The library is loaded when it is needed.
    const { schedule } = await import("../jobs/schedule.js");
    return this.transaction((t) => schedule(t, checked));
  }

  async unschedule(queue: string): Promise<FunctionResult<boolean>> {
    const { unschedule } = await import("../jobs/schedule.js");
    return this.transaction((t) => unschedule(t, queue));
  }

  work<T = Value>(queue: string, handler: JobHandler<T, Cluster["transaction"]>, options?: WorkOptions): JobWorker {
    return this.#jobs.work(queue, handler as JobHandler<unknown, Store["transaction"]>, options);
  }

  collection<T, Input = T>(name: CollectionName, schema?: Schema<Input, T>): Collection<T, Input> {
    return new ClusterCollection(this, name, schema);
  }

  transaction<T>(work: TransactionFunction<T>, options?: FunctionOptions): Promise<FunctionResult<T>> {
    return this.#answers.run((once, how) => runFunction(this.#engine, once, how), work, options);
  }
}

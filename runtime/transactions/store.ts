/** Implements `Store` on any engine: reads, writes, transaction functions, collections, watches and jobs. */

import { fingerprint } from "../../actors/data/hash.js";
import { releasingJobs } from "../addons/jobs/commits/removed-databases.js";
import { Jobs } from "../addons/jobs/jobs.js";
import type { AttemptMeter } from "../addons/jobs/observability/attempt-meter.js";
import { checkClose } from "../addons/jobs/validation.js";
import type { ReturningCluster } from "../api/cluster/cluster.js";
import type { Collection, CollectionName, Schema } from "../api/collections.js";
import { AyesError } from "../api/errors.js";
import type { Files, FileTraffic } from "../api/files.js";
import type { Folders } from "../api/folders.js";
import type { Doubts } from "../api/in-doubt.js";
import type {
  CloseOptions,
  JobHandler,
  JobWorker,
  ScheduleOptions,
  SendOptions,
  UnscheduleOptions,
  WorkOptions,
} from "../api/jobs.js";
import { LIMITS } from "../api/limits.js";
import type { Log } from "../api/log.js";
import type {
  DelOptions,
  InitialExpiry,
  Key,
  Operation,
  OutcomeAnswer,
  PutOptions,
  Result,
  Storable,
  TransactOptions,
  Value,
} from "../api/operations.js";
import type { Sendable } from "../api/payloads.js";
import type { ClearQuery, KeyPage, ReadOptions, ScanQuery, Snapshot, SnapshotQuery } from "../api/reads.js";
import type { DashboardHandler, DashboardOptions, ReturningStore } from "../api/store.js";
import type {
  ClearOptions,
  FunctionOptions,
  FunctionResult,
  Transaction,
  TransactionFunction,
} from "../api/transactions.js";
import type { UploadStorage, Uploads, UploadsOptions } from "../api/uploads.js";
import type { ChangesPage, ChangesQuery, Watch, WatchOptions } from "../api/watches.js";
import { readUnlessAborted } from "../async/abort-signals.js";
import { newId } from "../encoding/ids.js";
import { shownKey } from "../encoding/user-keys.js";
import { BatchingEngine } from "../engines/batches/batching-engine.js";
import type { Capabilities, ClusterEngine, Engine } from "../engines/engine.js";
import { missingCapability } from "../engines/engine.js";
import { type FunctionCall, headerKeyIn } from "../engines/idempotency.js";
import { compact } from "../support/defined-properties.js";
import { checkKey } from "../validation/keys.js";
import { requireRecord } from "../validation/options.js";
import { asArgument, OPTION_FIELDS, requireFields } from "../validation/transactions.js";
import { checkWatcher } from "../validation/watches.js";
import { type Clearing, clear } from "./clear.js";
import { ClusterCollection, type CollectionWrites } from "./collections.js";
import { KeyedWrites } from "./contention/keyed-writes.js";
import { WriteOrder } from "./contention/write-order.js";
import { ClusterFiles } from "./files/files.js";
import { Answers } from "./idempotent-functions.js";
import { EngineMetrics } from "./metrics.js";
import { enclosingAttempt } from "./outer-calls.js";
import { JobQueue, type StoreQueue } from "./queue.js";
import { ReadMethods } from "./read-methods.js";
import { DEFAULT_FUNCTION_MS, runFunction, type Shared } from "./retry-loop.js";
import { send } from "./sends.js";
import { StoreUploads } from "./uploads.js";
import { Watcher } from "./watch.js";
import { putUpdated } from "./write-set.js";

/** `transact` checks the options too, but cannot suggest the one that only `put` or `del` has. */
const PUT_FIELDS = [...OPTION_FIELDS, "ttlMs", "expiresAt"];
const DEL_FIELDS = [...OPTION_FIELDS, "existed"];

export type StoreOptions = {
  /** Whether writes without checks to one key commit in the order of their calls, and concurrent writes to other keys in batches. */
  ordersWrites?: boolean;
  log?: Log | undefined;
  /** The meter of another store, if this store is only a view of it. */
  meter?: AttemptMeter | undefined;
  /** Implements `dashboard()`. The server is a higher layer, so the package's entry passes it in. */
  dashboard?: (store: EngineStore, engine: Engine, options: DashboardOptions) => DashboardHandler;
};

export class EngineStore extends ReadMethods implements ReturningStore {
  readonly #engine: Engine;
  readonly #batching: BatchingEngine;
  readonly #writeOrder: WriteOrder;
  readonly #keyed: KeyedWrites;
  readonly #dashboard: StoreOptions["dashboard"];
  readonly #answers = new Answers();
  /** A cluster counts its transactions itself. */
  readonly #metrics: EngineMetrics | undefined;
  readonly #parts: Pick<Shared, "engine" | "jobs" | "tally">;
  readonly #clearing: Clearing = {
    run: (work, how) => this.transaction(work, how),
    awaitEarlier: (range, how) =>
      this.#writeOrder.awaitEarlier(range, {
        deadlineMs: how?.deadlineMs ?? DEFAULT_FUNCTION_MS,
        ...compact({ signal: how?.signal }),
      }),
  };
  #isClosed = false;
  readonly jobs: Jobs;
  readonly doubt: Doubts;
  readonly files: Files<"return">;
  readonly traffic: FileTraffic;
  readonly folders: Folders<"return">;
  readonly count: Capabilities["count"];
  readonly expiresByClientClocks: boolean | undefined;
  readonly sortsReverseScans: boolean | undefined;
  readonly isCluster: boolean;

  constructor(engine: Engine, { ordersWrites = false, log, meter, dashboard }: StoreOptions = {}) {
    super();
    const { count, participants } = engine.capabilities;
    this.#engine = engine;
    this.#dashboard = dashboard;
    this.#batching = new BatchingEngine(engine, ordersWrites);
    this.#keyed = new KeyedWrites(this.#batching);
    // A view passes an idempotency key on to its store, because the token of the view may have no access to the record.
    this.#writeOrder = new WriteOrder(this.#batching, ordersWrites, meter ? undefined : this.#keyed);
    this.traffic = engine.capabilities.files;
    this.files = new ClusterFiles(this, this.#writeOrder);
    this.folders = missingCapability("attached folders", engine);
    this.count =
      count &&
      ((prefix, options) =>
        enclosingAttempt(this, options)
          ? this.#countPages(prefix, options)
          : readUnlessAborted(options, (how) => count(prefix, how)));
    this.expiresByClientClocks = engine.capabilities.expiresByClientClocks;
    this.sortsReverseScans = engine.capabilities.sortsReverseScans;
    this.isCluster = "admin" in engine;
    this.jobs = new Jobs(this, engine.capabilities, log, meter);
    this.doubt = releasingJobs(engine.doubt, this.jobs.sagas.commits);
    if (participants) this.jobs.sagas.commits.recoverWith(participants);
    this.#metrics = this.isCluster ? undefined : new EngineMetrics(engine, this.jobs);
    this.#parts = { engine: this.#batching, jobs: this.jobs, tally: this.#metrics?.tally };
  }

  async metrics(): Promise<string> {
    if (this.#isClosed) throw new AyesError("closed");
    const text = await (this.#metrics?.text() ?? (this.#engine as ClusterEngine).admin.metrics());
    return this.jobs.meter.addTo(text);
  }

  snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot> {
    const read = (): Promise<Snapshot> => readUnlessAborted(options, (how) => this.#engine.snapshot(query, how));
    return enclosingAttempt(this, options)?.readOuter(query, read) ?? read();
  }

  override listKeys(prefix: Key | undefined, limit: number): Promise<Key[]> {
    const { listKeys } = this.#engine.capabilities;
    return listKeys && !enclosingAttempt(this) ? listKeys(prefix, limit) : super.listKeys(prefix, limit);
  }

  /** A count has no version that a commit could check, so a transaction function counts the keys of pages. */
  async #countPages(prefix: Key | undefined, options?: ReadOptions): Promise<number> {
    let count = 0;
    for (let query: ScanQuery | undefined = { prefix, limit: LIMITS.pageEntries }; query;) {
      const { keys, next }: KeyPage = await this.keys(query, options);
      count += keys.length;
      query = next;
    }
    return count;
  }

  transact(operations: readonly Operation[], options?: TransactOptions): Promise<Result> {
    return this.#counted(this.#writeOrder.transact(operations, options));
  }

  #counted(running: Promise<Result>): Promise<Result> {
    const tally = this.#metrics?.tally;
    if (!tally) return running;
    const startedAt = performance.now();
    return running.then((result) => {
      tally.add(result, performance.now() - startedAt);
      return result;
    });
  }

  changes(query?: ChangesQuery): Promise<ChangesPage> {
    return readUnlessAborted(query, (rest) => this.#engine.changes(rest));
  }

  outcome(txn: string): Promise<OutcomeAnswer> {
    return this.#keyed.outcome(txn);
  }

  dashboard(options: DashboardOptions): DashboardHandler {
    if (this.#dashboard) return this.#dashboard(this, this.#engine, options);
    throw new AyesError("invalid", "dashboard() works only on the result of join(), open() or connect()");
  }

  async close(options?: CloseOptions): Promise<void> {
    const deadlineMs = checkClose(options);
    return this.jobs.close(deadlineMs, () => {
      this.#isClosed = true;
      this.#writeOrder.close();
      return this.#batching.close(deadlineMs);
    });
  }

  /** `await using cluster = await open(...)` closes it, however its block is left. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async put<T>(key: Key, value: Storable<T>, given: PutOptions = {}): Promise<Result> {
    requireRecord("put", given);
    const { ttlMs, expiresAt, ...options } = given ?? {};
    return this.#write({ op: "put", key, value: value as Value, ...compact({ ttlMs, expiresAt }) }, options);
  }

  async del(key: Key, given: DelOptions = {}): Promise<Result> {
    requireRecord("del", given);
    const { existed, ...options } = given ?? {};
    return existed ? this.#delInOrder(key, options) : this.#write({ op: "del", key }, options);
  }

  async #delInOrder(key: Key, options: TransactOptions): Promise<Result> {
    const checked = checkKey(key);
    const { deadlineMs = DEFAULT_FUNCTION_MS } = options;
    const how = { ...options, deadlineMs };
    return this.#writeOrder.run(checked, how, (rest) => this.#delSeen(checked, rest));
  }

  async #delSeen(key: string, { checks = [], retry, ...options }: TransactOptions): Promise<Result> {
    const work = (t: Transaction) => {
      for (const check of checks) t.check(check);
      return t.del(shownKey(key), { existed: true });
    };
    // The checks are left out, because a retry may build them from a new read. The first result is true of this key all the same.
    const call = (): FunctionCall => ({ deletion: fingerprint([{ op: "del", key }], []) });
    const how = { ...options, ...(retry === false && { maxAttempts: 1 }) };
    const ended = await this.#once(work, how, call);
    const { attempts: _, txn = newId(), ...result } = ended;
    if (result.outcome !== "committed") return { ...result, txn };
    const { value: existed, ...committed } = result;
    return { ...committed, txn, existed };
  }

  clear(query: ClearQuery, options?: ClearOptions): Promise<FunctionResult<number>> {
    return clear(this.#clearing, query, options);
  }

  #write(operation: Operation, options: TransactOptions): Promise<Result> {
    requireFields(options, operation.op === "put" ? PUT_FIELDS : DEL_FIELDS, "the options");
    return this.transact([operation], options).catch(throwAsArgument);
  }

  watch<T = Value>(options?: WatchOptions): Watch<T> {
    const { asked, onInterruption } = checkWatcher(options);
    return new Watcher(asked, (query) => this.changes(query), onInterruption) as Watch<T>;
  }

  update<Old = Value, New = Old>(
    key: Key,
    change: (value: Old | undefined) => Storable<New> | Promise<Storable<New>>,
    given?: FunctionOptions & InitialExpiry,
  ): Promise<FunctionResult<New>> {
    const work = async (t: Transaction, ttlMs: number | undefined): Promise<New> => {
      const changed = await change((await t.get<Old>(key)).value);
      putUpdated(t, key, changed, ttlMs);
      return changed as New;
    };
    return this.#update(key, work, given);
  }

  readonly #update: CollectionWrites["update"] = (key, work, given) => {
    const { ttlMs, ...rest } = given ?? {};
    const options = ttlMs === undefined ? given : rest;
    const call = (): FunctionCall => ({ call: fingerprint([{ op: "put", key: checkKey(key), value: "" }], []) });
    return this.#answers.run(
      (once, how) => runFunction(this.#parts, once, how, key),
      (t) => work(t, ttlMs),
      options,
      call,
    );
  };

  queue<T, Input = T, Returned = unknown>(
    name: string,
    schema?: Schema<Input, T>,
  ): StoreQueue<T, Input, ReturningCluster["transaction"], Returned> {
    const queue = new JobQueue<T, Input, ReturningCluster["transaction"], Returned>(this.jobs, name, schema);
    this.jobs.store.prepare?.();
    return queue;
  }

  uploads(name: string, storage: UploadStorage, options?: UploadsOptions): Uploads {
    return new StoreUploads(this.#engine, this.jobs, name, storage, options);
  }

  send<T>(queue: string, data: Sendable<T>, options?: SendOptions): Promise<FunctionResult<string>> {
    return send(this.jobs, queue, data, options);
  }

  async schedule<T>(
    queue: string,
    pattern: string,
    options?: ScheduleOptions<Sendable<T>>,
  ): Promise<FunctionResult<Date>> {
    return new JobQueue(this.jobs, queue).schedule(pattern, options);
  }

  async unschedule(queue: string, options?: UnscheduleOptions): Promise<FunctionResult<boolean>> {
    return new JobQueue(this.jobs, queue).unschedule(options);
  }

  work<T = Value>(
    queue: string,
    handler: JobHandler<T, ReturningCluster["transaction"]>,
    options?: WorkOptions,
  ): JobWorker {
    return new JobQueue(this.jobs, queue).work(handler, options);
  }

  collection<T, Input = T>(name: CollectionName, schema?: Schema<Input, T>): Collection<T, Input, "return"> {
    const writes = { putLater: this.#putLater.bind(this), update: this.#update, clearing: this.#clearing };
    return new ClusterCollection(this, writes, name, schema);
  }

  async #putLater(key: Key, value: Promise<Value>, given: PutOptions = {}): Promise<Result> {
    requireRecord("put", given);
    const { ttlMs, expiresAt, ...options } = given ?? {};
    const prepare = async (): Promise<Operation> => ({
      op: "put",
      key,
      value: await value,
      ...compact({ ttlMs, expiresAt }),
    });
    try {
      requireFields(options, PUT_FIELDS, "the options");
      return await this.#counted(this.#writeOrder.transactLater(checkKey(key), prepare, options));
    } catch (error) {
      throw asArgument(error);
    }
  }

  transaction<T>(work: TransactionFunction<T>, options?: FunctionOptions): Promise<FunctionResult<T>> {
    return this.#once(work, options, () => ({ call: headerKeyIn(options)?.call ?? 0 }));
  }

  #once<T>(
    work: TransactionFunction<T>,
    options: FunctionOptions | undefined,
    call: () => FunctionCall,
  ): Promise<FunctionResult<T>> {
    const run = (guarded: TransactionFunction<T>, how?: FunctionOptions): Promise<FunctionResult<T>> =>
      this.#answers.run((once, rest) => runFunction(this.#parts, once, rest), guarded, how, call);
    const header = headerKeyIn(options);
    return header ? this.#keyed.transaction(header, work, options ?? {}, run) : run(work, options);
  }
}

function throwAsArgument(error: unknown): never {
  throw asArgument(error);
}

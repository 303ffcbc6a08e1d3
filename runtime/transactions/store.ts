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
  Expiry,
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
import { Deadline } from "../async/deadline.js";
import { outsideScope } from "../async/nesting.js";
import { newId } from "../encoding/ids.js";
import { shownKey } from "../encoding/user-keys.js";
import type { Capabilities, ClusterEngine, Engine } from "../engines/engine.js";
import { missingCapability } from "../engines/engine.js";
import type { FunctionCall, HeaderKey } from "../engines/idempotency.js";
import type { Branches } from "../participants/branches.js";
import { compact } from "../support/defined-properties.js";
import { mustBe } from "../validation/expectations.js";
import { checkKey } from "../validation/keys.js";
import { requireRecord } from "../validation/options.js";
import { asArgument, checkTransaction, OPTION_FIELDS, requireFields } from "../validation/transactions.js";
import { checkWatcher } from "../validation/watches.js";
import { type Clearing, clear } from "./clear.js";
import { ClusterCollection, type CollectionWrites } from "./collections.js";
import { ClusterFiles } from "./files/files.js";
import { Answers } from "./idempotent-functions.js";
import { EngineMetrics } from "./metrics.js";
import { NestedCollections } from "./nested-collections.js";
import { OpenCalls } from "./open-calls.js";
import { enclosingAttempt } from "./outer-calls.js";
import { JobQueue, type StoreQueue } from "./queue.js";
import { ReadMethods } from "./read-methods.js";
import { DEFAULT_FUNCTION_MS, type FunctionParts, runFunction } from "./retry-loop.js";
import { send } from "./sends.js";
import { SharedUpdates } from "./shared-updates.js";
import { StoreUploads } from "./uploads.js";
import { Watcher } from "./watch.js";
import { putUpdated } from "./write-set.js";
import type { Origin } from "./writes/write.js";
import { Writer, type WriterOptions } from "./writes/writer.js";

/** `transact` checks the options too, but cannot suggest the one that only `put` or `del` has. */
const PUT_FIELDS = [...OPTION_FIELDS, "ttlMs", "expiresAt"];
const DEL_FIELDS = [...OPTION_FIELDS, "existed"];

export type StoreOptions = Omit<WriterOptions, "tally"> & {
  log?: Log | undefined;
  /** The meter of another store, if this store is only a view of it. */
  meter?: AttemptMeter | undefined;
  /** Implements `dashboard()`. The server is a higher layer, so the package's entry passes it in. */
  dashboard?: (store: EngineStore, engine: Engine, options: DashboardOptions) => DashboardHandler;
};

/** The calls that a server or a command makes with an `Origin`. */
export type OriginWrites = Pick<ReturningStore, "put" | "del" | "transact" | "transaction"> & {
  deleteFile: ReturningStore["files"]["delete"];
};

const NO_OPTIONS = { options: {}, lifetime: {} };
/** How long `close` waits for earlier calls if it has no `deadlineMs`. */
const CLOSING_MS = 5000;

export class EngineStore extends ReadMethods implements ReturningStore {
  readonly #engine: Engine;
  readonly #dashboard: StoreOptions["dashboard"];
  readonly #answers = new Answers();
  /** A cluster counts its transactions itself. */
  readonly #metrics: EngineMetrics | undefined;
  readonly #parts: FunctionParts;
  readonly #updates: SharedUpdates;
  readonly #nested: NestedCollections = new NestedCollections(this);
  readonly #clearing: Clearing = {
    run: (work, how) => this.transaction(work, how),
    awaitEarlier: (range, how) =>
      this.writer.awaitEarlier(range, {
        deadlineMs: how?.deadlineMs ?? DEFAULT_FUNCTION_MS,
        ...compact({ signal: how?.signal }),
      }),
  };
  #isClosed = false;
  readonly writer: Writer;
  readonly openCalls: OpenCalls = new OpenCalls();
  readonly jobs: Jobs;
  readonly doubt: Doubts;
  readonly files: Files<"return">;
  readonly traffic: FileTraffic;
  readonly folders: Folders<"return">;
  readonly count: Capabilities["count"];
  readonly expiresByClientClocks: boolean | undefined;
  readonly sortsReverseScans: boolean | undefined;
  readonly isCluster: boolean;

  constructor(engine: Engine, { log, meter, dashboard, ...writing }: StoreOptions = {}) {
    super();
    const { count, participants } = engine.capabilities;
    this.#engine = engine;
    this.#dashboard = dashboard;
    this.traffic = engine.capabilities.files;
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
    const tally = this.#metrics?.tally;
    this.writer = new Writer(engine, { ...writing, tally });
    this.files = new ClusterFiles(this, this.writer);
    this.#parts = { engine, writer: this.writer, jobs: this.jobs, tally, nested: this.#nested };
    this.#updates = new SharedUpdates(this.#parts);
  }

  async metrics(): Promise<string> {
    if (this.#isClosed) throw new AyesError("closed");
    const text = await (this.#metrics?.text() ?? (this.#engine as ClusterEngine).admin.metrics());
    return this.jobs.meter.addTo(text);
  }

  snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot> {
    const read = (branches?: Branches): Promise<Snapshot> =>
      readUnlessAborted(options, (how) => this.#engine.snapshot(query, how, branches));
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
    return this.#transact(operations, options);
  }

  #transact(operations: readonly Operation[], options: TransactOptions | undefined, origin?: Origin): Promise<Result> {
    try {
      return this.writer.write(Object.assign(checkTransaction(operations, options), origin));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  writesFrom(origin: Origin): OriginWrites {
    return {
      put: (key, value, options) => this.#put(key, value, options, origin),
      del: (key, options) => this.#del(key, options, origin),
      transact: (operations, options) => this.#transact(operations, options, origin),
      transaction: (work, options) =>
        this.#once(work, options, () => ({ call: origin.header?.call ?? 0 }), origin.header),
      deleteFile: (path, options) => new ClusterFiles(this, this.writer, origin).delete(path, options),
    };
  }

  changes(query?: ChangesQuery): Promise<ChangesPage> {
    return readUnlessAborted(query, (rest) => this.#engine.changes(rest));
  }

  outcome(txn: string): Promise<OutcomeAnswer> {
    return this.writer.keyed.outcome(txn);
  }

  dashboard(options: DashboardOptions): DashboardHandler {
    if (this.#dashboard) return this.#dashboard(this, this.#engine, options);
    throw new AyesError("invalid", "dashboard() works only on the result of join(), open() or connect()");
  }

  async close(options?: CloseOptions): Promise<void> {
    const deadlineMs = checkClose(options);
    const asked = deadlineMs === undefined ? undefined : new Deadline(deadlineMs);
    let deadline: Deadline;
    const finishCalls = (): Promise<unknown> | undefined => {
      deadline = asked ?? new Deadline(CLOSING_MS);
      return this.openCalls.close(deadline.leftMs);
    };
    return this.jobs.close(deadlineMs, finishCalls, async () => {
      this.#isClosed = true;
      const sending = this.writer.close(deadline.leftMs);
      if (sending) await sending;
      this.openCalls.isClosing = false;
      await this.#engine.close();
    });
  }

  /** `await using cluster = await open(...)` closes it, however its block is left. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  put<T>(key: Key, value: Storable<T>, options?: PutOptions): Promise<Result> {
    return this.#put(key, value, options);
  }

  async #put(key: Key, value: unknown, given: PutOptions | undefined, origin?: Origin): Promise<Result> {
    try {
      const { options, lifetime } = putOptionsOf(given);
      return await this.#transact([{ op: "put", key, value: value as Value, ...lifetime }], options, origin);
    } catch (error) {
      throw asArgument(error);
    }
  }

  del(key: Key, options?: DelOptions): Promise<Result> {
    return this.#del(key, options);
  }

  async #del(key: Key, given: DelOptions | undefined, origin?: Origin): Promise<Result> {
    requireRecord("del", given);
    const { existed, ...options } = given ?? {};
    requireFields(options, DEL_FIELDS, "the options");
    if (!existed) return this.#transact([{ op: "del", key }], options, origin).catch(throwAsArgument);
    const checked = checkKey(key);
    const how = { ...options, deadlineMs: options.deadlineMs ?? DEFAULT_FUNCTION_MS };
    return this.writer.inOrder(checked, how, (deadlineMs, hasTurn) =>
      this.#delSeen(checked, { ...options, deadlineMs }, origin?.header, hasTurn),
    );
  }

  async #delSeen(
    key: string,
    { checks = [], retry, ...options }: TransactOptions,
    header: HeaderKey | undefined,
    hasTurn: boolean,
  ): Promise<Result> {
    const work = (t: Transaction) => {
      for (const check of checks) t.check(check);
      return t.del(shownKey(key), { existed: true });
    };
    // The checks are left out, because a retry may build them from a new read. The first result is true of this key all the same.
    const call = (): FunctionCall => ({ deletion: fingerprint([{ op: "del", key }], []) });
    const how = { ...options, ...(retry === false && { maxAttempts: 1 }) };
    const ended = await this.#once(work, how, call, header, { ...this.#parts, hasTurn });
    const { attempts: _, txn = newId(), ...result } = ended;
    if (result.outcome !== "committed") return { ...result, txn };
    const { value: existed, ...committed } = result;
    return { ...committed, txn, existed };
  }

  clear(query: ClearQuery, options?: ClearOptions): Promise<FunctionResult<number>> {
    return clear(this.#clearing, query, options);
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
    const runAlone = (options: typeof given): Promise<FunctionResult<New>> => this.#update(key, work, options);
    if (!this.writer.formsBatches) return runAlone(given);
    return this.#updates.run({ key, change, options: given, runAlone }) as Promise<FunctionResult<New>>;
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
    const writes = {
      putLater: this.#putLater.bind(this),
      update: this.#update,
      clearing: this.#clearing,
      nested: this.#nested,
    };
    return new ClusterCollection(this, writes, name, schema);
  }

  async #putLater(key: Key, value: Promise<Value>, given?: PutOptions): Promise<Result> {
    try {
      const { options, lifetime } = putOptionsOf(given);
      const prepare = async (): Promise<Operation> => ({ op: "put", key, value: await value, ...lifetime });
      return await this.writer.writeLater(checkKey(key), prepare, options);
    } catch (error) {
      throw asArgument(error);
    }
  }

  transaction<T>(work: TransactionFunction<T>, options?: FunctionOptions): Promise<FunctionResult<T>> {
    return this.#once(work, options, () => ({ call: 0 }));
  }

  outside<T>(work: () => T): T {
    if (typeof work !== "function") throw mustBe("the argument of outside()", "a function", work);
    return outsideScope(work);
  }

  #once<T>(
    work: TransactionFunction<T>,
    options: FunctionOptions | undefined,
    call: () => FunctionCall,
    header?: HeaderKey,
    parts: FunctionParts = this.#parts,
  ): Promise<FunctionResult<T>> {
    const run = (guarded: TransactionFunction<T>, how?: FunctionOptions): Promise<FunctionResult<T>> =>
      this.#answers.run((once, rest) => runFunction(parts, once, rest), guarded, how, call, header !== undefined);
    return header ? this.writer.keyed.transaction(header, work, options ?? {}, run) : run(work, options);
  }
}

/** The writer of a store, for servers. The public type of a store does not show it. */
export function writerOf(store: Pick<ReturningStore, "transact">): Writer {
  return (store as EngineStore).writer;
}

/** `store` must not be the view that an application gets. */
export function writesFrom(store: Pick<ReturningStore, "transact">, origin: Origin): OriginWrites {
  return (store as EngineStore).writesFrom(origin);
}

function putOptionsOf(given: PutOptions | undefined): { options: TransactOptions; lifetime: Expiry } {
  if (given === undefined) return NO_OPTIONS;
  requireRecord("put", given);
  const { ttlMs, expiresAt, ...options } = given ?? {};
  requireFields(options, PUT_FIELDS, "the options");
  return { options, lifetime: compact({ ttlMs, expiresAt }) as Expiry };
}

function throwAsArgument(error: unknown): never {
  throw asArgument(error);
}

/** Collections: ids in place of keys, and values of one type, which a schema can check. */

import type { ReturningCluster } from "../api/cluster/cluster.js";
import type {
  AnyCollection,
  Collection,
  CollectionEntry,
  CollectionEvent,
  CollectionId,
  CollectionName,
  CollectionPage,
  CollectionQuery,
  CollectionWatch,
  Schema,
  TransactionCollection,
} from "../api/collections.js";
import type { DelOptions, Expiry, InitialExpiry, Key, PutOptions, Result, Value } from "../api/operations.js";
import type { ReadOptions, ReadResult } from "../api/reads.js";
import type { ClearOptions, FunctionOptions, FunctionResult, Transaction } from "../api/transactions.js";
import type { WatchEvent, WatchOptions } from "../api/watches.js";
import { facadeOf } from "../async/handled-promises.js";
import { copyOfArgument } from "../support/copied-arguments.js";
import { compact } from "../support/defined-properties.js";
import { withCheckedCalls } from "../validation/call-forms.js";
import { checkCollectionClear } from "../validation/deletions.js";
import { requireOptions } from "../validation/options.js";
import { type Clearing, clear, clearIn } from "./clear.js";
import { type Change, encodedIfValid, Layout } from "./collection-layout.js";
import { PendingCalls } from "./pending-calls.js";
import { entriesOf, widerScan } from "./scans.js";
import { isBudgetUsedUp, withinBudget } from "./write-budget.js";
import { putUpdated } from "./write-set.js";
import { refusedForMemory } from "./writes/write.js";

/** Calls of the cluster that a collection uses. */
type Ground = Pick<ReturningCluster, "get" | "put" | "del" | "scan" | "watch">;

/** The writes that a store offers only to its collections. */
export type CollectionWrites = {
  /** Like `put`, for a value that is still being validated. The write keeps its place among the writes of its key. */
  putLater(key: Key, value: Promise<Value>, options?: PutOptions): Promise<Result>;
  /** Runs the transaction function of an update of this key. */
  update<T>(
    key: Key,
    work: (t: Transaction, ttlMs: number | undefined) => Promise<T>,
    options?: FunctionOptions & InitialExpiry,
  ): Promise<FunctionResult<T>>;
  clearing: Clearing;
};

/** A collection of a cluster, whose calls answer or throw as those of the cluster do. */
export class ClusterCollection<T, Input = T> implements Collection<T, Input, "return"> {
  readonly #ground: Ground;
  readonly #writes: CollectionWrites;
  readonly layout: Layout<T, Input>;

  constructor(ground: Ground, writes: CollectionWrites, name: CollectionName, schema?: Schema<Input, T>) {
    this.#ground = ground;
    this.#writes = writes;
    this.layout = new Layout(name, schema);
  }

  key(id: CollectionId): Key {
    return this.layout.key(id);
  }

  async get(id: CollectionId, options?: ReadOptions): Promise<ReadResult<T>> {
    return this.layout.read(await this.#ground.get(this.key(id), options));
  }

  async put(id: CollectionId, value: Input, options?: PutOptions) {
    const key = this.key(id);
    if (isBudgetUsedUp()) return refusedForMemory(options);
    const fitting = this.layout.fitSoon(value, key);
    if (!(fitting instanceof Promise)) return this.#ground.put(key, fitting.value as Value, options);
    // The value is copied before its validation, and again after it.
    const size = 2 * (encodedIfValid(value)?.length ?? 0);
    const put = (): Promise<Result> => this.#writes.putLater(key, fitting as Promise<Value>, options);
    return withinBudget(size, put) ?? refusedForMemory(options);
  }

  async update(id: CollectionId, change: Change<T, Input>, options?: FunctionOptions & InitialExpiry) {
    return this.#writes.update(
      this.key(id),
      (t, ttlMs) => new DraftCollection(t, this.layout).update(id, change, compact({ ttlMs })),
      options,
    );
  }

  async del(id: CollectionId, options?: DelOptions) {
    return this.#ground.del(this.key(id), options);
  }

  async clear(query: CollectionQuery = {}, options?: ClearOptions) {
    const { layout } = this;
    return clear(this.#writes.clearing, layout.range(checkCollectionClear(query)), options, layout.has);
  }

  async scan(query: CollectionQuery = {}, options?: ReadOptions): Promise<CollectionPage<T>> {
    return this.layout.page(query, (range) => this.#ground.scan(range, options), widerScan);
  }

  scanAll(query?: CollectionQuery, options?: ReadOptions): AsyncIterable<CollectionEntry<T>> {
    return entriesOf(query, (rest) => this.scan(rest, options));
  }

  watch(options?: Omit<WatchOptions, "prefix">): CollectionWatch<T> {
    requireOptions("collection.watch", options, { since: "checked", replica: "checked", onInterruption: "checked" });
    const watch = this.#ground.watch({ ...options, prefix: this.layout.prefix });
    const shown = async (step: Promise<IteratorResult<WatchEvent>>): Promise<IteratorResult<CollectionEvent<T>>> => {
      const { done, value } = await step;
      return done ? { done, value } : { done: false, value: await this.layout.event(value) };
    };
    const events: CollectionWatch<T> = {
      started: watch.started,
      next: () => shown(watch.next()),
      return: () => shown(watch.return()),
      [Symbol.asyncIterator]: () => events,
    };
    return events;
  }
}

type Writing = Pick<Transaction, "get" | "put" | "del" | "scan" | "keys">;

/** A collection in a transaction function. */
export class DraftCollection<T, Input = T> implements TransactionCollection<T, Input> {
  readonly #t: Writing;
  readonly #layout: Layout<T, Input>;
  readonly #calls: PendingCalls;

  constructor(t: Writing, layout: Layout<T, Input>, calls = new PendingCalls()) {
    this.#t = t;
    this.#layout = layout;
    this.#calls = calls;
  }

  /** Takes the name and schema from a collection that the program has, or as they are given. */
  static of<T, Input>(
    t: Transaction,
    calls: PendingCalls,
    about: CollectionName | AnyCollection<T, Input>,
    schema?: Schema<Input, T>,
  ) {
    const layout = about instanceof ClusterCollection ? about.layout : new Layout<T, Input>(about, schema);
    return withCheckedCalls("t.collection()", new DraftCollection(t, layout, calls));
  }

  key(id: CollectionId): Key {
    return this.#layout.key(id);
  }

  get(id: CollectionId): Promise<ReadResult<T>> {
    return this.#calls.track(this.#get(id));
  }

  async #get(id: CollectionId): Promise<ReadResult<T>> {
    return this.#layout.read(await this.#t.get(this.key(id)));
  }

  put(id: CollectionId, value: Input, options?: Expiry): void {
    const key = this.key(id);
    this.#t.put(key, this.#layout.fitAtOnce(value, key) as Value, options);
  }

  update(id: CollectionId, change: Change<T, Input>, options?: InitialExpiry): Promise<T> {
    requireOptions("t.collection().update", options, { ttlMs: "checked" });
    return this.#calls.write("update", this.#update(id, change, options?.ttlMs));
  }

  async #update(id: CollectionId, change: Change<T, Input>, ttlMs: number | undefined): Promise<T> {
    const key = this.key(id);
    const { changed, written } = await this.#layout.update(await this.#t.get(key), change);
    putUpdated(this.#t, key, written, ttlMs);
    return changed;
  }

  del(id: CollectionId): void {
    this.#t.del(this.key(id));
  }

  clear(query: CollectionQuery = {}, options?: unknown): Promise<number> {
    const range = this.#layout.range(checkCollectionClear(query));
    return this.#calls.write("clear", clearIn(this.#t, range, options, this.#layout.has));
  }

  scan(query: CollectionQuery = {}): Promise<CollectionPage<T>> {
    return this.#calls.track(this.#layout.page(copyOfArgument(query), (range) => this.#t.scan(range)));
  }

  scanAll(query?: CollectionQuery): AsyncIterable<CollectionEntry<T>> {
    return facadeOf(entriesOf(copyOfArgument(query), (rest) => this.scan(rest)));
  }
}

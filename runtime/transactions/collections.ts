/** Collections: ids in place of keys, and values of one type, which a schema can check. */

import { setTimeout as sleep } from "node:timers/promises";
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
import { AyesError, asAyesError, isTransient, type Why } from "../api/errors.js";
import type { DelOptions, Expiry, InitialExpiry, Key, PutOptions, Result, Value } from "../api/operations.js";
import type { ReadOptions, ReadResult } from "../api/reads.js";
import type { ClearOptions, FunctionOptions, FunctionResult, Transaction } from "../api/transactions.js";
import type { WatchEvent, WatchOptions } from "../api/watches.js";
import { facadeOf, handled } from "../async/handled-promises.js";
import { outsideScope } from "../async/nesting.js";
import { newId } from "../encoding/ids.js";
import { decodeValue, encodeValue } from "../encoding/values.js";
import { copyOfArgument } from "../support/copied-arguments.js";
import { compact } from "../support/defined-properties.js";
import { withCheckedCalls } from "../validation/call-forms.js";
import { checkCollectionClear } from "../validation/deletions.js";
import { requireOptions } from "../validation/options.js";
import { type Clearing, clear, clearIn } from "./clear.js";
import { type Change, encodedIfValid, type FindNested, Layout } from "./collection-layout.js";
import type { NestedCollections } from "./nested-collections.js";
import { PendingCalls } from "./pending-calls.js";
import { entriesOf, widerScan } from "./scans.js";
import { isBudgetUsedUp, withinBudget } from "./write-budget.js";
import { putUpdated } from "./write-set.js";
import { refusedForMemory } from "./writes/write.js";

/** The backoff of a watch that cannot read the marks of nested collections. */
const WATCH_BACKOFF_MS = 250;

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
  nested: NestedCollections;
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
    const mark = this.#writes.nested.missingMark(this.layout.prefix);
    if (!mark && !(fitting instanceof Promise)) return this.#ground.put(key, fitting.value as Value, options);
    // The value is copied before its validation, and again after it.
    const size = 2 * (encodedIfValid(value)?.length ?? 0);
    const put = (): Promise<Result> =>
      mark
        ? this.#putMarked(mark, key, fitting, options)
        : this.#writes.putLater(key, fitting as Promise<Value>, options);
    return withinBudget(size, put) ?? refusedForMemory(options);
  }

  /** The mark is a write of its own, so that a repetition of the put under its `id` has the same operations. */
  async #putMarked(mark: string, key: Key, fitting: { value: T } | Promise<T>, options?: PutOptions): Promise<Result> {
    const valid = fitting instanceof Promise ? fitting : decodeValue(encodeValue(fitting.value));
    const { id, deadlineMs } = options ?? {};
    let failure: Why | undefined;
    const marking = async (): Promise<Value> => {
      const value = await valid;
      failure = await this.#writes.nested.mark(mark, deadlineMs);
      if (failure) throw new AyesError(failure.code);
      return value as Value;
    };
    return this.#writes.putLater(key, handled(marking()), options).catch((error: unknown) => {
      if (!failure) throw error;
      // An earlier call with this id may have committed.
      return { outcome: id === undefined ? "aborted" : "unknown", txn: id ?? newId(), why: failure };
    });
  }

  #findNested(options?: ReadOptions): FindNested {
    return (keys) => this.#writes.nested.among(this.layout.prefix, keys, options);
  }

  async update(id: CollectionId, change: Change<T, Input>, options?: FunctionOptions & InitialExpiry) {
    return this.#writes.update(
      this.key(id),
      (t, ttlMs) => new DraftCollection(t, this.layout, this.#writes.nested).update(id, change, compact({ ttlMs })),
      options,
    );
  }

  async del(id: CollectionId, options?: DelOptions) {
    return this.#ground.del(this.key(id), options);
  }

  async clear(query: CollectionQuery = {}, options?: ClearOptions) {
    const { layout } = this;
    const own = (keys: Key[]): Promise<Key[]> => layout.own(keys, (key) => key, this.#findNested());
    return clear(this.#writes.clearing, layout.range(checkCollectionClear(query)), options, own);
  }

  async scan(query: CollectionQuery = {}, options?: ReadOptions): Promise<CollectionPage<T>> {
    return this.layout.page(query, this.#findNested(options), (range) => this.#ground.scan(range, options), widerScan);
  }

  scanAll(query?: CollectionQuery, options?: ReadOptions): AsyncIterable<CollectionEntry<T>> {
    return entriesOf(query, (rest) => this.scan(rest, options));
  }

  watch(options?: Omit<WatchOptions, "prefix">): CollectionWatch<T> {
    requireOptions("collection.watch", options, { since: "checked", replica: "checked", onInterruption: "checked" });
    const watch = this.#ground.watch({ ...options, prefix: this.layout.prefix });
    let isStopped = false;
    // Like the watch itself, this read outlasts an outage.
    const findNested: FindNested = async (keys) => {
      while (!isStopped) {
        try {
          return await outsideScope(() => this.#findNested()(keys));
        } catch (error) {
          if (!isTransient(asAyesError(error).why, "minutes")) throw error;
          await sleep(WATCH_BACKOFF_MS);
        }
      }
      return new Set(keys);
    };
    const shown = async (step: Promise<IteratorResult<WatchEvent>>): Promise<IteratorResult<CollectionEvent<T>>> => {
      for (let { done, value } = await step; ; { done, value } = await watch.next()) {
        if (done) return { done, value };
        const event = await this.layout.event(value, findNested);
        if (event) return { done: false, value: event };
      }
    };
    const events: CollectionWatch<T> = {
      started: watch.started,
      next: () => shown(watch.next()),
      return: () => {
        isStopped = true;
        return shown(watch.return());
      },
      [Symbol.asyncIterator]: () => events,
    };
    return events;
  }
}

type Writing = Pick<Transaction, "get" | "put" | "del" | "scan" | "keys" | "afterCommit">;

/** A collection in a transaction function. */
export class DraftCollection<T, Input = T> implements TransactionCollection<T, Input> {
  readonly #t: Writing;
  readonly #layout: Layout<T, Input>;
  readonly #nested: NestedCollections | undefined;
  readonly #calls: PendingCalls;
  readonly #findNested: FindNested = async (keys) =>
    (await this.#nested?.among(this.#layout.prefix, keys, undefined, this.#t)) ?? new Set();

  constructor(t: Writing, layout: Layout<T, Input>, nested: NestedCollections | undefined, calls = new PendingCalls()) {
    this.#nested = nested;
    this.#t = t;
    this.#layout = layout;
    this.#calls = calls;
  }

  /** Takes the name and schema from a collection that the program has, or as they are given. */
  static of<T, Input>(
    t: Transaction,
    calls: PendingCalls,
    nested: NestedCollections | undefined,
    about: CollectionName | AnyCollection<T, Input>,
    schema?: Schema<Input, T>,
  ) {
    const layout = about instanceof ClusterCollection ? about.layout : new Layout<T, Input>(about, schema);
    return withCheckedCalls("t.collection()", new DraftCollection(t, layout, nested, calls));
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
    this.#nested?.markIn(this.#t, this.#layout.prefix);
  }

  update(id: CollectionId, change: Change<T, Input>, options?: InitialExpiry): Promise<T> {
    requireOptions("t.collection().update", options, { ttlMs: "checked" });
    return this.#calls.write("update", this.#update(id, change, options?.ttlMs));
  }

  async #update(id: CollectionId, change: Change<T, Input>, ttlMs: number | undefined): Promise<T> {
    const key = this.key(id);
    const { changed, written } = await this.#layout.update(await this.#t.get(key), change);
    putUpdated(this.#t, key, written, ttlMs);
    this.#nested?.markIn(this.#t, this.#layout.prefix);
    return changed;
  }

  del(id: CollectionId): void {
    this.#t.del(this.key(id));
  }

  clear(query: CollectionQuery = {}, options?: unknown): Promise<number> {
    const range = this.#layout.range(checkCollectionClear(query));
    const own = (keys: Key[]): Promise<Key[]> => this.#layout.own(keys, (key) => key, this.#findNested);
    return this.#calls.write("clear", clearIn(this.#t, range, options, own));
  }

  scan(query: CollectionQuery = {}): Promise<CollectionPage<T>> {
    return this.#calls.track(
      this.#layout.page(copyOfArgument(query), this.#findNested, (range) => this.#t.scan(range)),
    );
  }

  scanAll(query?: CollectionQuery): AsyncIterable<CollectionEntry<T>> {
    return facadeOf(entriesOf(copyOfArgument(query), (rest) => this.scan(rest)));
  }
}

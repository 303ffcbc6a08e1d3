/** A typed view of the keys that share a prefix: orders, users, stock. */

import type { Aborts, CallResult, WriteResult } from "./aborts.js";
import type { DelOptions, Expiry, InitialExpiry, Key, PutOptions } from "./operations.js";
import type { OptionRules } from "./option-rules.js";
import type { ReadOptions, ReadResult, ScanPage } from "./reads.js";
import type { ClearOptions, FunctionOptions } from "./transactions.js";
import type { Watch, WatchEvent, WatchOptions } from "./watches.js";

/**
 * The name of a collection. `"orders"` uses the keys `orders/ID`. `["orders"]` uses the composite keys `["orders",
 * ID]`, which sort numeric ids by value. The last element of an array must be a string.
 */
export type CollectionName = string | readonly (string | number | boolean)[];
/** The id of a value in a collection. If the collection's name is a string, the ids 7 and `"7"` are the same. */
export type CollectionId = string | number;

/** A schema from Zod, Valibot, ArkType or any other library that implements Standard Schema version 1. */
export type Schema<Input = unknown, Output = Input> = {
  readonly "~standard": {
    readonly version: 1;
    readonly vendor: string;
    readonly validate: (value: unknown) => SchemaAnswer<Output> | Promise<SchemaAnswer<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
};
/** The result of a Standard Schema validation: the parsed value, or the issues. */
export type SchemaAnswer<Output> =
  { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] };
/** One validation error of a Standard Schema. */
export type SchemaIssue = {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
};

/** A value in a collection, with its id, its full key and the id of the transaction that last wrote it. */
export type CollectionEntry<T> = { id: CollectionId; key: Key; value: T; version: string };

/** Selects a range of ids in a collection. If the collection's name is a string, the bounds must be strings. */
export type CollectionQuery = {
  /** The first id (inclusive). Default: the start of the collection. */
  start?: CollectionId | undefined;
  /** The id at which to stop (exclusive). Default: the end of the collection. */
  end?: CollectionId | undefined;
  /** The maximum number of entries in a page: 1 to 10,000. Default: 100. */
  limit?: number | undefined;
  /** Returns the entries in descending order. Default: false. */
  reverse?: boolean | undefined;
  /** A cursor: continues after this id, or before it with `reverse`. The `next` query of a page sets it. */
  after?: CollectionId | undefined;
};

export const COLLECTION_QUERY_RULES: OptionRules<CollectionQuery> = {
  start: "checked",
  end: "checked",
  limit: "checked",
  reverse: "checked",
  after: "checked",
};

/** One page of a collection. */
export type CollectionPage<T> = Omit<ScanPage, "entries" | "next"> & {
  /** The entries, in the order of their keys. */
  entries: CollectionEntry<T>[];
  /** The query for the next page. Absent on the last page. */
  next?: CollectionQuery;
};

/** The changes that one transaction made to a collection. */
export type CollectionEvent<T> = Omit<WatchEvent, "changes"> & {
  /** The changed entries. `value` is undefined for a deleted entry. */
  readonly changes: readonly { readonly id: CollectionId; readonly key: Key; readonly value: T | undefined }[];
};

/** An async iterator over the committed changes of a collection. See `Watch`. */
export interface CollectionWatch<T> extends AsyncIterableIterator<CollectionEvent<T>> {
  /** Resolves with the starting position once the watch has started. No later commit is missed. */
  readonly started: Watch["started"];
  /** Stops the watch. Leaving a `for await` loop does the same. */
  return(): Promise<IteratorResult<CollectionEvent<T>>>;
}

/** Calls that a collection has both inside and outside of a transaction function. */
interface ReadingCollection<T> {
  /** Returns the full key for an id, for use in checks, constraints and `transact()`. */
  key(id: CollectionId): Key;
  /** Iterates over all entries, or those in a range, page by page. */
  scanAll(query?: CollectionQuery): AsyncIterable<CollectionEntry<T>>;
}

/**
 * A typed view of the keys that share a prefix. With a schema, every value is validated when it is written and when it
 * is read, the schema's output is what gets stored, and a mismatch rejects with `invalid`. So does a write whose output
 * the schema would change or reject at the next read. Without a schema, the type is not checked at run time.
 * `scan`, `watch` and `clear` leave out the collections whose names lie below this one, such as `users/ann/posts` in `users`.
 */
export interface Collection<T, Input = T, Mode extends Aborts = "throw"> extends ReadingCollection<T> {
  /** Reads one entry. `value` is undefined if it does not exist. */
  get(id: CollectionId, options?: ReadOptions): Promise<ReadResult<T>>;
  /** Sets one entry, in its own transaction. */
  put(id: CollectionId, value: Input, options?: PutOptions): Promise<WriteResult<Mode>>;
  /**
   * Atomically replaces a value with `change(value)`, and resolves with the new value. `change` may run several times. The entry keeps
   * its expiry, and the stored fields that the schema hides.
   */
  update(
    id: CollectionId,
    change: (value: T | undefined) => Input | Promise<Input>,
    options?: FunctionOptions & InitialExpiry,
  ): Promise<CallResult<T, Mode>>;
  /** Deletes one entry, in its own transaction. */
  del(id: CollectionId, options?: DelOptions): Promise<WriteResult<Mode>>;
  /** Deletes all entries, or those in a range, 1,000 per transaction. Resolves with their number. */
  clear(query?: CollectionQuery, options?: ClearOptions): Promise<CallResult<number, Mode>>;
  /** Reads one page of entries from a consistent snapshot. Skipping over 10,000 keys or 4 MiB of nested collections takes further snapshots. */
  scan(query?: CollectionQuery, options?: ReadOptions): Promise<CollectionPage<T>>;
  /** Iterates over all entries, or those in a range, page by page. */
  scanAll(query?: CollectionQuery, options?: ReadOptions): AsyncIterable<CollectionEntry<T>>;
  /** Iterates over the committed changes of this collection, in commit order. */
  watch(options?: Omit<WatchOptions, "prefix">): CollectionWatch<T>;
}

/** A `Collection` of any store, as `t.collection()` takes it. */
export type AnyCollection<T, Input> = Pick<Collection<T, Input>, "key" | "get"> & {
  put(id: CollectionId, value: Input): Promise<unknown>;
};

/** A collection inside a transaction function. Its writes commit with the transaction. */
export interface TransactionCollection<T, Input = T> extends ReadingCollection<T> {
  /** Reads one entry, including this transaction's own writes. `value` is undefined if it does not exist. */
  get(id: CollectionId): Promise<ReadResult<T>>;
  /** Sets one entry when the transaction commits. The schema must validate synchronously. Otherwise use `update()`. */
  put(id: CollectionId, value: Input, options?: Expiry): void;
  /** Replaces a value with `change(value)`, and resolves with the new value. The entry keeps its expiry and hidden fields. */
  update(
    id: CollectionId,
    change: (value: T | undefined) => Input | Promise<Input>,
    options?: InitialExpiry,
  ): Promise<T>;
  /** Deletes one entry when the transaction commits. */
  del(id: CollectionId): void;
  /** Deletes all entries, or those in a range, and resolves with their number. */
  clear(query?: CollectionQuery): Promise<number>;
  /** Reads one page of entries, including this transaction's own writes. */
  scan(query?: CollectionQuery): Promise<CollectionPage<T>>;
}

/** Transaction functions: what they can call, their options and their results. */

import type { ProtocolName } from "../../actors/transaction.js";
import type { AnyCollection, CollectionName, Schema, TransactionCollection } from "./collections.js";
import type { Why } from "./errors.js";
import type { TransactionFiles } from "./files.js";
import type { TransactionFolder } from "./folders.js";
import type { JobOptions } from "./jobs.js";
import type { Check, Expiry, InitialExpiry, Key, Storable, Value } from "./operations.js";
import type { HandleOf, JoinOptions, NoStores } from "./participants.js";
import type { Sendable } from "./payloads.js";
import type { AnyQueue } from "./queues.js";
import type { ClearQuery, Entry, KeyPage, ReadResult, ScanPage, ScanQuery } from "./reads.js";
import type { Signal } from "./signal.js";

/**
 * The argument `t` of a transaction function. Its reads see one consistent state, including its own earlier writes. Its
 * writes are buffered, and commit when the function has returned and none of its calls is pending. After that, every
 * method fails with `invalid`.
 */
export interface Transaction<Joined = NoStores> {
  /** Reads one key. `value` is undefined if it does not exist. A transaction can read at most 1,000 keys and pages. */
  get<T = Value>(key: Key): Promise<ReadResult<T>>;
  /** Reads several keys in one request. */
  read<T = Value>(keys: readonly Key[]): Promise<ReadResult<T>[]>;
  /** Reads one page of a range. The transaction is retried if a key in that page's range changes before the commit. */
  scan<T = Value>(query?: ScanQuery): Promise<ScanPage<T>>;
  /** Iterates over all entries of a range, page by page. */
  scanAll<T = Value>(query?: ScanQuery): AsyncIterable<Entry<T>>;
  /** Reads one page of the keys in a range, without their values. */
  keys(query?: ScanQuery): Promise<KeyPage>;
  /** Sets a key when the transaction commits. The key expires only if `ttlMs` or `expiresAt` says so. */
  put<T>(key: Key, value: Storable<T>, options?: Expiry): void;
  /** Deletes a key when the transaction commits. */
  del(key: Key): void;
  /** Deletes a key when the transaction commits, and resolves with whether it existed. */
  del(key: Key, options: { existed: true }): Promise<boolean>;
  /** Deletes all keys with a prefix or in a range when the transaction commits. Resolves with their number. */
  clear(query: ClearQuery): Promise<number>;
  /**
   * Adds an integer to the number in a key. A missing key counts as 0. Unless the transaction also reads the key, a
   * concurrent change of its value does not cause a retry. An existing key keeps its expiry.
   */
  add(key: Key, delta: number, options?: InitialExpiry): void;
  /** Returns an existing collection, bound to this transaction. */
  collection<T, Input>(collection: AnyCollection<T, Input>): TransactionCollection<T, Input>;
  /** Returns a typed view of the keys that start with `name`, bound to this transaction. */
  collection<T = Value>(name: CollectionName): TransactionCollection<T, Storable<T>>;
  /** Returns a view of the keys that start with `name`, validated by the schema and bound to this transaction. */
  collection<T, Input>(name: CollectionName, schema: Schema<Input, T>): TransactionCollection<T, Input>;
  /** The stored files. Changes to them commit atomically with the rest of the transaction. */
  readonly files: TransactionFiles;
  /**
   * Returns an attached folder, whose files change atomically with the rest of the transaction. Throws `not-found` for
   * an unknown name. It works only in the process that opened the cluster, and throws `invalid` over a connection.
   */
  folder(name: string): TransactionFolder;
  /**
   * Enlists a database or another participant in this transaction, and resolves with its handle: a client, or an ORM's
   * transaction object. Everything that you do through the handle commits atomically with the rest of the transaction.
   * Repeated calls in one attempt return the same handle. If the participant is unavailable, the call rejects and the
   * transaction is retried.
   */
  join<Name extends keyof Joined & string>(name: Name, options?: JoinOptions): Promise<HandleOf<Joined[Name]>>;
  /** Enqueues a job as part of this transaction, and returns the job's id. Workers see it only after the commit. */
  send<Input>(queue: AnyQueue<Input>, data: Input, options?: JobOptions): string;
  /** Enqueues a job as part of this transaction, and returns the job's id. Workers see it only after the commit. */
  send<T>(queue: string, data: Sendable<T>, options?: JobOptions): string;
  /** Cancels a waiting, running or failed job when the transaction commits. It has no effect if there is no such job. */
  cancel(queue: AnyQueue | string, id: string): void;
  /** Sends a job the event that `job.waitFor(name)` waits for, when the transaction commits. The default value is null. */
  notify<Event>(queue: AnyQueue | string, id: string, name: string, value?: Sendable<Event>): void;
  /**
   * Adds a precondition for the commit. If it fails, the transaction is aborted with `check-failed` and is not retried.
   */
  check(check: Check): void;
  /**
   * Aborts the transaction with the code `declined` and this reason. Nothing is written, and the function is not
   * retried. It throws to leave the function. Write `return t.abort("sold out")` so that TypeScript sees that too.
   */
  abort(reason: string): never;
  /**
   * Registers a callback to run once after the commit, for example to invalidate a cache. Callbacks run one after the
   * other, before `transaction()` resolves. An exception in one becomes a process warning, and affects neither the
   * result nor the other callbacks.
   *
   * The callback does not run if the outcome is unknown or the process dies. Use `t.send()` for work that must not be
   * lost.
   */
  afterCommit(work: () => unknown): void;
}

/**
 * The callback of `transaction()`. It may be retried, so it should have no side effects other than through `t`. Its
 * writes commit when it returns. To roll back, throw an error, which is rethrown to the caller, or call `t.abort()`.
 */
export type TransactionFunction<T, Joined = NoStores> = (t: Transaction<Joined>) => Promise<T> | T;

/** Options of `transaction()` and `update()`. */
export type FunctionOptions = {
  /** The commit protocol: `2pc` or `3pc`. Default: the cluster's protocol. */
  protocol?: ProtocolName;
  /** The maximum number of times that the function runs: 1 to 10,000. Default: 100. */
  maxAttempts?: number;
  /**
   * The timeout for all attempts together, in milliseconds: 1 to 600,000. Default: 10,000. Time spent on transferring
   * files does not count, as long as at least 64 KiB are transferred per minute.
   */
  deadlineMs?: number;
  /**
   * Cancels the transaction. A commit that is already in progress may still take effect, so its outcome is `unknown`.
   */
  signal?: Signal | undefined;
  /**
   * An idempotency key of 1 to 128 characters. Once a call with this key has committed, later calls return its result
   * and value without running the function. The function must return a storable value or nothing. These keys are
   * separate from the ids of `transact()`. A ULID or UUIDv7 that is older than `keepMs` gets the outcome `unknown` with
   * the code `expired`.
   */
  id?: string | undefined;
  /**
   * How long the result for `id` is kept, in milliseconds: one day to about ten years. Default: one day. Requires `id`.
   */
  keepMs?: number;
  /** The replica to read from. Default: a random one for each attempt. */
  replica?: string;
};

/** Options of `clear()`. They apply to each of its transactions. */
export type ClearOptions = Omit<FunctionOptions, "id" | "keepMs">;

/**
 * The outcome of a transaction function with `aborts: "return"`. Always check `outcome`.
 * - `committed`: `value` is what the function returned. A read-only transaction has no `txn`.
 * - `aborted`: no attempt wrote anything. `why` says why the last attempt failed.
 * - `unknown`: the transaction may have committed. Call `outcome(txn)` to find out.
 */
export type FunctionResult<T> = FunctionEnd<T> & {
  /** How many times the function ran. It is 0 if the result was stored under the idempotency key earlier. */
  attempts: number;
};

/** A `FunctionResult` without the number of attempts. */
export type FunctionEnd<T> =
  | { outcome: "committed"; txn?: string; value: T }
  | { outcome: "aborted"; txn?: string; why: Why }
  | { outcome: "unknown"; txn: string; why: Why };

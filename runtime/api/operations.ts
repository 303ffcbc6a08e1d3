/** Values, operations and checks, and the results of transactions. */

import type { Rule, Validator } from "../../actors/data/validator.js";
import type { ProtocolName } from "../../actors/transaction.js";
import type { Key, KeyPart } from "./composite-keys.js";
import type { Why } from "./errors.js";
import type { FileCheck, FileOperation } from "./files.js";
import type { InDoubtStatus } from "./in-doubt.js";
import type { Signal } from "./signal.js";

export type { FileCheck, FileOperation, InDoubtStatus, Key, KeyPart, Rule, Validator };

/** A JSON value. Properties that are `undefined` are left out when the value is stored. */
export type Json = null | boolean | number | string | readonly Json[] | { readonly [name: string]: Json | undefined };
/** Bytes that were read: a `Buffer` with memory of its own. Without Node's type definitions, the type is `Uint8Array`. */
export type Bytes = typeof globalThis extends { Buffer: { isBuffer(given: unknown): given is infer NodeBuffer } }
  ? NodeBuffer
  : Uint8Array;
/** The value of a key: JSON, nested at most 256 levels deep, or bytes, which are read back as a `Buffer`. The limit is 1 MiB. */
export type Value = Json | Uint8Array;
/**
 * A value that can be written: JSON that may also contain bytes. Nested bytes are read back as a `Buffer`, which
 * `JSON.stringify` writes as base64.
 */
export type WritableValue =
  Value | Fields | readonly WritableValue[] | { readonly [name: string]: WritableValue | undefined };
/** Lets the value of an interface through, which has no index signature. The symbols exclude dates, functions, maps and sets. */
type Fields = object & { [Symbol.toPrimitive]?: never; [Symbol.hasInstance]?: never; [Symbol.toStringTag]?: never };
/**
 * Checks at compile time that values of type `T` can be stored. It accepts interfaces as well as object types. Parts
 * that are not JSON, such as functions, dates, maps and bigints, become `never`.
 */
export type Storable<T> = T extends Value
  ? T
  : T extends bigint | symbol | undefined | ((...given: never[]) => unknown)
    ? never
    : {
        [Name in keyof T]: Name extends symbol
          ? never
          : Storable<T[Name]> | (undefined extends T[Name] ? undefined : never);
      };

/** When a key that is put expires. With neither field it never expires, even if its old value had an expiry. */
export type Expiry = {
  /** The key expires after this many milliseconds: 1 ms to ten years. */
  ttlMs?: number;
  /** An alternative to `ttlMs`: when the key expires, in milliseconds since 1970. Null means never. */
  expiresAt?: number | null;
};

/** The expiry of a key that `add` or `update` creates. An existing key keeps its expiry, or stays without an expiry. */
export type InitialExpiry = {
  /** If the key is absent or has expired, the new key expires after this many milliseconds: 1 ms to ten years. Default: never. */
  ttlMs?: number;
};

/**
 * One write in `transact()`.
 * - `put` sets a key.
 * - `del` deletes a key, if it exists.
 * - `add` adds an integer to the number in a key. A missing key counts as 0. An existing key keeps its expiry.
 */
export type Operation<Written = WritableValue> =
  | ({ op: "put"; key: Key; value: Written } & Expiry)
  | { op: "del"; key: Key }
  | ({ op: "add"; key: Key; delta: number } & InitialExpiry)
  | FileOperation;

/**
 * A precondition that must hold when the transaction commits. If it does not, the transaction is aborted with
 * `check-failed`. The version of a key is the id of the transaction that last wrote it.
 */
export type Check<Compared = WritableValue> =
  | { key: Key; is: "exists" | "absent" }
  | { key: Key; is: "equals"; value: Compared }
  /** The version `undefined`, which a read reports for a missing key, requires that the key is absent. */
  | { key: Key; is: "version"; version: string | undefined }
  /** No key in the range was added, changed or deleted since `scan()` returned this `range` and `version`. */
  | { range: Range; is: "rangeUnchanged"; version: string }
  | FileCheck;

/** The keys from `start` (inclusive) to `end` (exclusive). A missing bound leaves that side open. */
export type Range = { start?: Key | undefined; end?: Key | undefined };

/** Options of `transact()`, `put()`, `del()` and the writes of `files`. */
export type TransactOptions = {
  /**
   * An idempotency key of 1 to 128 characters, which becomes the transaction id. Default: a new ULID.
   *
   * A transaction that is sent again with the same id runs once and gets the same result. A cluster keeps the latest
   * 50,000 results. After that, a repeated call is not run again, and gets the outcome `unknown` with the code
   * `expired`. Ids that are not ULIDs are recognized for five million transactions.
   */
  id?: string;
  /** The commit protocol: `2pc` or `3pc`. Default: the cluster's protocol. */
  protocol?: ProtocolName;
  /** Preconditions for the commit, at most 1,000. If one fails, the transaction is aborted with `check-failed`. */
  checks?: readonly Check[];
  /** The timeout in milliseconds: 1 to 600,000. Default: 5,000. After it the outcome is `aborted` or `unknown`. */
  deadlineMs?: number;
  /** Cancels the wait. A commit that is already in progress may still take effect, so its outcome is `unknown`. */
  signal?: Signal | undefined;
  /**
   * Whether to retry within `deadlineMs` when nothing was written because a node was briefly unavailable or, if there
   * are no `checks`, because another client had locked a key. Default: true. An aborted transaction with your own `id`
   * is never retried.
   */
  retry?: boolean;
  /**
   * Advanced: records the outcome for prepared participants that the application coordinates itself, without
   * `t.join()`.
   */
  decision?: DecisionOptions;
};

/** Options of `put()`. */
export type PutOptions = TransactOptions & Expiry;

/** Options of `del()`. */
export type DelOptions = TransactOptions & {
  /** Reads the key first, and reports in the result whether it existed. Default: false. */
  existed?: boolean;
};

/**
 * The outcome of a transaction, as a write reports it with `aborts: "return"`. Always check `outcome`.
 * - `committed`: the writes are durable. `position`, present if anything was written, is where a watch can continue.
 *   `existed` answers the `del()` option of that name.
 * - `aborted`: nothing was written, and nothing will be. `why` has the reason.
 * - `unknown`: the transaction may have committed. Call `outcome(txn)` to find out.
 */
export type Result =
  | { outcome: "committed"; txn: string; position?: string; existed?: boolean }
  | { outcome: "aborted"; txn: string; why: Why }
  | { outcome: "unknown"; txn: string; why: Why };

/**
 * The result of `outcome()`.
 * - `committed`, `aborted`: the final outcome.
 * - `undecided`: the transaction is in progress or in doubt. Ask again later.
 * - `expired`: the outcome is not kept, because the transaction is too old or wrote only to a database. Check the data.
 *   With `wasUsed`, a cluster still knows that a transaction has had this id.
 * - `not-found`: the cluster has no record of this id.
 */
export type OutcomeAnswer =
  | { outcome: "committed" | "undecided" | "not-found"; txn: string }
  | { outcome: "expired"; txn: string; wasUsed?: true }
  | { outcome: "aborted"; txn: string; why: Why };

/** A transaction as a validator sees it, before the node votes. */
export type Proposal = {
  /** The transaction id. */
  txn: string;
  /** The node that will vote. */
  node: string;
  /** The writes of the transaction. */
  operations: readonly Operation<Value>[];
  /** The preconditions of the transaction. */
  checks: readonly Check<Value>[];
};

/**
 * Decides how a node votes. Return `true` to vote yes. Any other result is a no, and a returned string or the message
 * of an exception becomes the reason.
 *
 * The function is called before any key is locked, and only if the node would otherwise vote yes. It may take until the
 * transaction's deadline, and it may be called twice for one transaction. It must not wait for a transaction on this
 * cluster that needs its own vote.
 */
export type ValidatorFunction = (proposal: Proposal) => boolean | string | Promise<boolean | string>;

/** Asks the cluster to keep the outcome of a transaction for its prepared participants. */
export type DecisionOptions = {
  /** The names of the prepared participants. */
  stores: readonly string[];
  /** Ids of earlier transactions that have committed in all participants, so that their decisions can be deleted. */
  forget?: readonly string[];
  /** The scope of the deciding database. The cluster then only prepares, and commits when `settle()` is called. */
  decider?: string;
};

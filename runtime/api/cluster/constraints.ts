/** Constraints: rules for the values of keys that every write has to keep. */

import type { Kind, ValueType } from "../../../actors/data/value-rules.js";
import type { ProtocolName } from "../../../actors/transaction.js";
import type { Aborts, WriteResult } from "../aborts.js";
import type { Json, Key } from "../operations.js";

/** Rules for all keys with a prefix. Only `createOnly` and `mustExist` also apply to deletions. */
export type ConstraintRules = {
  /** The value must be a number, and at least this. */
  min?: number;
  /** The value must be a number, and at most this. */
  max?: number;
  /** The value must have this type: one of the JSON types, or `bytes`. */
  type?: ValueType;
  /** Keys can be created, but never changed or deleted. */
  createOnly?: true;
  /** Only keys that already exist can be written. */
  mustExist?: true;
  /** The maximum size of the value in bytes. JSON is measured as UTF-8 text. */
  maxBytes?: number;
  /**
   * The value must match this JSON Schema of at most 64 KiB: draft 2020-12, or draft-07 where it means the same. `$ref`
   * may point only within the schema. `format` and misspelt keywords are rejected, and annotations such as `example`
   * and `x-...` are ignored. Every replica runs each `pattern` on every written value, so keep patterns cheap.
   */
  shape?: { readonly [name: string]: Json | undefined };
};

/** The name of a rule, such as `min` or `createOnly`. */
export type ConstraintKind = Kind;

/** The rules for the keys that start with `prefix`. The prefix `""` matches every key. */
export type Constraint = ConstraintRules & { prefix: Key };

/** The result of `constrain()`. A new constraint has a `warning` if it misses array keys of the same name. */
export type Constrained<Mode extends Aborts = "throw"> = WriteResult<Mode> & { warning?: string };

/** Options of `constrain()` and `unconstrain()`. */
export type ChangeOptions = {
  /** The commit protocol: `2pc` or `3pc`. Default: the cluster's protocol. */
  protocol?: ProtocolName | undefined;
  /** The timeout in milliseconds: 1 to 600,000. Default: 5,000. */
  deadlineMs?: number | undefined;
};

/** Constraints on values. A cluster can have 1,000, with one rule of each kind per prefix. */
export interface Constraining<Mode extends Aborts = "throw"> {
  /** Lists all constraints, ordered by prefix. */
  constraints(): Promise<Constraint[]>;
  /**
   * Adds rules for all keys that start with `prefix`, in one transaction. After it commits, a write that violates a
   * rule is aborted with `constraint`. A rule replaces an existing rule of the same kind on the same prefix.
   * A prefix with a `*` is refused, and a string covers no array keys.
   *
   * Every replica first checks all existing values under the prefix, and serves nothing else during the check. If a
   * value violates a rule, the call is aborted with `constraint`, and `why.detail` names the first keys. The call waits
   * for transactions that are writing these keys, and blocks new ones until it ends. Bad input rejects with `invalid`
   * or `too-large`.
   */
  constrain(prefix: Key, rules: ConstraintRules, options?: ChangeOptions): Promise<Constrained<Mode>>;
  /**
   * Removes the rules of the given kinds from `prefix`, or all of its rules. Rejects with `not-found`, and changes
   * nothing, if there is no such rule.
   */
  unconstrain(prefix: Key, kinds?: readonly ConstraintKind[], options?: ChangeOptions): Promise<WriteResult<Mode>>;
}

/** Databases whose transactions commit together without a cluster. One of them keeps the keys. */

import type { Log } from "./log.js";
import type { OptionRules } from "./option-rules.js";
import type { Store, StoreFunction, StoreFunctionOptions, StoreTransaction } from "./store.js";

/** Options of `join()`. */
export type GroupOptions = {
  /** With `"throw"`, the default, a write that did not commit, or may not have, rejects. With `"return"`, it resolves with its `outcome`. */
  aborts?: "throw" | undefined;
  /** Receives warnings about the databases and about background work. Default: none. */
  log?: Log | undefined;
};

export const GROUP_RULES: OptionRules<GroupOptions> = { aborts: ["throw", "return"], log: "function" };

/** What `join()` returns: databases that commit atomically without a cluster. Closing it leaves your pools open. */
export type Group<Joined> = Store<Joined>;
/** The argument `t` of a transaction function in a `Group`. */
export type GroupTransaction<Joined> = StoreTransaction<Joined>;
/** A transaction function in a `Group`. */
export type GroupFunction<T, Joined> = StoreFunction<T, Joined>;
/** Options of `transaction()` in a `Group`. */
export type GroupFunctionOptions = StoreFunctionOptions;

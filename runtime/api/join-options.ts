/** Databases whose transactions commit together without a cluster. One of them keeps the keys. */

import type { Log } from "./log.js";
import type { OptionRules } from "./option-rules.js";
import type { Store, StoreFunction, StoreFunctionOptions, StoreTransaction, ThrowingStore } from "./store.js";

/** Options of `join()`. */
export type GroupOptions = {
  /**
   * How a transaction that did not commit is reported: `"return"` resolves with a result whose `outcome` you must
   * check, and `"throw"` rejects with an `AyesError`. Default: `"return"`.
   */
  aborts?: "return" | undefined;
  /** Receives warnings about the databases and about background work. Default: none. */
  log?: Log | undefined;
};

export const GROUP_RULES: OptionRules<GroupOptions> = { aborts: "checked", log: "function" };

/** What `join()` returns: databases that commit atomically without a cluster. Closing it leaves your pools open. */
export type Group<Joined> = Store<Joined>;
/** What `join()` returns with `aborts: "throw"`. */
export type ThrowingGroup<Joined> = ThrowingStore<Joined>;
/** The argument `t` of a transaction function in a `Group`. */
export type GroupTransaction<Joined> = StoreTransaction<Joined>;
/** A transaction function in a `Group`. */
export type GroupFunction<T, Joined> = StoreFunction<T, Joined>;
/** Options of `transaction()` in a `Group`. */
export type GroupFunctionOptions = StoreFunctionOptions;

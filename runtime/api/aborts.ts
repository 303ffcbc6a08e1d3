/** The option `aborts`, and the types of the results that depend on it. */

import type { Result } from "./operations.js";
import type { FunctionResult } from "./transactions.js";

/** How a transaction that did not commit, or may not have, is reported: as an `AyesError`, or as a result. */
export type Aborts = "throw" | "return";

/** The result of a committed write. */
export type Committed = Extract<Result, { outcome: "committed" }>;

/** What a write such as `put()` resolves with. With `aborts: "return"`, it can also be an abort or an unknown outcome. */
export type WriteResult<Mode extends Aborts> = { throw: Committed; return: Result }[Mode];

/** What a call such as `transaction()` resolves with: its value, or with `aborts: "return"` a result that contains the value. */
export type CallResult<T, Mode extends Aborts> = { throw: T; return: FunctionResult<T> }[Mode];

/** The options of `open()`, `connect()` or `join()` with `aborts: "return"`. */
export type ReturningOptions<Options> = Omit<Options, "aborts"> & {
  /** Makes a transaction that did not commit, or may not have, resolve with a result whose `outcome` you must check. */
  aborts: "return";
};

/** With `aborts: "throw"`, a transaction that did not commit is an exception. These types describe the calls that change. */

import type { Collection, CollectionId, CollectionQuery } from "./collections.js";
import type { Result } from "./operations.js";
import type { ClearOptions, FunctionOptions } from "./transactions.js";

/** The result of a committed transaction with `aborts: "throw"`: a `Result` without `outcome`. */
export type Committed = Omit<Extract<Result, { outcome: "committed" }>, "outcome">;

/**
 * The same methods with `aborts: "throw"`: those that return a `Result` resolve only if the transaction has committed.
 */
export type Throwing<Part> = {
  [Name in keyof Part]: Part[Name] extends (...asked: infer Asked) => Promise<Result>
    ? (...asked: Asked) => Promise<Committed>
    : Part[Name];
};

/** A `Collection` with `aborts: "throw"`. A write that did not commit, or may not have, rejects with an `AyesError`. */
export interface ThrowingCollection<T, Input = T> extends Throwing<Omit<Collection<T, Input>, "update" | "clear">> {
  /**
   * Atomically replaces a value with `change(value)`, and resolves with the new value. `change` may run several times.
   */
  update(
    id: CollectionId,
    change: (value: T | undefined) => Input | Promise<Input>,
    options?: FunctionOptions,
  ): Promise<T>;
  /** Deletes all entries, or those in a range, 1,000 per transaction. Resolves with their number. */
  clear(query?: CollectionQuery, options?: ClearOptions): Promise<number>;
}

/** The options of `open()`, `connect()` or `join()` with `aborts: "throw"`. */
export type ThrowingOptions<Options> = Omit<Options, "aborts"> & {
  /**
   * Makes a transaction that did not commit, or may not have, reject with an `AyesError`. By default it is a result.
   */
  aborts: "throw";
};

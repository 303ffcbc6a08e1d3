/** The connections that jobs need besides those of our own transactions: the application's, a reserved one, and one that listens. */

import type { Statement } from "../../participants/sql-branch/fragment.js";
import type { Ask, Row } from "../../participants/sql-branch/key-branch.js";
import type { Listening } from "./adapter.js";
import type { OpenTransactions } from "./open-transactions.js";

export interface Connections {
  /** Is present if Ayes shares a pool with the application. */
  readonly openTransactions?: OpenTransactions;
  /**
   * Recognizes an open transaction that the application has begun with any library of this adapter. Throws `invalid`, with what to
   * pass instead, for a pool, a client outside of a transaction and anything else. It waits for no answer, so it cannot tell which
   * database the transaction belongs to: the statements must check that.
   */
  transactionOf(given: unknown): ApplicationTransaction;
  /**
   * Runs statements over a connection that stays available when the pool is exhausted. Undefined if the library has none to spare,
   * as in a small pool.
   */
  reserve(): Reserved | undefined;
  /** Sends a notification to all processes. `payload` has at most 7,000 characters, all of them letters, digits or `._-:, `. */
  notify?(payload: string): Promise<unknown>;
  /** Calls `hear` with each payload, and without one when the connection is lost. Resolves with undefined if it cannot listen. */
  listen?(hear: (payload?: string) => void): Promise<Listening | undefined>;
}

export type ApplicationTransaction = {
  /**
   * Like `Ask`, but it never runs a statement in autocommit mode, and passes on the library's errors unchanged.
   * A synchronous driver returns the rows, or throws, without a promise.
   */
  ask(statements: readonly Statement[]): Promise<readonly Row[]> | readonly Row[];
  /**
   * `ask` refuses every transaction but the one that was open at `transactionOf`. A caller that waits before its first `ask` must call
   * this first, because some libraries reveal their transaction only when they are used.
   */
  hold?(): Promise<unknown> | undefined;
  /**
   * Calls the listener when the transaction ends, and only once if it is added several times. Returns false if the library does not
   * show the end. It must follow an `ask` that has succeeded.
   */
  onEnd?(listener: EndListener): boolean;
};

/** After `unknown`, the transaction may have committed or may commit later, for example because it is prepared. */
export type TransactionEnd = "committed" | "rolled back" | "unknown";
export type EndListener = (end: TransactionEnd) => void;

/** It takes its connection at once, and another one after a failure. Until it has one, `ask` uses the pool. */
export type Reserved = { ask: Ask; release(): void };

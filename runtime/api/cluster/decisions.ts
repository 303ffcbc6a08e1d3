/** Outcomes that a cluster keeps for stores outside of it. Programs with `stores` use these calls by themselves. */

import type { Operation, TransactOptions } from "../operations.js";
import type { Ending, Judge, PreparedBranch } from "../participants.js";

/** A prepared transaction that recovery has found in a participant. */
export type LeftBranch = PreparedBranch & {
  /** Why it could not be committed or rolled back yet. */
  problem?: string;
};

/** What one process sees in one of its participants. */
export type StoreReport = {
  /** The name of the participant. */
  store: string;
  /** For a deciding database: the scope in its decision table. This process can look up outcomes there. */
  scope?: string;
  /** The oldest 100 transactions that are prepared and not yet committed or rolled back. */
  promised: readonly LeftBranch[];
  /** Transactions that were prepared under an earlier name of the participant, and resolved since the last report. */
  renamed?: readonly PreparedBranch[];
  /**
   * Prepared transactions of another cluster or group whose process has ended. Their decision log may be lost. Those with a `problem`
   * have our scope, but are in a database that this process was not given.
   */
  strange?: readonly LeftBranch[];
  /** Why the participant is unavailable. */
  problem?: string;
  /** How many prepared transactions recovery has committed and rolled back since the last report. */
  recovered: { committed: number; aborted: number };
};

/** One step of a participant in a commit, for traces. */
export type StoreStep = {
  /** The name of the participant. */
  store: string;
  /** When it happened, in milliseconds since 1970. */
  at: number;
  /** The participant was asked to prepare, voted, received the outcome, or finished applying it. */
  is: "asked" | "yes" | "no" | "committed" | "aborted" | "done";
};

/** A transaction that the replicas have prepared, and whose outcome a deciding database holds. */
export type Claim = {
  /** The transaction id. */
  txn: string;
  /** The scope in the decision table. Databases with the same name can have different scopes. */
  scope: string;
};

/** The cluster's decision log for external participants. Ayes calls these methods itself when you use `t.join()`. */
export interface Decisions extends Omit<Judge, "orphans"> {
  /**
   * Lets the replicas vote while the participants are still preparing, where that saves time. The transaction commits
   * only when `transact()` is called with the same operations and options. Resolves when the transaction has ended.
   */
  foresee(operations: readonly Operation[], options: TransactOptions): Promise<void>;
  /** Aborts a transaction that was started with `foresee()`, unless `transact()` was already called for it. */
  withdraw(txn: string): Promise<void>;
  /** Reports the state of this process's participants to the cluster, for `doubt.list()` and `metrics()`. */
  report(stores: readonly StoreReport[]): Promise<{
    /** Whether the cluster is tracing, and wants steps to be reported with `tell()`. */
    traces: boolean;
    /** Transactions that are waiting for one of the reported deciding databases. Answer them with `settle()`. */
    claims: readonly Claim[];
  }>;
  /**
   * Resolves with the position of a transaction once the replicas have prepared it. The deciding database may then
   * commit. Resolves with undefined if the replicas will never prepare it.
   */
  promised(txn: string): Promise<string | undefined>;
  /** Tells the replicas the outcome from the deciding database. It does nothing if they already know the outcome. */
  settle(txn: string, ending: Ending, position?: string): Promise<void>;
  /** Reports the steps of the participants in a transaction, for its trace. */
  tell(txn: string, steps: readonly StoreStep[]): Promise<void>;
}

/** Transactions in doubt, and outcomes that a person forces upon them (heuristic decisions). */

import type { Outcome, ProtocolName } from "../../actors/transaction.js";
import type { Key } from "./composite-keys.js";
import type { PreparedBranch } from "./participants.js";

/** What the log of one node says about an in-doubt transaction. */
export type DoubtEvidence = {
  /** The name of the node. */
  node: string;
  /** Whether the node's log can be read now. */
  isUp: boolean;
  /** One sentence on what the log shows, or on why it cannot be read. */
  proves: string;
};

/**
 * A heuristic decision: an outcome that an operator forced on a participant. It is kept until it is known to be
 * correct.
 */
export type ForcedOutcome = {
  /** The participant that the outcome was forced on. */
  node: string;
  /** The outcome that was forced. */
  outcome: Outcome;
  /** The reason that the operator gave. */
  reason: string;
  /** The name of the operator. */
  by: string;
  /** When the outcome was forced, in milliseconds since 1970. */
  at: number;
  /** The real outcome, if it turned out to be different (a heuristic mismatch). */
  real?: Outcome;
};

/** A summary of an in-doubt transaction. */
export type InDoubtStatus = {
  /** The transaction id. */
  txn: string;
  /** The age of the transaction, in milliseconds. */
  ageMs: number;
  /** The keys that it has locked. */
  keys: Key[];
  /** The files that it has locked. */
  files?: string[];
  /** The nodes that it is waiting for. */
  waitingFor: string[];
  /** Its protocol phase at each node that knows about it. */
  phases: Record<string, string>;
  /** For each node that waits: the nodes or the `client` that it waits for, and the time left if the wait has a timeout. */
  waits?: Record<string, { for: string[]; timeoutMs?: number }>;
};

/** The outcome to force with `doubt.resolve()`. */
export type Order = "commit" | "abort";

/** An in-doubt transaction, with what each node and participant knows about it. */
export type Doubt = {
  /** The transaction id. */
  txn: string;
  /** The commit protocol of the transaction. */
  protocol: ProtocolName;
  /**
   * The state of the transaction.
   * - `undecided`: participants are prepared, and hold locks while they wait for the decision.
   * - `forced`: an outcome was forced on all participants that are up, and the real outcome is not known yet.
   * - `mismatch`: the real outcome is known, and differs from the forced one.
   * - `ending`: it is decided, but an external participant has not yet committed or rolled back.
   */
  state: "undecided" | "forced" | "mismatch" | "ending";
  /** The age of the transaction, in milliseconds. */
  ageMs: number;
  /** The nodes or participants that it is waiting for. */
  waitingFor: string[];
  /** The keys that it has locked at the nodes that are up. */
  keys: Key[];
  /** The files that it has locked. */
  files?: string[];
  /** Its prepared transactions in databases and other external participants. */
  stores?: readonly PreparedBranch[];
  /** How many reads are waiting for it at each node. Writes do not wait, but abort. */
  readers: Record<string, number>;
  /** What the log of each node says about it. */
  logs: DoubtEvidence[];
  /** The heuristic decisions that were made for it. */
  forced: ForcedOutcome[];
  /** Why `commit` or `abort` cannot be forced. An outcome that is not listed can be forced. */
  objections: Partial<Record<Order, string>>;
};

/** Options of `doubt.resolve()`. */
export type ResolveOptions = {
  /** Why the outcome is being forced, in at most 1,000 characters. It is recorded in the logs. */
  reason: string;
  /** The nodes to force the outcome on. Default: all nodes that are up and in doubt. */
  nodes?: readonly string[];
  /** The name of the operator. Default: the user that runs this process. */
  by?: string;
};

/** Lists and resolves in-doubt transactions: those that are prepared, but not yet committed or rolled back. */
export interface Doubts {
  /**
   * Lists all in-doubt transactions, oldest first, and all heuristic decisions that are not yet known to be correct. A
   * very recent transaction may simply be in progress.
   */
  list(): Promise<Doubt[]>;
  /**
   * Makes a heuristic decision: forces the in-doubt participants to commit or abort. Resolves when the outcome is on
   * disk and the locks are released. Rejects with `contradicted` if a readable log shows otherwise. If the real outcome
   * turns out to differ, the mismatch is reported until you call `forget()`.
   *
   * With `stores`, this also resolves transactions that another cluster or group has prepared in those databases. Do
   * that only if the other decision log is permanently lost, and force the same outcome in every database. It also
   * resolves a transaction in a MariaDB or MySQL database that has been renamed, but only as the decision log says.
   */
  resolve(txn: string, order: Order, options: ResolveOptions): Promise<Doubt>;
  /**
   * Stops reporting a heuristic mismatch after you have corrected the data, or stops waiting for a database that no
   * process uses any more. Rejects with `contradicted` in any other case. Without a cluster, `removed` must name that
   * database, because a transaction that is still prepared there will be rolled back.
   */
  forget(txn: string, options?: { removed?: readonly string[] | undefined }): Promise<{ txn: string; nodes: string[] }>;
}

/** Transactions in doubt, and outcomes that a person forces upon them (heuristic decisions). */

import type { Outcome, ProtocolName } from "../../actors/transaction.js";
import type { Key } from "./composite.js";
import type { PromisedBranch } from "./participant-api.js";

/** Evidence about a transaction in doubt in the log of one node. */
export type DoubtEvidence = {
  node: string;
  /** Whether its log can be read now. */
  isUp: boolean;
  /** In one sentence, what its log proves, or why it cannot be read. */
  proves: string;
};

/** An outcome that a person forced upon a participant, until it is known to be right. */
export type ForcedOutcome = {
  node: string;
  outcome: Outcome;
  reason: string;
  by: string;
  /** Milliseconds since 1970. */
  at: number;
  /** Set once the real outcome is known to be another one: a heuristic mismatch. */
  real?: Outcome;
};

/** A transaction in doubt in one line. */
export type InDoubtStatus = {
  txn: string;
  ageMs: number;
  keys: Key[];
  files?: string[];
  waitingFor: string[];
  /** The phase at each node that knows of it. */
  phases: Record<string, string>;
};

/** The outcome to force. */
export type Order = "commit" | "abort";

export type Doubt = {
  txn: string;
  protocol: ProtocolName;
  /**
   * `undecided`: participants wait, with keys locked. `forced`: an outcome was forced upon all that are up, and the
   * real one is not known yet. `mismatch`: the real outcome is known, and is another one. `ending`: it is decided, and
   * stores outside of the cluster have not ended it yet.
   */
  state: "undecided" | "forced" | "mismatch" | "ending";
  ageMs: number;
  waitingFor: string[];
  /** Locked for it, at the nodes that are up. */
  keys: Key[];
  files?: string[];
  /** Branches that stores outside of the cluster have promised and not ended. */
  stores?: readonly PromisedBranch[];
  /** How many reads wait for it at each node. Writes are refused at once. */
  readers: Record<string, number>;
  logs: DoubtEvidence[];
  forced: ForcedOutcome[];
  /** Why an outcome cannot be forced; one that is missing here can be. */
  objections: Partial<Record<Order, string>>;
};

export type ResolveOptions = {
  /** The reason, which stays in the logs. */
  reason: string;
  /** The nodes to force it upon (default: all that are in doubt and up). */
  nodes?: readonly string[];
  /** The name of the person (default: the user who runs this program). */
  by?: string;
};

/** Lists and resolves transactions in doubt. */
export interface Doubts {
  /**
   * All transactions in doubt, oldest first, and forced outcomes that are not known to be right. Young ones may simply
   * be under way.
   */
  list(): Promise<Doubt[]>;
  /**
   * Forces an outcome upon participants in doubt; resolves when it is on their disks and their locks are free. Rejects
   * with `contradicted`, and the reason, when a log that can be read contradicts it. When the real outcome turns out to
   * be another one, the mismatch is reported until `forget`. A program with `stores` also ends by it what these have
   * promised to another cluster or group: do that only when that one is lost for good, and alike in all its stores.
   */
  resolve(txn: string, order: Order, options: ResolveOptions): Promise<Doubt>;
  /**
   * Stops reporting a heuristic mismatch, once a person has taken care of the data, or a transaction that waits for a store which
   * no program has any more. Rejects with `contradicted` if it is neither. Without a cluster, `removed` must name that store, because a
   * part that is still prepared there will be rolled back.
   */
  forget(txn: string, options?: { removed?: readonly string[] | undefined }): Promise<{ txn: string; nodes: string[] }>;
}

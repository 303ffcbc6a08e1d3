/** Traces: each step of a transaction at its nodes, live and afterwards. */

import type { Outcome, ProtocolName, Way } from "../../../actors/transaction.js";
import type { ErrorCode } from "../error-codes.js";
import type { Why } from "../errors.js";
import type { ForcedOutcome } from "../in-doubt.js";
import type { Key } from "../operations.js";
import type { JournalLine } from "./journal.js";
import type { RecordingEntry } from "./recording.js";
import type { LogTailEntry, NodeState } from "./status.js";

/** What one node received, wrote and sent for one transaction in one step. Long values are truncated. */
export type Step = JournalLine & {
  /** What the node held before and after the step, for all transactions. Absent under load, and in traces of an earlier run. */
  holdings?: { before: Holdings; after: Holdings };
};

/** The locks and the last log records of a node, as far as they were traced. */
export type Holdings = {
  /** Up to eight transactions that hold locks, each with up to eight of its keys as they are stored. */
  locks: readonly { txn: string; keys: readonly string[] }[];
  /** Up to four records, oldest first. */
  log: readonly LogTailEntry[];
};

/** A node started or stopped serving. `at` is in milliseconds since 1970. */
export type Life = { node: string; epoch?: number; at: number; state: NodeState; reason?: string; code?: ErrorCode };

/** An event of a running cluster, as `tracing.observe()` reports it. */
export type TraceEvent =
  | { kind: "step"; txn: string; step: Step }
  | { kind: "life"; life: Life }
  /**
   * The sampling rate from now on, from 0 to 1. Under load only a sample of transactions is reported. The sample
   * depends only on transaction ids, so all nodes report the same transactions.
   */
  | { kind: "share"; share: number };

/** The steps of one transaction, from its start until its end or until now. */
export type Trace = {
  /** The transaction id. */
  txn: string;
  /**
   * `journal` if the steps were recorded as they happened. `logs` if they were reconstructed from the logs of the nodes
   * that are up, in which case there are no messages and only some timestamps.
   */
  source: "journal" | "logs";
  /** All nodes of the cluster, coordinators first. Databases and other participants appear only in `steps`. */
  nodes: readonly string[];
  /** The steps in the order in which they were reported, which may differ from the order in which they happened. */
  steps: readonly Step[];
  /** Starts, crashes and stops of nodes since the transaction began. */
  lives: readonly Life[];
  /** How many steps were dropped from the middle of a long trace, such as that of an in-doubt transaction. They have no log records. */
  omitted?: number;
};

/** A summary of one traced transaction. */
export type TraceSummary = {
  /** The transaction id. */
  txn: string;
  /** What the transaction did, such as `put stock = 8` or `job for mails`. Absent if its operations are unknown. */
  title?: string;
  /** Present if Ayes ran the transaction for itself: a heartbeat or a claim of a worker, or an expiry. */
  internal?: true;
  /** The commit protocol. */
  protocol: ProtocolName;
  /**
   * In two-phase commit, what made the decision if it was not the coordinator: the client (`counted`), the only replica
   * (`alone`), the external decision log (`register`) or a deciding database (`store`).
   */
  way?: Exclude<Way, "led">;
  /** The node that received the transaction. */
  coordinator?: string;
  /** The outcome so far. */
  outcome: Outcome | "undecided";
  /** Why it was aborted. */
  why?: Why;
  /** The heuristic decisions that an operator has made for it. The data of those nodes follows them, and not `outcome`. */
  forced?: readonly ForcedOutcome[];
  /** The keys of the transaction. */
  keys: readonly Key[];
  /** The files of the transaction. */
  files?: readonly string[];
  /** The nodes that were involved. */
  nodes: readonly string[];
  /** When it began, in milliseconds since 1970. */
  startedAt: number;
  /** The time until the outcome was sent to the client, in milliseconds. */
  tookMs?: number;
  /** The number of messages between nodes, and between the replicas and a client that counts their votes. */
  messages: number;
  /** The number of log records that had to be flushed to disk. */
  forcedWrites: number;
};

/** Filters for `tracing.traces()`. A transaction must match all of them. */
export type TraceQuery = {
  /** The maximum number of transactions: 0 to 5,000. Default: 100. */
  limit?: number;
  /** A substring of the transaction id. */
  id?: string;
  /** A substring of one of its keys or file paths. */
  key?: string;
  /** A node that was involved. */
  node?: string;
  /** The outcome. */
  outcome?: TraceSummary["outcome"];
  /** A substring of the error code or message of an aborted transaction. */
  reason?: string;
  /** The minimum age, in milliseconds. */
  olderThanMs?: number;
  /** Whether to include internal transactions, such as heartbeats of workers. Default: true. */
  internal?: boolean;
};

/** Traces of transactions. Under load only a sample is recorded, and other traces are reconstructed from the logs. */
export interface Tracing {
  /** Returns the trace of a transaction. Rejects with `not-found` if it is neither recorded nor in a log. */
  trace(txn: string): Promise<Trace>;
  /** Lists the most recent recorded transactions, newest first. */
  traces(query?: TraceQuery): Promise<TraceSummary[]>;
  /** Calls `hear` for each event, and returns a function that unsubscribes. It works only with `open()`. */
  observe(hear: (event: TraceEvent) => void): () => void;
  /**
   * Records the cluster for `ayes replay`: calls `hear` with the state of each node and then with every step. Returns a
   * function that stops the recording. Recording slows the cluster down.
   *
   * It works only with `open()`, and for one recording at a time. With membership `up-set`, use the `record` option of
   * `open()` instead. In other cases it throws `invalid`.
   */
  record(hear: (entry: RecordingEntry) => void): () => void;
}

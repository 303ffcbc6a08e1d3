/** The results of `status()` and `locks()`. */

import type { Validator } from "../../../actors/data/validator.js";
import type { LogRecord } from "../../../actors/record.js";
import type { Outcome, ProtocolName } from "../../../actors/transaction.js";
import type { Key } from "../composite-keys.js";
import type { ErrorCode } from "../error-codes.js";
import type { ForcedOutcome, InDoubtStatus } from "../in-doubt.js";
import type { Range } from "../operations.js";
import type { CrashPoint } from "./crash-points.js";
import type { LinkStatus } from "./fault-injection.js";
import type { Task } from "./repair.js";
import type { Membership } from "./shape.js";
import type { Life } from "./tracing.js";

/**
 * The state of a node.
 * - `up`: it is serving.
 * - `starting`, `down`, `stopped`: it is not serving yet, has crashed, or was shut down.
 * - `catching-up`: it is running, but serves no requests until it is up to date.
 * - `silent`: it is running, but does not respond, for example after SIGSTOP or while its disk hangs.
 * - `held`: it was crashed on request, and stays down until `restart()`.
 * - `gave-up`: Ayes no longer restarts it, because its data is damaged or it crashed too often.
 */
export type NodeState = "starting" | "catching-up" | "up" | "silent" | "down" | "held" | "gave-up" | "stopped";

/** The status of one node. */
export type NodeStatus = {
  /** The name of the node, such as `n1` or `c1`. */
  id: string;
  /** Whether the node coordinates transactions, stores data, or does both. */
  role: "coordinator" | "replica" | "coordinator+replica";
  /** Where the node runs: in a thread, in a child process, or on another machine. */
  host: "thread" | "process" | "machine";
  /** The id of the node's process, if it is known. */
  pid: number | undefined;
  /** A counter that increases with every start of the node. */
  epoch: number | undefined;
  /** How often the node has been restarted. */
  restarts: number;
  /** Whether the node is serving. See `NodeState`. */
  state: NodeState;
  /** Why the node is not up, or what is wrong with it, such as a full disk. For `catching-up`, it names the nodes that this node is waiting for. */
  reason?: string;
  /** What to do about a node that will not recover by itself. */
  next?: string;
  /** Only with `quick`: how long the node has not answered, in milliseconds. After two seconds, it counts as `silent`. */
  unansweredMs?: number;
  /** The point at which the node will crash, if `crash()` has set one. */
  armed?: CrashPoint;
  /** The node's validator, unless it is `always`. */
  validator?: Validator;
  /** Sizes and counters. Present only while the node is up. */
  details?: NodeDetails;
};

/** The sizes of a node's queues and data, and counters since its start. */
export type NodeDetails = {
  /** Messages that are waiting to be processed. */
  mailbox: number;
  /** Locked keys, plus one for each transaction that has locked ranges. */
  locks: number;
  /** Reads that are waiting for an undecided transaction. */
  readers: number;
  /** Watches that are waiting for changes. */
  followers: number;
  /** The position up to which this replica can serve all changes. */
  position: string;
  /** Transactions that are waiting for the node's validator. */
  considering: number;
  /** Transaction outcomes that the node retains. */
  outcomes: number;
  /** Keys that the node stores. */
  keys: number;
  /** Records in the write-ahead log. */
  logRecords: number;
  /** The size of the write-ahead log in bytes. It is included in `bytes`. */
  logBytes: number;
  /** The size of the node's storage in bytes. */
  bytes: number;
  /** Batches of messages that the node has processed. */
  turns: number;
  /** Protocol messages sent to other nodes. */
  messages: number;
  /** Log records that the protocol required to be flushed to disk. */
  forcedWrites: number;
  /** Flushes to disk (fsync). One flush can cover many records. */
  flushes: number;
  /** The average duration of the last 16 flushes, in milliseconds. */
  flushMs: number;
  /** The longest of the last 16 flushes, in milliseconds. */
  slowestFlushMs: number;
  /** The time of the last flush, in milliseconds since 1970. */
  flushedAt?: number;
  /** The last four records that the node has written or replayed, oldest first. */
  logTail: readonly LogTailEntry[];
};

/** A record of a node's write-ahead log, without its contents. */
export type LogTailEntry = {
  /** The kind of record, as `log()` reports it. */
  kind: LogRecord["kind"];
  /** The transaction that it belongs to. */
  txn?: string;
  /** The outcome that it records. */
  outcome?: Outcome;
  /** Whether the protocol required a flush for it. A replayed record counts as flushed. */
  forced: boolean;
};

/** The result of `status()`. */
export type Status = {
  /** The unique id of the cluster. */
  cluster: string;
  /** The path of the data folder. */
  data: string;
  /** Whether the nodes run in threads or in child processes. */
  hosts: "threads" | "processes";
  /** The default commit protocol. */
  protocol: ProtocolName;
  /** Which replicas must vote on a transaction. */
  membership: Membership;
  /** Present if decisions are stored in an external decision log (register). */
  register?: true;
  /** The configured delay between the phases of a commit, in milliseconds. Absent if there is none. */
  delayMs?: number;
  /** With membership `up-set`: the current coordinator, if there is one. */
  leader?: string;
  /** Present while transactions are traced. */
  traced?: true;
  /** Whether fault injection is allowed. */
  chaos: boolean;
  /** The URL of the cluster's server, if it has one. */
  url?: string;
  /**
   * Present if the cluster is not running, and the status was reconstructed from its logs or a recording (`ayes
   * debug`).
   */
  over?: "logs" | "recording";
  /** The status of each node. */
  nodes: NodeStatus[];
  /** Transactions that are prepared, but not yet decided. */
  inDoubt: InDoubtStatus[];
  /** Heuristic decisions that are not yet known to match the real outcome. */
  forced?: (ForcedOutcome & { txn: string })[];
  /** Verifications and repairs that are in progress. */
  tasks?: Task[];
  /** Network links that were cut or delayed by fault injection. */
  links?: LinkStatus[];
  /** Transaction counts and latencies since the cluster was opened. */
  traffic: Traffic;
  /** Recent starts, crashes and stops of nodes, oldest first. */
  lives: Life[];
};

/** The locks that one transaction holds at one node. */
export type LockStatus = {
  /** The node that holds the locks. */
  node: string;
  /** The transaction id. */
  txn: string;
  /** Keys that are locked for writing. */
  writes: readonly Key[];
  /** Keys that are locked for reading. */
  reads: readonly Key[];
  /** Ranges that are locked for reading. */
  ranges: readonly Range[];
  /** Files that the transaction writes or depends on, and their parent folders. */
  files?: readonly string[];
};

/** Transaction counts since the cluster was opened, from this process and from all clients. */
export type Traffic = {
  /** Committed transactions. */
  committed: number;
  /** Aborted transactions, by error code. */
  aborted: Partial<Record<ErrorCode, number>>;
  /** Transactions whose outcome was reported as unknown. */
  unknown: number;
  /** How many of the `unknown` transactions have committed since, as far as their traces show. Absent if none has. */
  recovered?: number;
  /**
   * A latency histogram. Bucket `i` counts transactions that took up to 0.05 * 1.2^i ms. Empty buckets at the end are
   * left out.
   */
  spans: readonly number[];
};

/** The API of a cluster, the same whether it is embedded or reached over a connection. */

import type { ProtocolName } from "../../actors/transaction.js";
import type { Rule, Validator } from "../../actors/validator.js";
import type { Keeping } from "./backup-api.js";
import type { Balloting } from "./ballot-api.js";
import type { Collection, CollectionName, Schema } from "./collection-api.js";
import type { Key, KeyPart } from "./composite.js";
import type { Membership } from "./config.js";
import type { Constraining } from "./constraint-api.js";
import type { DecisionOptions, Decisions } from "./decisions-api.js";
import type { Disturbing, LinkStatus } from "./disturbing-api.js";
import type { Doubts, ForcedOutcome, InDoubtStatus } from "./doubt-api.js";
import type { Why } from "./errors.js";
import type { CrashPlan, CrashPoint } from "./faults.js";
import type { FileCheck, FileOperation, Files, FileTraffic } from "./files-api.js";
import type { Folders } from "./folders-api.js";
import type { ClearOptions, FunctionOptions, FunctionResult, TransactionFunction } from "./function-api.js";
import type { Repaired, RepairOptions, Task, Verification } from "./healing-api.js";
import type { JobHandler, JobWorker, WorkOptions } from "./jobs-api.js";
import type { Nodes } from "./nodes-api.js";
import type { NoStores } from "./participant-api.js";
import type {
  ClearQuery,
  Entry,
  KeyPage,
  ReadOptions,
  ReadResult,
  ScanAllOptions,
  ScanPage,
  ScanQuery,
  Snapshot,
  SnapshotQuery,
} from "./reading-api.js";
import type { Shareable } from "./sharing-api.js";
import type { Signal } from "./signal.js";
import type { Stepping } from "./stepping-api.js";
import type { Store } from "./store-api.js";
import type { Traffic } from "./tally.js";
import type { Life, Tracing } from "./tracing-api.js";
import type { Turns } from "./turns-api.js";

export type { FileCheck, FileOperation, InDoubtStatus, Key, KeyPart, Rule, Validator };

export type Json = null | boolean | number | string | readonly Json[] | { readonly [name: string]: Json | undefined };
/** Value of a key: JSON or bytes, at most 1 MiB. */
export type Value = Json | Uint8Array;
/** What can be written: JSON may have bytes in it. They are read as a `Uint8Array`, which `JSON.stringify` writes in base64. */
export type WritableValue = Value | readonly WritableValue[] | { readonly [name: string]: WritableValue | undefined };
/**
 * Is `T` itself if its values can be stored, so that objects of an interface are accepted as well. Functions, dates and maps are
 * no JSON: of these a part becomes `never`.
 */
export type Storable<T> = T extends Value
  ? T
  : T extends bigint | symbol | undefined | ((...given: never[]) => unknown)
    ? never
    : {
        [Name in keyof T]: Name extends symbol
          ? never
          : Storable<T[Name]> | (undefined extends T[Name] ? undefined : never);
      };

/**
 * `put` sets a key, `del` deletes it if it exists, and `add` adds an integer to its number; a missing key counts as 0.
 * A key that was put with `ttlMs` is deleted after so many milliseconds, at all replicas alike, unless it is written
 * again before.
 */
export type Operation<Written = WritableValue> =
  | {
      op: "put";
      key: Key;
      value: Written;
      ttlMs?: number;
      /** In place of `ttlMs`: milliseconds since 1970. */
      expiresAt?: number;
    }
  | { op: "del"; key: Key }
  | { op: "add"; key: Key; delta: number }
  | FileOperation;

/** Condition that must hold when the transaction commits. The version of a key is the id of the transaction that wrote it. */
export type Check =
  | { key: Key; is: "exists" | "absent" }
  | { key: Key; is: "equals"; value: Value }
  | { key: Key; is: "version"; version: string }
  /** No key in the range has come, gone or changed since `scan` answered with this version of it. */
  | { range: Range; is: "rangeUnchanged"; version: string }
  | FileCheck;

/** Keys from `start` on and before `end`. Without a bound: from the first key, or to the last one. */
export type Range = { start?: Key | undefined; end?: Key | undefined };

export type TransactOptions = {
  /**
   * An id of your own, at most 128 characters. What is sent again under the same id runs once and gets the same answer,
   * until 50,000 other transactions have come; then the answer is `unknown` with the code `expired`, and it is not run
   * again. Ids that are no ULIDs are remembered for five million transactions.
   */
  id?: string;
  protocol?: ProtocolName;
  checks?: readonly Check[];
  /** How long to wait, in milliseconds (default 5000). After it the transaction is aborted, or its outcome unknown. */
  deadlineMs?: number;
  /** Ends the wait when it is aborted. A commit under way may still take effect: its outcome is `unknown` then. */
  signal?: Signal | undefined;
  /**
   * Whether to try again within `deadlineMs` (default true) when nothing was written: because a node was away for a moment, or
   * another client held a key, unless there are `checks`. An abort under an id of your own is not tried again.
   */
  retry?: boolean;
  /** Keeps the outcome for stores that have promised: for programs that coordinate them without `t.join`. */
  decision?: DecisionOptions;
};

/** Options of `put`. With `ttlMs`, 1 ms to ten years, the key is deleted after that time; the default is never. */
export type PutOptions = TransactOptions & { ttlMs?: number };

/**
 * Options of `del`. With `existed` it reads the key, and the result says whether there was something. Writes that the program
 * has not awaited may then come after it.
 */
export type DelOptions = TransactOptions & { existed?: boolean };

/** How a transaction ended. An abort is a result, not an exception. */
export type Result =
  /**
   * Durable on every replica that has to store it. With `position`, if it wrote anything: a watch from there goes on
   * after it. `existed` says whether `del` has found something, if it was asked.
   */
  | { outcome: "committed"; txn: string; position?: string; existed?: boolean }
  /** Nothing of it took effect or ever will. */
  | { outcome: "aborted"; txn: string; why: Why }
  /** Outcome not known, it may have committed: ask `outcome(txn)` again. */
  | { outcome: "unknown"; txn: string; why: Why };

/** How a transaction ended. `expired`: too old to be remembered. `not-found`: no such transaction ever ran. */
export type OutcomeAnswer =
  | { outcome: "committed" | "undecided" | "expired" | "not-found"; txn: string }
  | { outcome: "aborted"; txn: string; why: Why };

/** A transaction before a node votes on it. */
export type Proposal = {
  txn: string;
  /** The node that will vote. */
  node: string;
  operations: readonly Operation<Value>[];
  checks: readonly Check[];
};

/**
 * Decides how a node votes: `true` is yes, everything else is no, and a text or the message of an exception is its
 * reason. It is called before anything is locked, for transactions on which the node would otherwise vote yes, and may
 * take until the transaction's deadline. It may be called twice for the same transaction, and must not wait for a
 * transaction on this cluster that needs its own answer.
 */
export type ValidatorFunction = (proposal: Proposal) => boolean | string | Promise<boolean | string>;

/**
 * `silent`: it runs but does not answer, for example because it was stopped with SIGSTOP. `catching-up`: it runs, but
 * does not serve until it is up to date; `reason` names the nodes that it waits for.
 */
export type NodeState = "starting" | "catching-up" | "up" | "silent" | "down" | "held" | "gave-up" | "stopped";

export type NodeStatus = {
  id: string;
  role: "coordinator" | "replica" | "coordinator+replica";
  /** `machine`: it runs on another one. */
  host: "thread" | "process" | "machine";
  pid: number | undefined;
  /** The number of its start: each start raises it. */
  epoch: number | undefined;
  restarts: number;
  /**
   * `held`: crashed on request, waits for `restart`. `gave-up`: its data are damaged or it was restarted too often;
   * `next` says what to do.
   */
  state: NodeState;
  /** Why it is not up. */
  reason?: string;
  /** Advice for a node that does not come back by itself. */
  next?: string;
  /** The point at which it is going to crash, as it was asked to. */
  armed?: CrashPoint;
  /** The rule for its votes, unless that is `always`. */
  validator?: Validator;
  /** Sizes and counts. Only for a node that is up. */
  details?: NodeDetails;
};

/** Sizes of everything in a node that can grow, and counts since its start. */
export type NodeDetails = {
  mailbox: number;
  locks: number;
  readers: number;
  /** Watches that wait for changes. */
  followers: number;
  /** Position up to which a replica can serve all changes. */
  position: string;
  /** Transactions that wait for the verdict of its validator. */
  considering: number;
  outcomes: number;
  keys: number;
  logRecords: number;
  /** Their part of `bytes`, the size of all data. */
  logBytes: number;
  bytes: number;
  turns: number;
  /** Protocol messages sent, without those to clients. */
  messages: number;
  /** Records forced by the protocol. */
  forcedWrites: number;
  /** Durable commits to its disk. */
  flushes: number;
  /** How long the latest 16 flushes took on average, in milliseconds, and the longest of them. */
  flushMs: number;
  slowestFlushMs: number;
  /** When the last flush was, in milliseconds since 1970. */
  flushedAt?: number;
};

export type Status = {
  cluster: string;
  data: string;
  hosts: "threads" | "processes";
  protocol: ProtocolName;
  membership: Membership;
  /** Whether its decisions are in a register. */
  register?: true;
  /** How long the coordinator waits between the phases of a transaction, if it was told to. */
  delayMs?: number;
  /** With membership `up-set`: the node that coordinates, if one serves. */
  leader?: string;
  chaos: boolean;
  url?: string;
  /** Source of the status of a cluster that does not run: its logs or a recording prove how it ended (`ayes debug`). */
  over?: "logs" | "recording";
  nodes: NodeStatus[];
  inDoubt: InDoubtStatus[];
  /** Outcomes that people forced and that are not known to be right yet. */
  forced?: (ForcedOutcome & { txn: string })[];
  /** Verifications and repairs under way, also of files: how many rows or bytes are done, of about how many. */
  tasks?: Task[];
  /** Links that are damaged on purpose. */
  links?: LinkStatus[];
  traffic: Traffic;
  /** Starts, crashes and stops of nodes lately, oldest first. */
  lives: Life[];
};

export type LockStatus = {
  node: string;
  txn: string;
  writes: readonly Key[];
  reads: readonly Key[];
  ranges: readonly Range[];
  /** Files that it writes or relies on, and the folders that they need. */
  files?: readonly string[];
};

/** The `transaction` of a cluster. */
type Run<Joined> = <T>(work: TransactionFunction<T, Joined>, options?: FunctionOptions) => Promise<FunctionResult<T>>;

/** A cluster, embedded (`open`) or reached over a connection (`connect`). */
export interface Cluster<Joined = NoStores>
  extends Store<Joined>,
    Balloting,
    Constraining,
    Keeping,
    Stepping,
    Shareable,
    Disturbing {
  readonly files: Files;
  /** Uploads and downloads in pieces, which `files` is made of. */
  readonly traffic: FileTraffic;
  readonly folders: Folders;
  readonly tracing: Tracing;
  readonly doubt: Doubts;
  /** Outcomes for stores outside of the cluster, which `t.join` uses. */
  readonly decisions: Decisions;
  /** Turns of functions that are run again, which `transaction` uses. */
  readonly turns: Turns;
  /** @deprecated Call `backup()` and `compact()` on the cluster itself. */
  readonly keeping: Keeping;
  /** Adds, removes and replaces replicas while the cluster runs. */
  readonly nodes: Nodes;
  /** Reads one key. Rejects with `blocked` or `timeout` when no answer came in time, `unavailable` when no replica is up. */
  get<T = Value>(key: Key, options?: ReadOptions): Promise<ReadResult<T>>;
  /** Reads several keys at one moment, from one replica, without locks: strictly serializable. Otherwise as `get`. */
  read(keys: readonly Key[], options?: ReadOptions): Promise<ReadResult[]>;
  /**
   * One page of a range, as it was at one moment. Without a prefix or bounds: of all keys. Otherwise as `get`. `scanAll<T>`
   * gives values a type; here TypeScript could not follow a loop that asks for `page.next`.
   */
  scan(query?: ScanQuery, options?: ReadOptions): Promise<ScanPage>;
  /** All entries of a range, page by page: each page is of one moment; all of them are only with `oneMoment`. */
  scanAll<T = Value>(query?: ScanQuery, options?: ScanAllOptions): AsyncIterable<Entry<T>>;
  /**
   * Counts the keys that begin with `prefix`, a text or parts; without one, all keys. Cheaper than reading them. Keys
   * that are written or deleted meanwhile may or may not be counted.
   */
  count(prefix?: Key, options?: ReadOptions): Promise<number>;
  /** Reads keys and ranges at one moment, if all checks in `held` hold at it. The other reads are made of this one. */
  snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot>;
  /**
   * Runs a function that reads and writes, and commits what it wrote if nothing that it read has changed. Otherwise the
   * function runs again: **it may run several times**. So it is strictly serializable, also when it scans, or reads one
   * key and writes another one. Another attempt follows, after a random pause, when nothing was written because of
   * others or of a node that was down; at most `maxAttempts` times and within `deadlineMs`, then the last abort is the
   * result. What the function throws is passed on, and nothing is written. Rejects with `invalid` inside of another
   * transaction function.
   */
  transaction<T>(work: TransactionFunction<T, Joined>, options?: FunctionOptions): Promise<FunctionResult<T>>;
  /**
   * Sets one key to what `change` returns for its value, which is undefined when the key does not exist. `change` may
   * run several times, as in `transaction`, and no other write gets lost. The new value is the `value` of the result.
   */
  update<Old = Value, New = Old>(
    key: Key,
    change: (value: Old | undefined) => Storable<New> | Promise<Storable<New>>,
    options?: FunctionOptions,
  ): Promise<FunctionResult<New>>;
  /** Views the keys that begin with `name` as values of one type: see `Collection`. With a schema it checks them. */
  collection<T = Value>(name: CollectionName): Collection<T, Storable<T>>;
  collection<T, Input>(name: CollectionName, schema: Schema<Input, T>): Collection<T, Input>;
  work<T = Value>(queue: string, handler: JobHandler<T, Run<Joined>>, options?: WorkOptions): JobWorker;
  /** Sets one key, in a transaction of its own. */
  put<T>(key: Key, value: Storable<T>, options?: PutOptions): Promise<Result>;
  /** Deletes one key, in a transaction of its own. */
  del(key: Key, options?: DelOptions): Promise<Result>;
  /**
   * Deletes all keys with a prefix, or of a range, and says how many. Every 1,000 are a transaction of their own: `t.clear` deletes
   * all or none. When one fails after others have committed, it rejects, with their number in the message.
   */
  clear(query: ClearQuery, options?: ClearOptions): Promise<FunctionResult<number>>;
  /**
   * Commits all operations or none. At most 10,000 operations and 1,000 checks, each key at most once among the
   * operations. Rejects with `invalid` or `too-large` for bad input, which changes nothing; an abort is a result.
   */
  transact(operations: readonly Operation[], options?: TransactOptions): Promise<Result>;
  /** How the transaction with this id ended. */
  outcome(txn: string): Promise<OutcomeAnswer>;
  /** Nodes, and transactions in doubt. */
  status(): Promise<Status>;
  /** Metrics in the text format of Prometheus, for a program that serves them with its own. */
  metrics(): Promise<string>;
  /** One page of the keys of a range, as `scan` gives it, without their values. */
  keys(query: ScanQuery, options?: ReadOptions): Promise<KeyPage>;
  /** Keys that start with `prefix`, a text or parts, in order, at most `limit` (default 100). */
  keys(prefix?: Key, limit?: number): Promise<Key[]>;
  /** The keys that transactions have locked, by node. */
  locks(): Promise<LockStatus[]>;
  /** The newest records of a node's log, oldest first, at most `limit` (default 100). */
  log(node: string, limit?: number): Promise<object[]>;
  /** Crashes a node, at once or at a point of a transaction to come. Only with chaos allowed. */
  crash(node: string, plan?: CrashPlan): Promise<void>;
  /** Starts a node that is down, and waits until it serves. */
  restart(node: string): Promise<void>;
  /**
   * Sets the rule or the function that decides the votes of a node, and resolves when the node votes by it. A rule
   * stays until it is replaced, also over restarts; a function lasts as long as this program, and only an embedded
   * cluster takes one. A transaction that is refused is aborted with `vetoed` and the reason. Rejects with `invalid` or
   * `no-such-node` for bad input, which changes nothing, and with `unavailable` when the node does not answer: then it
   * votes by the new rule when it runs again.
   */
  validate(node: string, validator: Rule | ValidatorFunction): Promise<Validator>;
  /** The rule for the votes of a node; `outside` for a function. */
  validator(node: string): Promise<Validator>;
  /**
   * Gives a damaged replica new data, copied from one that is up, and starts it; the others serve meanwhile. Its old
   * folder is kept. A replica that is up and lacks only contents of files gets those alone. A coordinator gets a new log.
   * Rejects with `invalid` for a coordinator that has its log, and for a replica that is up and whole unless forced;
   * with `unavailable` when there is none to copy from.
   */
  repair(node: string, options?: RepairOptions): Promise<Repaired>;
  /** Reads and checks every row and all files of every node, and compares the replicas, while they serve. */
  verify(): Promise<Verification>;
  /** Stops an embedded cluster cleanly, or ends the connection to another one. */
  close(): Promise<void>;
}

/** The API of a cluster, the same whether it is embedded or reached over a connection. */

import type { Rule, Validator } from "../../../actors/data/validator.js";
import type { Aborts, CallResult, WriteResult } from "../aborts.js";
import type { Collection, CollectionName, Schema } from "../collections.js";
import type { Key } from "../composite-keys.js";
import type { Files, FileTraffic } from "../files.js";
import type { Folders } from "../folders.js";
import type { Doubts } from "../in-doubt.js";
import type { CloseOptions, JobHandler, JobWorker, WorkOptions } from "../jobs.js";
import type {
  DelOptions,
  InitialExpiry,
  Operation,
  OutcomeAnswer,
  PutOptions,
  Storable,
  TransactOptions,
  ValidatorFunction,
  Value,
} from "../operations.js";
import type { NoStores } from "../participants.js";
import type { Inferring, QueueInput, Stored, TransactionValue } from "../payloads.js";
import type { Queue } from "../queues.js";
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
} from "../reads.js";
import type { Store } from "../store.js";
import type { ClearOptions, FunctionOptions, TransactionFunction } from "../transactions.js";
import type { Keeping } from "./backups.js";
import type { Balloting } from "./ballots.js";
import type { Constraining } from "./constraints.js";
import type { CrashPlan } from "./crash-points.js";
import type { Decisions } from "./decisions.js";
import type { Disturbing } from "./fault-injection.js";
import type { Nodes } from "./nodes.js";
import type { Repaired, RepairOptions, Verification } from "./repair.js";
import type { Shareable } from "./sharing.js";
import type { LockStatus, Status } from "./status.js";
import type { Stepping } from "./stepping.js";
import type { Tracing } from "./tracing.js";
import type { Turns } from "./turns.js";

type ClusterQueue<T, Input, Joined, Returned, Mode extends Aborts> = Queue<T, Input, Run<Joined, Mode>, Returned, Mode>;
/** The `transaction` of a cluster. */
type Run<Joined, Mode extends Aborts> = <T>(
  work: TransactionFunction<T, Joined>,
  options?: FunctionOptions,
) => Promise<CallResult<T, Mode>>;

/** A cluster of replicas: embedded in this process by `open()`, or reached over the network by `connect()`. */
export interface Cluster<Joined = NoStores, Mode extends Aborts = "throw">
  extends Store<Joined, Mode>,
    Balloting,
    Constraining<Mode>,
    Keeping,
    Stepping,
    Shareable,
    Disturbing {
  /** Files that are stored in the cluster and replicated with its keys. */
  readonly files: Files<Mode>;
  /** Low-level chunked uploads and downloads. Applications normally use `files`. */
  readonly traffic: FileTraffic;
  /** Ordinary folders on the cluster's machine that take part in transactions. */
  readonly folders: Folders<Mode>;
  /** Step-by-step traces of transactions. */
  readonly tracing: Tracing;
  /** Lists and resolves in-doubt transactions. */
  readonly doubt: Doubts;
  /** The low-level decision log for external participants. Applications normally use `t.join()`. */
  readonly decisions: Decisions;
  /** Low-level queues for contended keys. `transaction()` uses them automatically. */
  readonly turns: Turns;
  /** Adds, removes and replaces replicas while the cluster is running. */
  readonly nodes: Nodes;
  /**
   * Reads one key. `value` is undefined if the key does not exist. Rejects with `blocked` or `timeout` when the
   * deadline passes, and with `unavailable` when no replica is up.
   */
  get<T = Value>(key: Key, options?: ReadOptions): Promise<ReadResult<T>>;
  /** Reads up to 1,000 keys from one consistent snapshot, without locking them. Rejects like `get()`. */
  read<T = Value>(keys: readonly Key[], options?: ReadOptions): Promise<ReadResult<T>[]>;
  /**
   * Reads one page of a range from a consistent snapshot. Without a prefix or bounds it reads all keys. Pass the page's
   * `next` to get the following page, or use `scanAll()`. Rejects like `get()`.
   */
  scan<T = Value>(query?: ScanQuery, options?: ReadOptions): Promise<ScanPage<T>>;
  /** Iterates over all entries of a range, page by page. Each page is its own snapshot, unless `oneMoment` is set. */
  scanAll<T = Value>(query?: ScanQuery, options?: ScanAllOptions): AsyncIterable<Entry<T>>;
  /**
   * Counts the keys that start with `prefix`, or all keys. The count comes from one snapshot, and writes go on meanwhile.
   * With `open`, the default deadline of a large count is a minute.
   */
  count(prefix?: Key, options?: ReadOptions): Promise<number>;
  /** Reads keys and ranges from one consistent snapshot. Rejects with `check-failed` if a check in `held` fails. */
  snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot>;
  /**
   * Runs a transaction function, and commits all of its writes or none. Transactions on keys are strictly serializable,
   * including scans. Resolves with the function's return value.
   *
   * **The function may run several times.** It is retried with random backoff when something that it read has changed,
   * or when a node or database was unavailable. After `maxAttempts` or `deadlineMs`, the call rejects with the last abort. If
   * the function throws, nothing is written and the call rejects with that error. Transactions cannot be nested.
   */
  transaction<T, Given = unknown>(
    work: TransactionFunction<T, Joined>,
    options?: Inferring<FunctionOptions, Given>,
  ): Promise<CallResult<TransactionValue<T, Given>, Mode>>;
  /**
   * Runs `work` as if no transaction function were running, and returns its result. Its reads are not checked, and its writes commit by
   * themselves, even if the function aborts or is retried.
   */
  outside<T>(work: () => T): T;
  /**
   * Atomically replaces the value of a key with `change(value)`. The old value is undefined if the key does not exist.
   * As in `transaction()`, `change` may run several times. Resolves with the new value. The key keeps its expiry.
   */
  update<Old = Value, New = Old>(
    key: Key,
    change: (value: Old | undefined) => Storable<New> | Promise<Storable<New>>,
    options?: FunctionOptions & InitialExpiry,
  ): Promise<CallResult<New, Mode>>;
  /** Returns a typed view of the keys that start with `name`. The type is not checked at run time. */
  collection<T = Value>(name: CollectionName): Collection<T, Storable<T>, Mode>;
  /**
   * Returns a typed view of the keys that start with `name`. The schema validates every value that is written or read.
   */
  collection<T, Input>(name: CollectionName, schema: Schema<Input, T>): Collection<T, Input, Mode>;
  /** Returns a typed queue. The type is not checked at run time. A queue name has 1 to 64 letters, digits, `.`, `_` or `-`. */
  queue<T = Value, Returned = unknown>(name: string): ClusterQueue<Stored<T>, QueueInput<T>, Joined, Returned, Mode>;
  /** Returns a typed queue. The schema validates the data of each job when it is sent, and parses it for the handler. */
  queue<T, Input, Returned = unknown>(
    name: string,
    schema: Schema<Input, T>,
  ): ClusterQueue<T, Input, Joined, Returned, Mode>;
  /**
   * Starts a worker that claims jobs from a queue and runs `handler` for each. Any number of workers in any number of
   * processes can share a queue. Delivery is at least once: a job is retried if the handler throws, times out or
   * crashes.
   */
  work<T = Value>(queue: string, handler: JobHandler<Stored<T>, Run<Joined, Mode>>, options?: WorkOptions): JobWorker;
  /** Sets one key, in its own transaction. */
  put<T>(key: Key, value: Storable<T>, options?: PutOptions): Promise<WriteResult<Mode>>;
  /** Deletes one key, in its own transaction. Deleting a key that does not exist also commits. */
  del(key: Key, options?: DelOptions): Promise<WriteResult<Mode>>;
  /**
   * Deletes all keys with a prefix or in a range, and resolves with their number.
   *
   * This is not atomic: it deletes 1,000 keys per transaction. Use `t.clear()` to delete all or none. If a batch fails
   * after others have committed, the call rejects, and the message says how many keys were deleted.
   */
  clear(query: ClearQuery, options?: ClearOptions): Promise<CallResult<number, Mode>>;
  /**
   * Commits a list of operations atomically. The limits are 10,000 operations on keys, 1,000 checks and 16 MiB. Each
   * key may appear in only one operation. Bad input rejects with `invalid` or `too-large`, and nothing is written.
   */
  transact(operations: readonly Operation[], options?: TransactOptions): Promise<WriteResult<Mode>>;
  /** Looks up the outcome of a transaction by its id or idempotency key. Use it after the outcome `unknown`. */
  outcome(txn: string): Promise<OutcomeAnswer>;
  /** Returns the state of each node, the in-doubt transactions and the transaction counts. */
  status(options?: {
    /** For polling at least every two seconds. A node that takes over 400 ms keeps its previous report, and has `unansweredMs`. */
    quick?: boolean;
  }): Promise<Status>;
  /** Reads one page of the keys in a range, like `scan()` but without the values. */
  keys(query: ScanQuery, options?: ReadOptions): Promise<KeyPage>;
  /** Returns the keys that start with `prefix`, in order. `limit` is 1 to 10,000. Without it, 10,000 keys or more reject with `too-large`. */
  keys(prefix?: Key, limit?: number): Promise<Key[]>;
  /** Lists the locks that transactions hold, for each node. */
  locks(): Promise<LockStatus[]>;
  /** Returns the latest records of a node's write-ahead log, oldest first, also if it is down. `limit` is 1 to 10,000. Default: 100. */
  log(node: string, limit?: number): Promise<object[]>;
  /** Crashes a node, immediately or at a crash point of a later transaction. Requires the option `chaos`. */
  crash(node: string, plan?: CrashPlan): Promise<void>;
  /**
   * Starts a node that is down, and resolves when it is serving. A `silent` node is ended first, and a node that responds keeps running.
   * Rejects with `unavailable` for an unreachable node on another machine, and for a node that is stuck on its disk.
   */
  restart(node: string): Promise<void>;
  /**
   * Sets the validator of a node: a rule or a function that decides how the node votes. Resolves when the validator is
   * in effect. A transaction that it rejects is aborted with `vetoed`.
   *
   * A rule is kept across restarts until it is replaced. A function works only with `open()`, and lasts as long as this
   * process. Bad input rejects with `invalid` or `no-such-node` and changes nothing. If the node does not respond, the
   * call rejects with `unavailable`, and the new rule applies once the node is back.
   */
  validate(node: string, validator: Rule | ValidatorFunction): Promise<Validator>;
  /** Returns the validator of a node. A function is reported as the rule `outside`. */
  validator(node: string): Promise<Validator>;
  /**
   * Rebuilds a damaged replica from one that is up, and starts it. The other replicas keep serving, and the old folder
   * is kept. A running replica that lacks only file contents receives just those. A coordinator gets a new log.
   *
   * Rejects with `invalid` for a coordinator whose log is intact, and for an intact running replica unless `force` is
   * set. Rejects with `unavailable` if there is no replica to copy from.
   */
  repair(node: string, options?: RepairOptions): Promise<Repaired>;
  /** Checks every row and file of every node, and compares the replicas. The cluster keeps serving. */
  verify(): Promise<Verification>;
  /** Like `close()`, but hands back the jobs that are still running at the deadline. */
  close(options: CloseOptions): Promise<void>;
  /**
   * Waits for running jobs, then shuts down an embedded cluster or closes the connection to a remote one. Pools that
   * you passed in `stores` stay open.
   */
  close(): Promise<void>;
}

/** A `Cluster` with `aborts: "return"`. Each write resolves with a result whose `outcome` you must check. */
export type ReturningCluster<Joined = NoStores> = Cluster<Joined, "return">;

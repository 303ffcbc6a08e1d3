/**
 * What an engine must provide. An engine holds keys: the embedded cluster, an SQL database, etcd, or a cluster behind a connection.
 * `transactions/store.ts` builds transaction functions, collections, watches and jobs on this interface.
 * `test/contract/engine.test.ts` runs one suite over all engines.
 */

import type { ProtocolName } from "../../actors/transaction.js";
import type { ReturningCluster } from "../api/cluster/cluster.js";
import type { Constraining } from "../api/cluster/constraints.js";
import type { Turns } from "../api/cluster/turns.js";
import type { Key } from "../api/composite-keys.js";
import { AyesError } from "../api/errors.js";
import type { FileTraffic } from "../api/files.js";
import type { Doubts } from "../api/in-doubt.js";
import type { Check, Operation, OutcomeAnswer, Result, Value } from "../api/operations.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../api/reads.js";
import type { ReturningStore } from "../api/store.js";
import type { ChangesPage, ChangesQuery } from "../api/watches.js";
import type { Branches } from "../participants/branches.js";
import type { Coordinator } from "../participants/coordinator.js";
import type { CheckedTransaction } from "../validation/transactions.js";
import type { JobCalls } from "./calls/table.js";

/** Each method but `commit` checks its arguments, and each rejects with `closed` after `close()`. `Store` documents the guarantees. */
export interface Engine {
  /** What messages call the engine, as in "attached folders are not available with etcd". */
  readonly name: string;
  readonly capabilities: Capabilities;
  readonly doubt: Doubts;
  /** `branches` belong to the transaction function that reads. An engine in a database reads through its open branch there. */
  snapshot(query: SnapshotQuery, options?: ReadOptions, branches?: Branches): Promise<Snapshot>;
  /** Makes one attempt. `transactions/writes/` decides whether another one follows. */
  commit(transaction: CheckedTransaction): Promise<Result>;
  changes(query?: ChangesQuery): Promise<ChangesPage>;
  outcome(txn: string): Promise<OutcomeAnswer>;
  close(): Promise<void>;
}

/** The parts of an engine. Only some engines have the optional parts. Jobs and attached folders add parts of their own. */
export type Capabilities = {
  /** The databases and custom participants that `t.join` can enlist. */
  participants?: Coordinator | undefined;
  files: FileTraffic;
  /** For an engine whose connections a transaction function can hold. `current` returns the branches of the function's attempt. */
  functionFiles?: (current: () => Branches | undefined) => FunctionFiles;
  constraints?: Constraining<"return">;
  /** Queues for contended keys. */
  turns?: Turns;
  /** For an engine without `turns`: queues this process behind others that want these keys. Returns undefined if it cannot. */
  lockTurn?: (keys: readonly string[]) => TurnLock | undefined;
  /** Counts keys without reading them. */
  count?: ReturningCluster["count"];
  /** Lists the first keys with a prefix, from one snapshot, even if their values fill several pages. */
  listKeys?: (prefix?: Key, limit?: number) => Promise<Key[]>;
  /** Reads all keys from one snapshot. `scope` is the id of the data. A cluster exports through its backups instead. */
  export?: { scope(): Promise<string>; entries(): AsyncIterable<CopiedEntry> };
  /** Whether the tables for keys exist, for an engine that creates them on the first write. */
  hasTables?: () => Promise<boolean>;
  /** For a cluster behind a connection, whose server hands out the jobs. */
  jobCalls?: JobCalls;
  /** Throws for a transaction that exceeds the engine's limits, so that no participant prepares it. */
  requireFit?: (operations: readonly Operation[], checks: readonly Check[]) => void;
  /** How many operations and checks a batch of writes may have at present. Without it, the engine gets no batches. */
  maxBatchEntries?: () => number;
  /** The least time that a write must have left to join a batch, if a locked key can hold up a batch for longer than usual. */
  minBatchDeadlineMs?: () => number | undefined;
  /** Says what becomes of the node that a failure names. Only an engine with this part has its writes retried during an outage. */
  outlookOf?: (failed: Failed, transaction: CheckedTransaction) => Promise<NodeOutlook>;
  /** Whether the clocks of the writer and the reader decide when a key has expired, instead of one clock in the engine. */
  expiresByClientClocks?: boolean;
  /** Whether a reverse scan costs as much as reading its whole range. */
  sortsReverseScans?: boolean;
  /** Whether an aborted write can be sent again under the same id. */
  forgetsAborts?: boolean;
  /** How long the coordinator was told to wait between the phases, for demonstrations. */
  commitDelayMs?: number;
};

export type Failed = Exclude<Result, { outcome: "committed" }>;

/** `avoided` is a coordinator that new ids do not use. A node that `stays-down` is needed, and does not come back by itself. */
export type NodeOutlook = "avoided" | "stays-down" | undefined;

/** The transfers of one transaction function. */
export type FunctionFiles = {
  traffic: FileTraffic;
  /** Must be called between the function and each commit, with the ids of the staged contents that the commit names. */
  store(ids: readonly string[], count: (bytes: number) => void): Promise<void>;
};

export type TurnLock = {
  /** Resolves when the function may run, with whether another process was in the way. It also resolves after a failure. */
  readonly granted: Promise<boolean>;
  /** Must be called once, also by a function that has stopped waiting. */
  release(): void;
};

/** `expiresAt`: in milliseconds since 1970. The row of a file has `content`, which must be read before the next entry. */
export type CopiedEntry = { key: Key; value: Value; expiresAt?: number; content?: AsyncIterable<Uint8Array> };

type OfEveryCluster = "files" | "constraints" | "turns" | "count" | "listKeys";

/** An engine that consists of nodes: embedded in this process, or behind a connection. */
export interface ClusterEngine extends Engine {
  readonly capabilities: Capabilities & Required<Pick<Capabilities, OfEveryCluster>>;
  readonly admin: ClusterAdmin;
  /** The cluster's default protocol. */
  readonly protocol?: ProtocolName | undefined;
}

/** The calls that inspect and operate a cluster. It is a plain object, so it can be copied with a spread. */
export type ClusterAdmin = Pick<ReturningStore, "metrics"> &
  Omit<ReturningCluster, keyof ReturningStore | keyof Constraining<"return"> | OfEveryCluster | "traffic">;

/** Stands in for a capability that the engine lacks. Only an application without types can call it, and each call says why it fails. */
export function missingCapability<Part extends object>(what: string, { name }: Engine): Part {
  const refuse = () => {
    const detail = `${what} are not available with ${name}. They require a cluster, which \`open\` or \`ayes up\` creates`;
    throw new AyesError("invalid", detail);
  };
  return new Proxy({} as Part, { get: (_, key) => (typeof key === "string" && key !== "then" ? refuse : undefined) });
}

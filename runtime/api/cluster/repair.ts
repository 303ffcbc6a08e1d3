/** Verification and repair of a cluster: options and results. */

import type { Key } from "../composite-keys.js";

/** The progress of a verification or a repair. */
export type Task = {
  /** A description of the task. */
  what: string;
  /** How much is done. */
  done: number;
  /** The estimated total. */
  of: number;
  /** The unit of `done` and `of`. If it is absent, they count rows. */
  unit?: "bytes";
};

/** Options of `repair()`. */
export type RepairOptions = {
  /**
   * Rebuilds the replica even if it is up and has no detectable damage. Default: false. Use it when replicas differ and
   * you know which one is wrong. It also gives up the commits and outcomes that only this replica's old storage has.
   */
  force?: boolean;
};

/** The result of `repair()`. */
export type Repaired = {
  /** The node that was repaired. */
  node: string;
  /** The replica that the data was copied from. Absent if only file contents were repaired. */
  source?: string;
  /** The number of keys. */
  keys: number;
  /** The number of records in the write-ahead log. */
  logRecords: number;
  /** The number of file contents that were copied. */
  contents: number;
  /** Up to 20 files of which no replica has an intact copy. */
  lost?: string[];
  /** Where the node's old folder was moved to. Absent if there was none. */
  kept?: string;
};

/** The result of `verify()`. */
export type Verification = {
  /**
   * True if no row is damaged, all replicas agree, and no file content is missing. A replica that only lags counts as
   * intact.
   */
  whole: boolean;
  /** The result for each node. */
  nodes: NodeVerdict[];
  /** Up to 10 keys on which the replicas disagree. */
  differences: { key: Key; nodes: string[] }[];
};

/** The result of `verify()` for one node. */
export type NodeVerdict = {
  /** The name of the node. */
  node: string;
  /** Whether it was verified as a coordinator or as a replica. */
  role: "coordinator" | "replica";
  /** True if the node has no damage and has all of its data. */
  whole: boolean;
  /**
   * With membership `up-set`: how the replica will receive the commits that it may be missing. Absent if it has them
   * all.
   */
  behind?: string;
  /** The number of keys. */
  keys?: number;
  /** The number of records in the write-ahead log. */
  logRecords?: number;
  /** A checksum of all keys, versions and values. */
  digest?: string;
  /** The number of keys that an undecided transaction has locked here. Their values are not compared. */
  inDoubt?: number;
  /** The number of file contents that were checked. Present only for a replica. */
  contents?: number;
  /** Up to 20 stored contents that no file refers to. They are harmless. */
  orphans?: string[];
  /** Up to 20 errors that were found. */
  damages: { code: string; message: string }[];
  /** How to repair the node. Absent if it is intact. */
  next?: string;
};

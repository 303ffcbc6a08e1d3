/** Reads of keys and ranges: options and results. */

import type { Consistency } from "../../actors/message.js";
import type { Check, Key, Range, Value } from "./operations.js";
import type { Signal } from "./signal.js";

/** Options of reads. */
export type ReadOptions = {
  /**
   * The consistency level. `linearizable` waits for undecided writes to the keys. `committed` returns the replica's
   * last committed value without waiting. Default: `linearizable`.
   */
  read?: Consistency;
  /** The replica to read from. Default: a random one. */
  replica?: string;
  /** The timeout in milliseconds: 1 to 600,000. Default: 5,000. */
  deadlineMs?: number;
  /** Cancels the read, which then rejects with `cancelled`. */
  signal?: Signal | undefined;
};

/** Options of `scanAll()`. */
export type ScanAllOptions = ReadOptions & {
  /**
   * Requires all pages together to form one consistent snapshot, of at most 100,000 entries. Default: false. If the
   * range changes during the scan, iterating rejects with `check-failed`, and you should discard the entries so far.
   */
  oneMoment?: boolean | undefined;
};

/** How a read was served. */
export type Reading = {
  /** The replica that served the read. */
  replica: string;
  /** The consistency level of the read. */
  read: Consistency;
  /** Whether the read had to wait for an undecided write. */
  waited: boolean;
  /** Pass this as `since` to `watch()` to get every later change. Absent when a transaction reads its own write. */
  position?: string;
};

/** The result of reading one key. */
export type ReadResult<T = Value> = Reading & {
  /** The key that was read. */
  key: Key;
  /** The value, or undefined if the key does not exist. */
  value: T | undefined;
  /** The id of the transaction that last wrote the key, or undefined if the key does not exist. */
  version: string | undefined;
};

/** Selects a range of keys, by `prefix` or by `start` and `end`. An empty query selects all keys. */
export type ScanQuery = {
  /** Selects the keys that start with this string, or with these parts of a composite key. */
  prefix?: Key | undefined;
  /** The first key (inclusive). */
  start?: Key | undefined;
  /** The key at which to stop (exclusive). */
  end?: Key | undefined;
  /** The maximum number of entries in a page: 1 to 10,000. Default: 100. A page also ends at about 4 MiB. */
  limit?: number | undefined;
  /** Returns the keys in descending order. Default: false. */
  reverse?: boolean | undefined;
};

/** Selects the keys to delete, by `prefix`, by `start` and `end`, or with `all`. An empty prefix and a bound that is `undefined` are refused. */
export type ClearQuery = Omit<ScanQuery, "limit"> & {
  /** Deletes all keys. It cannot be combined with a prefix or a bound. Default: false. */
  all?: boolean | undefined;
  /** The maximum number of keys to delete. Default: no limit. */
  limit?: number | undefined;
};

/** A key and its value. `version` is the id of the transaction that last wrote it. */
export type Entry<T = Value> = { key: Key; value: T; version: string };

/** One page of a range, from a consistent snapshot. */
export type ScanPage<T = Value> = Reading & {
  /** The entries, in the order of their keys. */
  entries: Entry<T>[];
  /** The part of the range that this page covers, for a `rangeUnchanged` check. */
  range: Range;
  /** The version of that range, for a `rangeUnchanged` check. */
  version: string;
  /** The query for the next page. Absent on the last page. */
  next?: ScanQuery;
};

/** One page of a range, with the keys only. */
export type KeyPage = Omit<ScanPage, "entries"> & { keys: Key[] };

/** One range in a `snapshot()`. With `values: false`, every value is returned as null. */
export type SnapshotScan = ScanQuery & { values?: boolean | undefined };

/** The keys and ranges to read from one consistent snapshot. */
export type SnapshotQuery = {
  /** The keys to read, at most 1,000. */
  keys?: readonly Key[];
  /** The ranges to read, at most 100. Each returns one page. */
  scans?: readonly SnapshotScan[];
  /** Checks that must hold in the same snapshot. If one fails, the call rejects with `check-failed`. */
  held?: readonly Check[];
  /** Also reports when each of `keys` expires. Default: false. */
  expiries?: boolean | undefined;
};

/** The result of `snapshot()`: `entries` for the keys and `pages` for the scans, in the order of the query. */
export type Snapshot = Reading & {
  entries: ReadResult[];
  pages: ScanPage[];
  /** If the query asks for them: when each of its keys expires, in milliseconds since 1970, or null for a key without an expiry. */
  expiries?: (number | null)[];
};

/** Watches: committed changes in their order, from any position on. */

import type { AyesError } from "./errors.js";
import type { Key, Value } from "./operations.js";
import type { Signal } from "./signal.js";

/**
 * Options of `watch()`. A position is a string that identifies a place in the commit order. Results, reads and events
 * have one. It is the same at every replica, and stays valid across restarts.
 */
export type WatchOptions = {
  /** Watches only the keys that start with this string, or with these parts of a composite key. Default: all keys. */
  prefix?: Key | undefined;
  /** The position after which to start, or `"begin"` for the oldest retained change. Default: now. */
  since?: string | undefined;
  /** The replica to watch. Default: any replica, with failover to another. */
  replica?: string | undefined;
  /**
   * Called with an error when the watch is interrupted, for example by a lost connection, and with undefined when it
   * resumes. No change is missed in between.
   */
  onInterruption?: ((why: AyesError | undefined) => void) | undefined;
};

/** The changes of one committed transaction. Each watch gets its own keys and values, and may change them. */
export type WatchEvent<T = Value> = {
  /** Pass this as `since` to resume after this event. */
  readonly position: string;
  /** The transaction id. */
  readonly txn: string;
  /** The changed keys. `value` is undefined for a deleted key. */
  readonly changes: readonly { readonly key: Key; readonly value: T | undefined }[];
};

/** An async iterator over committed changes. It ends when you stop it, or when the cluster is closed. */
export interface Watch<T = Value> extends AsyncIterableIterator<WatchEvent<T>> {
  /** Resolves with the starting position once the watch has started. No later commit is missed. */
  readonly started: Promise<string>;
  /** Stops the watch. Leaving a `for await` loop does the same. */
  return(): Promise<IteratorResult<WatchEvent<T>>>;
}

/** The query of `changes()`. */
export type ChangesQuery = Omit<WatchOptions, "onInterruption"> & {
  /** The approximate maximum number of transactions in the page: 1 to 1,000. Default: 256. */
  limit?: number | undefined;
  /** How long to wait for a change, in milliseconds: 1 to 600,000. Default: 5,000. */
  deadlineMs?: number | undefined;
  /** Cancels the wait. The call then rejects with `cancelled`. */
  signal?: Signal | undefined;
};

/** One page of changes. Pass `position` as `since` to get the next page. */
export type ChangesPage = { readonly events: readonly WatchEvent[]; readonly position: string };

/** The change feed. */
export interface Watching {
  /**
   * Iterates over committed changes in commit order, one event per transaction, without gaps or duplicates. It resumes
   * by itself after crashes, lost connections and restarts. To resume in another process, pass the last position as
   * `since`.
   *
   * Iterating rejects with `watch-too-old` if the next change is no longer retained, with `invalid` for a position of
   * another cluster, and with `no-cluster` if a different cluster now answers at the address.
   */
  watch<T = Value>(options?: WatchOptions): Watch<T>;
  /** Long-polls for one page of changes. Without `since`, it returns only the current position. */
  changes(query?: ChangesQuery): Promise<ChangesPage>;
}

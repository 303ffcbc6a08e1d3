/** The storage of a node: committed data, the log, and durable commits of both. */

import type { LogRecord } from "../actors/record.js";
import type { ChangeQuery, ChangesFound, Effect, Entry, Key, KeyRange, Reach, Stored } from "../actors/transaction.js";

/** All that one turn makes durable. It takes effect as a whole or not at all. */
export type Batch = {
  records: readonly LogRecord[];
  writes: readonly Effect[];
  /** How far the node has come; unchanged if absent. */
  reach?: Reach;
};

export interface Storage {
  /** The incarnation that began with this opening. It is durable, and higher than all before. */
  readonly epoch: number;
  /** How far the node had come at the last commit. */
  readonly reach: Reach;
  /** Reads a committed value. Throws `Broken` (`corrupt-data`) rather than return a damaged one. */
  get(key: Key): Stored | undefined;
  /** Lists the keys with a prefix, in order. */
  keys(prefix: string, limit: number): Key[];
  /** Returns changes in the order of their positions, as long as they are kept. */
  changes(query: ChangeQuery): ChangesFound;
  /** Reads the first entries of a range in order, or in reverse the last ones, last one first. */
  scan(range: KeyRange, limit: number, reverse?: boolean): Entry[];
  /** Reads the log, oldest record first, without superseded records. Throws `Broken` (`corrupt-log`). */
  replay(): Iterable<LogRecord>;
  /**
   * Appends the records, drops what they supersede, and changes the data, after all that was taken before. On disk when
   * it returns. Throws `Broken`: `storage-failed` when the disk refused (nothing of the batch is visible), `fenced` when
   * another incarnation has opened this store. After that it must not be used any more.
   */
  commit(batch: Batch): void;
  /** Lets a batch take effect at once. It becomes durable with the next commit; a crash before that takes it back. */
  take(batch: Omit<Batch, "reach">): void;
  /** Whether something has taken effect that is not durable. */
  readonly owes: boolean;
  /** Whether so much waits in the journal or in memory that it should be put in its place. */
  readonly isBehind: boolean;
  /** The last frame of the journal. Other threads may read up to that. */
  readonly frame: number;
  /** Puts everything in its place, durably. */
  settle(): void;
  /**
   * Returns the bytes that may be prepared. When they are few, the storage first frees what it can do without, and fills its
   * reserve. A report leaves the reserve alone, because another node may have just freed that room for its compaction.
   */
  room(isReport?: boolean): number;
  /** The same for writes that free space, which may use the reserve. */
  spare(): number;
  /** Whether the reserve is being used up, as `room` has found: the log has to become shorter. */
  readonly lean: boolean;
  /** Figures for people. */
  stats(): StorageStats;
  close(): void;
}

/** `keys`: only those of users; `logBytes`: a part of `bytes`. */
export type StorageStats = { keys: number; logRecords: number; logBytes: number; bytes: number };

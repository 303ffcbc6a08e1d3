/** Backups of a cluster, and compaction of its nodes. */

import type { Membership } from "./shape.js";

/** The result of `compact()` for one node. */
export type Compacted = {
  /** The name of the node. */
  node: string;
  /** The size of the node's storage before compaction, in bytes. */
  before: number;
  /** The size of the node's storage after compaction, in bytes. */
  after: number;
  /** How long the node was unavailable, in milliseconds. */
  awayMs: number;
};

/** Options for restoring a backup into a new cluster. */
export type RestoreOptions = {
  /** The number of replicas in the new cluster: 1 to 9. Default: as in the original cluster. */
  replicas?: number | undefined;
  /** The membership of the new cluster. Default: as in the original cluster. */
  membership?: Membership | undefined;
};

/** The result of restoring a backup. */
export type Restored = {
  /** The id of the new cluster. */
  cluster: string;
  /** The id of the cluster that was backed up. */
  source: string;
  /** When the backup was taken, in milliseconds since 1970. */
  takenAt: number;
  /** The names of the new replicas. */
  replicas: string[];
  /** The number of restored keys. */
  keys: number;
  /** The number of restored files. */
  files: number;
  /** Whether the server of the new cluster refuses every client until you add a token. */
  requiresTokens: boolean;
};

/** Backup and compaction of a cluster. */
export interface Keeping {
  /**
   * Streams a consistent backup of the running cluster. Write the bytes to a file, and restore it with `ayes restore`.
   * The backup contains every transaction that was acknowledged before the first chunk was requested, and no partial
   * transactions. Iterating rejects with `blocked` if a transaction stays undecided.
   */
  backup(): AsyncIterable<Uint8Array>;
  /**
   * Rewrites the storage of one node, or of each node in turn, to give free space back to the file system. A node is
   * unavailable while it is compacted, so with membership `all` writes abort with `unavailable` during that time.
   */
  compact(node?: string): Promise<Compacted[]>;
}

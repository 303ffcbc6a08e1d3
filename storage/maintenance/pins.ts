/** Keeps a store's owner from reusing the pages that a snapshot reads. */

import { fstatSync } from "node:fs";
import { type Access, pin } from "../lmdb/environment.js";
import { DataFile } from "../lmdb/table-pages.js";
import { soundMeta } from "../lmdb/tree.js";

export type Pin = { inode: string; release(): void };

/**
 * Pins a store for a reader in another process. A process with nodes in threads has to do that itself. It loses LMDB's locks whenever
 * any of its code reads LMDB's lock file, and another process that opened the lock file would then reset it under the nodes.
 */
export function pinForReader(folder: string): Pin {
  const file = new DataFile(folder);
  try {
    return pinOf(file, "write");
  } finally {
    file.close();
  }
}

/** Returns undefined if another process holds a pin of this file, which a repair or a compaction may have replaced since. */
export function ownPin(file: DataFile, pinned: string | undefined): Pin | undefined {
  return pinned === inodeOf(file) ? undefined : pinOf(file, "read");
}

function pinOf(file: DataFile, access: Access): Pin {
  // The library must not open damaged meta pages.
  soundMeta(file.descriptor);
  return { inode: inodeOf(file), release: pin(file.folder, access) };
}

function inodeOf({ descriptor }: DataFile): string {
  return String(fstatSync(descriptor, { bigint: true }).ino);
}

/** Checks that a disk has room for one more copy of a store. */

import { existsSync, realpathSync, statfsSync } from "node:fs";
import { dirname } from "node:path";
import { fileOf } from "../../../storage/lmdb/environment.js";
import { usedBytes } from "../../../storage/lmdb/free-pages.js";
import { isFull } from "../../../storage/lmdb/space.js";
import { isOutOfSpace } from "../../../storage/system.js";
import { AyesError } from "../../api/errors.js";
import { messageOf, tryOr } from "../../support/thrown-values.js";

/** Bytes to leave free beside a copy that stays. */
const RESERVE_BYTES = 64 * 1024 * 1024;
/** What new storage takes at its first start, for its journal and its own reserve. */
const START_BYTES = 2 * 1024 * 1024;

/**
 * Returns `disk-full` for a failed write to `folder` if its disk has no room, and any other error as it is. LMDB reports a short write as
 * an I/O error, so call this before any clean-up frees space.
 */
export function orDiskFull(error: unknown, folder: string, outcome: string): unknown {
  if (error instanceof AyesError || !(isOutOfSpace(error) || tryOr(false, () => isFull(folder)))) return error;
  return new AyesError("disk-full", `the disk of ${folder} is full (${messageOf(error)}). ${outcome}`);
}

/** The bytes that a copy of the keys and the log of a store takes. */
export function storeBytes(folder: string): number {
  return existsSync(fileOf(folder)) ? usedBytes(fileOf(folder)).held : 0;
}

/** Throws `disk-full` unless there is room for a copy of the store in `source`. The folder `parent` may be still to be made. */
export function requireRoom(source: string, parent: string, reserve = RESERVE_BYTES): void {
  requireBytes(storeBytes(source), parent, reserve);
}

/** Writes may stand still until a repair has ended, so a small copy need not leave more room than it takes. */
export function reserveBeside(needed: number): number {
  return Math.min(START_BYTES + needed, RESERVE_BYTES);
}

export function requireRoomToRepair(needed: number, parent: string): void {
  requireBytes(needed, parent, reserveBeside(needed));
}

export function requireBytes(needed: number, parent: string, reserve = RESERVE_BYTES): void {
  let disk = parent;
  while (!existsSync(disk)) disk = dirname(disk);
  disk = realpathSync(disk);
  const { bavail, bsize } = statfsSync(disk);
  const room = Math.max(0, bavail * bsize - reserve);
  if (room < needed)
    throw new AyesError(
      "disk-full",
      `a copy of the node's storage needs ${needed} bytes, but only ${room} bytes of disk space are available in ${disk}${disk === parent ? "" : ` (for ${parent})`}. Nothing was changed`,
    );
}

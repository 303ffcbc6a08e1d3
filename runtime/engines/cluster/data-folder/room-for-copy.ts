/** Checks that a disk has room for one more copy of a store. */

import { existsSync, realpathSync, statfsSync } from "node:fs";
import { dirname } from "node:path";
import { fileOf } from "../../../../storage/lmdb/environment.js";
import { usedBytes } from "../../../../storage/lmdb/free-pages.js";
import { AyesError } from "../../../api/errors.js";

/** Bytes to leave free beside a copy that stays. */
const RESERVE_BYTES = 64 * 1024 * 1024;

/**
 * Throws `disk-full` unless there is room for a copy of the store in `source`. The folder `parent` may be still to be
 * made.
 */
export function requireRoom(source: string, parent: string, reserve = RESERVE_BYTES): void {
  const disk = realpathSync(existsSync(parent) ? parent : dirname(parent));
  const { bavail, bsize } = statfsSync(disk);
  const needed = existsSync(fileOf(source)) ? usedBytes(fileOf(source)).held : 0;
  const room = Math.max(0, bavail * bsize - reserve);
  if (room < needed)
    throw new AyesError(
      "disk-full",
      `a copy of the node's storage needs ${needed} bytes, but only ${room} bytes of disk space are available in ${disk}${disk === parent ? "" : ` (for ${parent})`}. Nothing was changed`,
    );
}

/** Checks that the disk has room to upgrade the storage of nodes, while the earlier version can still open it. */

import { statfsSync, statSync } from "node:fs";
import { EXPIRIES } from "../../../actors/data/expiry.js";
import { hasOlderFormat } from "../../../storage/guard.js";
import { fileOf, PAGE_BYTES } from "../../../storage/lmdb/environment.js";
import { usedBytes } from "../../../storage/lmdb/free-pages.js";
import { PageReader } from "../../../storage/lmdb/page-reader.js";
import { AyesError } from "../../api/errors.js";

const MIB = 1024 * 1024;
/** The journal of a node, its small files and its least reserve. */
const START_BYTES = 2 * MIB;
/** The pages that the steps of a migration copy before LMDB can reuse the originals. */
const COPIED_BYTES = 32 * MIB;
/** A value that gets its expiry can split its page, and the migration also rewrites a page of the index. */
const BYTES_PER_EXPIRY = 2 * PAGE_BYTES;

type Need = { folder: string; disk: number; bytes: number };

/**
 * Throws `disk-full` unless the nodes in all these folders can be upgraded. It must run before any of them starts, because one
 * upgraded node makes the earlier version refuse the whole cluster.
 */
export function requireRoomForUpgrade(folders: readonly string[]): void {
  const needs = folders.flatMap(needOf);
  for (const { folder, disk } of needs) {
    const needed = needs.reduce((sum, other) => sum + (other.disk === disk ? other.bytes : 0), 0);
    const { bavail, bsize } = statfsSync(folder);
    if (bavail * bsize >= needed) continue;
    const [neededMib, freeMib] = [Math.ceil(needed / MIB), Math.floor((bavail * bsize) / MIB)];
    throw new AyesError(
      "disk-full",
      `upgrading the data of an earlier version needs ${neededMib} MiB on the disk of ${folder}, but only ${freeMib} MiB are free. Nothing was changed`,
    );
  }
}

/** Returns a generous estimate, or nothing for a node that needs no upgrade. */
function needOf(folder: string): Need[] {
  try {
    if (!hasOlderFormat(folder)) return [];
    const { held } = usedBytes(fileOf(folder));
    const bytes = START_BYTES + Math.min(held, COPIED_BYTES) + growthOf(folder, held);
    return [{ folder, disk: statSync(folder).dev, bytes }];
  } catch {
    // The node reports missing or damaged storage when it starts.
    return [];
  }
}

/** The expiries can at most double the `held` bytes, so the scan of their index stops there. */
function growthOf(folder: string, held: number): number {
  const reader = new PageReader(folder);
  try {
    if (!reader.renew()) return held;
    let bytes = 0;
    for (const _row of reader.range(EXPIRIES, false)) {
      bytes += BYTES_PER_EXPIRY;
      if (bytes >= held) return held;
    }
    return bytes;
  } finally {
    reader.close();
  }
}

/** Copies a replica's storage on a simulated disk, as `maintenance/copy.ts` does for LMDB. */

import { COPY_LEAP, isCopied } from "../actors/changes/copy.js";
import type { LogRecord } from "../actors/record.js";
import { LOG, MemoryStorage, PROGRESS, type Progress } from "./memory.js";
import type { MemoryDisk, Row } from "./memory-disk.js";

/** `epoch`: the last epoch of the storage that the copy replaces. */
export function copyForReplica(source: MemoryDisk, epoch: number): MemoryDisk {
  const disk = source.copy();
  // Opening the storage moves its journal into the rows.
  const { reach } = new MemoryStorage(disk);
  disk.journals.clear();
  const contentOf = ({ place, content }: Row): unknown => {
    if (place === PROGRESS)
      return { ...(content as Progress), epoch, reach: { ...reach, clock: reach.clock + COPY_LEAP } };
    return place.startsWith(LOG) ? (content as LogRecord[] | undefined)?.filter(isCopied) : content;
  };
  disk.replace(disk.rows().map((row) => ({ ...row, content: contentOf(row) })));
  return disk;
}

/** The next start on this disk has the epoch after `epoch`. */
export function setEpoch(disk: MemoryDisk, epoch: number): void {
  disk.replace(
    disk
      .rows()
      .map((row) => (row.place === PROGRESS ? { ...row, content: { ...(row.content as Progress), epoch } } : row)),
  );
}

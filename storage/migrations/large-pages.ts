/**
 * Converts a data file with pages larger than `PAGE_BYTES`, which earlier releases have created on some systems. The copy has the
 * same rows, including `progress`, so the journal still belongs to it. A crash leaves either the old file or the new one.
 */

import { closeSync, mkdirSync, statfsSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { checkProgress, MARK_FILE, MarkWriter, type Progress, readMark } from "../guard.js";
import { raiseEpoch } from "../journal-recovery.js";
import { bytesOf, fileOf, openEnvironment, PAGE_BYTES } from "../lmdb/environment.js";
import { fencedAtStart } from "../lmdb/fence.js";
import { newestMeta, usedBytes } from "../lmdb/free-pages.js";
import type { LmdbOptions } from "../lmdb/options.js";
import { addReserve, isFull, reserveFor, sharesDisk } from "../lmdb/space.js";
import { DataFile, keyOf, tablesAt } from "../lmdb/table-pages.js";
import { type Cell, numberOf, soundMeta, TABLES } from "../lmdb/tree.js";
import { mebibytes, stampOfWhole } from "../lmdb/untouched.js";
import { adopt, pages, StoreDraft } from "../maintenance/store-draft.js";
import { flushFile, isOutOfSpace, openLocked, removePath } from "../system.js";

/** In the node's folder. It holds the copy, and a lock against an earlier process of this node that is still converting. */
const WORK = "converting";
const DRAFT = "draft";
/** A row that is too long to share a small page can take twice its length. */
const GROWTH = 2;

/** Without room for the copy, the store keeps its file, so that its data can still be read and deleted. */
export function convertLargePages(options: LmdbOptions): void {
  const { folder, others = [], report } = options;
  const work = join(folder, WORK);
  if (!hasLargePages(folder)) return removePath(work);
  const { held: bytes } = usedBytes(fileOf(folder));
  // The nodes on one disk start at the same time.
  const sharers = [folder, ...others.filter((other) => sharesDisk(folder, other))];
  const lacking = (): number => {
    const { bavail, bsize } = statfsSync(folder);
    return sharers.reduce((sum, node) => sum + roomStillNeeded(node), 0) - bavail * bsize;
  };
  try {
    const isConverted = locked(folder, work, (draft) => {
      removePath(draft);
      if (lacking() > 0) return false;
      const says = `converts ${mebibytes(bytes)} of its storage to pages of 4 KiB`;
      report?.({ level: "info", event: "storage-conversion", says, bytes });
      convert(options, draft);
      return true;
    });
    if (isConverted) return;
  } catch (error) {
    if (!isOutOfSpace(error)) throw error;
  }
  const says = `cannot convert its storage to pages of 4 KiB, so a write can stop it. Free ${mebibytes(Math.max(1, lacking()))} more on the disk of ${folder}, and restart it`;
  report?.({ level: "warn", event: "storage-not-converted", says, bytes });
}

function roomStillNeeded(node: string): number {
  try {
    if (!hasLargePages(node)) return 0;
    const { held } = usedBytes(fileOf(node));
    const copied = statSync(fileOf(join(node, WORK, DRAFT)), { throwIfNoEntry: false })?.size ?? 0;
    return GROWTH * held + reserveFor(held) - copied;
  } catch {
    // That node reports its missing or damaged storage itself.
    return 0;
  }
}

function hasLargePages(folder: string): boolean {
  const file = new DataFile(folder);
  try {
    return (newestMeta(file.descriptor)?.pageSize ?? 0) > PAGE_BYTES;
  } finally {
    file.close();
  }
}

function locked(folder: string, work: string, convert: (draft: string) => boolean): boolean {
  const path = join(work, "lock");
  mkdirSync(work, { recursive: true, mode: 0o700 });
  writeFileSync(path, "", { flag: "a", mode: 0o600 });
  const lock = openLocked(path);
  if (!lock) throw fencedAtStart(folder);
  try {
    return !hasLargePages(folder) || convert(join(work, DRAFT));
  } catch (error) {
    // LMDB reports a short write as an I/O error.
    if (isFull(folder)) return false;
    throw error;
  } finally {
    closeSync(lock.file);
    removePath(work);
  }
}

function convert(options: LmdbOptions, draft: string): void {
  const { folder } = options;
  stampOfWhole(options, true);
  const progress = fenced(options);
  copy(options, draft, progress);
  // The mark is replaced first, so it has to fit both files.
  const bytes = Math.min(bytesOf(draft), bytesOf(folder));
  addReserve(draft);
  const mark = new MarkWriter(draft);
  const frame = readMark(folder)?.frame;
  mark.write({ commits: progress.commits, bytes, ...(frame && { frame }) });
  mark.close();
  flushFile(join(draft, MARK_FILE));
  adopt(folder, draft);
}

/** An earlier process of this node may still be running, and must not commit to the old file after it was copied. */
function fenced({ folder, identity, sinceEpoch = 0 }: LmdbOptions): Progress {
  const environment = openEnvironment(folder, "write");
  try {
    const [found, mark] = [environment.root.get("progress"), readMark(folder)];
    checkProgress(folder, identity, found, { mark, sinceEpoch });
    if (!found) throw new RangeError('the row "progress" is missing');
    return raiseEpoch(folder, environment, { ...found, epoch: found.epoch + 1 }, mark);
  } finally {
    void environment.root.close();
  }
}

function copy({ folder, identity, aside = (read) => read() }: LmdbOptions, target: string, progress: Progress): void {
  const draft = new StoreDraft(target);
  const file = new DataFile(folder);
  try {
    const tables = tablesAt(file, soundMeta(file.descriptor));
    for (const name of TABLES) {
      const batches = pages(tables[name].cellsFrom(Buffer.alloc(0)))[Symbol.iterator]();
      for (let rows: Row[] | undefined = []; rows;) {
        if (name === "data") draft.putData(rows.map(({ cell, value }) => ({ key: keyOf(cell), value })));
        else
          draft.put(
            name,
            rows.map(({ cell, value }) => ({ key: numberOf(cell), value })),
          );
        // The node's thread can be ended while it reads the next rows.
        aside(() => (rows = batches.next().value));
      }
    }
    draft.finish(identity, progress);
  } catch (error) {
    draft.abandon();
    throw error;
  } finally {
    file.close();
  }
}

type Row = { cell: Cell; value: Buffer };

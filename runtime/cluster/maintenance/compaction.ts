/**
 * Compacts the store of a node: copies all of it, promises and outcomes too, without the free pages, and checks each row. For
 * the other nodes it was only down for a while.
 */

import { join } from "node:path";
import { bytesOf, fileOf } from "../../../storage/lmdb/environment.js";
import { usedBytes } from "../../../storage/lmdb/free-pages.js";
import { addReserve, dropReserve, reserveFor } from "../../../storage/lmdb/space.js";
import type { Target } from "../../../storage/maintenance/snapshot.js";
import { adopt } from "../../../storage/maintenance/store-draft.js";
import { isHeld, removePath, unlessHeld } from "../../../storage/system.js";
import type { Compacted } from "../../api/cluster/backups.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import { type NodeSpec, targetOf } from "../../nodes/node-spec.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { heldError } from "../../validation/held-files.js";
import { orDiskFull, requireRoom } from "../data-folder/room-for-copy.js";
import { storedSpecsOf } from "../data-folder/specs.js";
import { Examiner, type Examiners } from "../examiner/examiner.js";
import { withLockedFolder } from "./folder-checks.js";

/** The copy, in the folder of the node. One that a crash has left is replaced by the next. */
const DRAFT = "compact";
/** Left free beside the copy. */
const RESERVE_BYTES = 128 * 1024;
/** A store with less free space is left as it is: so many bytes, or this part of it. Its reserve counts as free. */
const LITTLE_BYTES = 1024 * 1024;
const LITTLE_PART = 4;

export type CompactionParts = { supervisor: Supervisor; examiners: Examiners };

/** The others serve meanwhile, as after a crash. A node whose store would not shrink goes on. */
export async function compactNode(node: string, { supervisor, examiners }: CompactionParts): Promise<Compacted> {
  const known = supervisor.children().find(({ spec }) => spec.self === node);
  // On a full disk a store that is measured drops what it can do without.
  await known?.host?.control.call((control) => control.measured()).catch(() => undefined);
  if (known && !canCopy(known.spec.folder)) return { node, ...unchanged(known.spec.folder), awayMs: 0 };
  return examiners.start().closeAfter(async (examiner) => {
    await examiner.ready;
    if (known && !(await canShrink(targetOf(known.spec), examiner))) {
      return { node, ...unchanged(known.spec.folder), awayMs: 0 };
    }
    const leftAt = Date.now();
    const release = await supervisor.keepDown(node, "being compacted");
    let scrubbed = false;
    const sizes = { before: 0, after: 0 };
    try {
      const child = supervisor.children().find(({ spec }) => spec.self === node);
      if (child) Object.assign(sizes, await compact(targetOf(child.spec), examiner));
      scrubbed = true;
    } finally {
      await release(false, scrubbed);
    }
    // The node makes itself a new reserve.
    const after = known ? bytesOf(known.spec.folder) : 0;
    return { node, before: Math.max(sizes.before, after), after, awayMs: Date.now() - leftAt };
  });
}

/** Compacts all stores of a data folder that is not in use. Rejects with `no-cluster` when there is none, `in-use` when it is open. */
export function compactFolder(folder: string): Promise<Compacted[]> {
  return withLockedFolder(folder, () => oneByOne(storedSpecsOf(folder), compactStopped));
}

async function compactStopped(spec: NodeSpec): Promise<Compacted> {
  const node = spec.self;
  if (!canCopy(spec.folder)) return { node, ...unchanged(spec.folder), awayMs: 0 };
  return { node, ...(await new Examiner().closeAfter((examiner) => compact(targetOf(spec), examiner))), awayMs: 0 };
}

/** Tries those that lack room once more in the end: the others may have freed some. */
export async function oneByOne<Item>(
  items: readonly Item[],
  work: (item: Item) => Promise<Compacted>,
): Promise<Compacted[]> {
  const done: Compacted[] = [];
  const late: Item[] = [];
  for (const item of items) {
    try {
      done.push(await work(item));
    } catch (error) {
      if (asAyesError(error).code !== "disk-full" || items.length === 1) throw error;
      late.push(item);
    }
  }
  for (const item of late) done.push(await work(item));
  return done;
}

/** False when there is no room for a copy, and no need of one. Throws `disk-full` when there is need. */
function canCopy(folder: string): boolean {
  const { held, end } = usedBytes(fileOf(folder));
  try {
    // The copy may take the reserve of the store.
    requireRoom(folder, folder, RESERVE_BYTES - Math.max(0, bytesOf(folder) - end));
    return true;
  } catch (error) {
    if (hasLittleFree(folder, held)) return false;
    const { code, message } = asAyesError(error);
    throw new AyesError(
      code,
      `${message}. Even without compaction, new writes reuse the free space inside the storage`,
    );
  }
}

function hasLittleFree(folder: string, held: number): boolean {
  return bytesOf(folder) - held < Math.max(LITTLE_BYTES, bytesOf(folder) / LITTLE_PART);
}

/** Whether a new store would be smaller. Where few pages are free, only a copy tells: their rows may lie far apart. */
async function canShrink(target: Target, examiner: Examiner): Promise<boolean> {
  const { folder } = target;
  if (!hasLittleFree(folder, usedBytes(fileOf(folder)).held) || !hasRoom(folder)) return true;
  const draft = join(folder, DRAFT);
  await examiner.open(target);
  try {
    await examiner.compact(draft);
    return isSmaller(bytesOf(draft), bytesOf(folder));
  } finally {
    unlessHeld(() => removePath(draft));
  }
}

/** Whether a copy fits beside a store that keeps its reserve. By default, there must be plenty of room for a node that goes on. */
function hasRoom(folder: string, spareBytes?: number): boolean {
  try {
    requireRoom(folder, folder, spareBytes);
    return true;
  } catch {
    return false;
  }
}

function isSmaller(after: number, before: number): boolean {
  return after + reserveFor(after) < before;
}

function unchanged(folder: string): Pick<Compacted, "before" | "after"> {
  return { before: bytesOf(folder), after: bytesOf(folder) };
}

async function compact(target: Target, examiner: Examiner): Promise<Pick<Compacted, "before" | "after">> {
  const { folder } = target;
  const draft = join(folder, DRAFT);
  const before = bytesOf(folder);
  // Another program can take the reserve, so the node gives it up only if the copy needs it and free pages can stand in for it.
  const { held, end } = usedBytes(fileOf(folder));
  const isTight = !hasRoom(folder, RESERVE_BYTES + reserveFor(held));
  if (isTight && end - held < reserveFor(held)) return unchanged(folder);
  if (isTight) dropReserve(folder);
  await examiner.open(target);
  try {
    await examiner.compact(draft);
    const after = bytesOf(draft);
    if (!isSmaller(after, before)) return { before, after: before };
    if (!isTight) addReserve(draft);
    adopt(folder, draft);
    return { before, after };
  } catch (error) {
    const state = "The storage is intact, and was not compacted";
    throw isHeld(error) ? heldError(`the storage in ${folder}`, error, state) : orDiskFull(error, folder, state);
  } finally {
    unlessHeld(() => removePath(draft));
  }
}

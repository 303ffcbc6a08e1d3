/**
 * Replaces the storage of a node by a draft, in several steps. After a crash, the next start finishes them or takes them back.
 *
 * For a plain folder, the complete draft gets the name `ID.new`. From then on it takes the folder's place if nothing stands there,
 * and is thrown away if the old folder still does.
 *
 * A symbolic link or a mount point puts a node on its own disk, so that folder stays and its entries are exchanged. The complete
 * draft is named `.new` while the old entries leave, and `.placing` while its own entries move in. The identity file leaves first
 * and arrives last, so no node opens a mixture of both.
 */

import { closeSync, existsSync, lstatSync, mkdirSync, readdirSync, renameSync } from "node:fs";
import { basename, dirname, join, sep } from "node:path";
import type { Became } from "../../../actors/changes/steps.js";
import { isPlacedAtRestart } from "../../../actors/changes/work.js";
import type { NodeId } from "../../../actors/transaction.js";
import { keepContents } from "../../../storage/contents/kept-contents.js";
import { IDENTITY_FILE } from "../../../storage/guard.js";
import { prepareStart } from "../../../storage/maintenance/store-draft.js";
import { handOver } from "../../../storage/ownership.js";
import {
  flushFolder,
  isHeld,
  isOutOfSpace,
  openLocked,
  removePath,
  replaceFile,
  retryHeldSync,
} from "../../../storage/system.js";
import { AyesError } from "../../api/errors.js";
import { messageOf, tryOr } from "../../support/thrown-values.js";
import { heldError } from "../../validation/held-files.js";
import { hasOwnDisk } from "../data-folder/own-disk.js";
import { orDiskFull, requireRoomToRepair } from "../data-folder/room-for-copy.js";

const COMPLETE = ".new";
const PLACING = ".placing";
/** The entries of a node's storage besides its identity. The root of a disk may have others, such as `lost+found`. */
const STORED = /^(mark|stale|lmdb|contents|staged|journal-\d+)$/;
const NOT_REPLACED = "The storage was not replaced";
const MAYBE = { throwIfNoEntry: false } as const;

export function draftOf(folder: string): string {
  return hasOwnDisk(folder) ? join(folder, ".draft") : `${folder}.draft`;
}

/** MEM13. Gives the draft the contents of the old storage, which may be the only copies of files. */
export async function inheritContents(folder: string): Promise<void> {
  const draft = draftOf(folder);
  await keepContents(folder, draft, (bytes) => requireRoomToRepair(bytes, draft)).catch((error: unknown) => {
    throw orDiskFull(error, draft, NOT_REPLACED);
  });
}

/** Call this before `place`, so that the old storage stays if the disk has no room for the start of the new storage. */
export async function prepareDraft(folder: string): Promise<void> {
  await inheritContents(folder);
  try {
    prepareStart(draftOf(folder));
  } catch (error) {
    throw orDiskFull(error, draftOf(folder), NOT_REPLACED);
  }
}

/** Frees the space of a draft that was not placed. If that fails, the next start or the next draft removes it. */
export function discardDraft(folder: string): void {
  tryOr(undefined, () => removePath(draftOf(folder)));
}

/** Puts the draft in its place. Returns where the old storage is kept, under a name that says what became of it. */
export function place(folder: string, became: Became): string | undefined {
  try {
    // The hand-over at the end of a command does not follow the link to a node's own disk.
    handOver(draftOf(folder));
    if (!hasOwnDisk(folder)) return exchangeFolder(folder, became);
    for (const name of [PLACING, COMPLETE]) removePath(join(folder, name));
    move(draftOf(folder), join(folder, COMPLETE));
    return exchangeEntries(folder, became);
  } catch (error) {
    if (isHeld(error)) throw heldError(`a file in ${folder}`, error, "The new storage is not in use");
    const code = isOutOfSpace(error) ? "disk-full" : "not-writable";
    throw new AyesError(code, `cannot move the new storage into ${folder}: ${messageOf(error)}`);
  }
}

/** Finishes or takes back what a crash has left half done. Call it before any node starts. */
export function finishPlacements(folder: string, members: readonly NodeId[]): void {
  const parent = join(folder, "nodes");
  if (!existsSync(parent)) return;
  for (const name of readdirSync(parent)) {
    const [node = "", rest] = name.split(".");
    const hasStorage = lstatSync(join(parent, node), MAYBE) !== undefined;
    if (isPlacedAtRestart({ isComplete: rest === "new", isMember: members.includes(node), hasStorage }))
      move(join(parent, name), join(parent, node));
    else if (rest === "new" || rest === "draft") removePath(join(parent, name));
  }
  // One failed disk must not keep the cluster from opening. Its node reports the failure when it starts.
  for (const node of members) tryOr(undefined, () => finishEntries(join(parent, node)));
}

/** Whether a repair has kept the old storage of a node since this time. A crash can leave an empty folder, which does not count. */
export function wasRepairedSince(folder: string, since: number): boolean {
  const [parent, prefix] = hasOwnDisk(folder) ? [folder, ""] : [dirname(folder), `${basename(folder)}.`];
  const isRecent = (name: string): boolean =>
    name.startsWith(`${prefix}damaged-`) && name >= prefix + stamped("damaged", since);
  return readdirSync(parent).some((name) => isRecent(name) && existsSync(join(parent, name, IDENTITY_FILE)));
}

function exchangeFolder(folder: string, became: Became): string | undefined {
  const kept = existsSync(folder) ? `${folder}.${stamped(became)}` : undefined;
  removePath(folder + COMPLETE);
  move(draftOf(folder), folder + COMPLETE);
  if (kept !== undefined) moveOld(folder, kept);
  move(folder + COMPLETE, folder);
  return kept;
}

function exchangeEntries(folder: string, became: Became): string | undefined {
  const old = entriesOf(folder);
  const kept = join(folder, stamped(became));
  if (old.length > 0 && !existsSync(kept)) mkdirSync(kept, { mode: 0o700 });
  handOver(kept);
  for (const name of old) {
    moveOld(join(folder, name), join(kept, name));
    for (const parent of [kept, folder]) flushFolder(parent);
  }
  move(join(folder, COMPLETE), join(folder, PLACING));
  moveIn(folder);
  return old.length > 0 ? kept : undefined;
}

function moveIn(folder: string): void {
  const source = join(folder, PLACING);
  for (const name of entriesOf(source).reverse()) move(join(source, name), join(folder, name));
  removePath(source);
}

function finishEntries(folder: string): void {
  if (!hasOwnDisk(folder)) return;
  const has = (name: string): boolean => existsSync(join(folder, name));
  if (has(IDENTITY_FILE)) for (const name of [PLACING, COMPLETE]) removePath(join(folder, name));
  else if (has(PLACING)) moveIn(folder);
  else if (has(COMPLETE)) exchangeEntries(folder, "replaced");
  removePath(draftOf(folder));
}

/** The entries of a node's storage, beginning with its identity. */
function entriesOf(folder: string): string[] {
  const names = readdirSync(folder);
  return [...names.filter((name) => name === IDENTITY_FILE), ...names.filter((name) => STORED.test(name))];
}

function move(from: string, to: string): void {
  replaceFile(from, to);
  for (const parent of new Set([dirname(to), dirname(from)])) flushFolder(parent);
}

function moveOld(from: string, to: string): void {
  retryHeldSync(() => {
    try {
      renameSync(from, to);
    } catch (error) {
      if (!isHeld(error) || !lstatSync(from).isDirectory()) throw error;
      moveWithOpenContents(from, to);
    }
  });
}

/**
 * Windows renames no folder with an open file, so the contents that downloads and uploads use make a detour through `TO.open`. A
 * crash leaves them there, and the node fetches missing contents from the other replicas.
 */
function moveWithOpenContents(from: string, to: string): void {
  const open = readdirSync(from, { recursive: true, encoding: "utf8" }).filter((name) =>
    isOpenContent(join(from, name)),
  );
  const detour = (name: string): string => join(`${to}.open`, name.replaceAll(sep, "-"));
  mkdirSync(`${to}.open`, { recursive: true });
  try {
    for (const name of open) replaceFile(join(from, name), detour(name));
    renameSync(from, to);
  } finally {
    const home = existsSync(from) ? from : to;
    for (const name of open) if (existsSync(detour(name))) replaceFile(detour(name), join(home, name));
    removePath(`${to}.open`);
  }
}

/** Windows locks only a file that nobody has open. */
function isOpenContent(path: string): boolean {
  if (!/^(contents|staged)$/.test(basename(dirname(path)))) return false;
  const locked = openLocked(path);
  if (locked) closeSync(locked.file);
  return !locked;
}

function stamped(became: Became, at: number = Date.now()): string {
  return `${became}-${new Date(at).toISOString().replaceAll(/[-:.]/g, "")}`;
}

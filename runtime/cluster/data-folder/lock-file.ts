/**
 * Locks a data folder for one program at a time. The system keeps the lock: it holds between containers, and ends with
 * its owner, however that ends. The note in the file names the owner, also on systems without such locks.
 */

import { spawnSync } from "node:child_process";
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  openSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { isLink } from "../../../storage/links.js";
import { fileOf } from "../../../storage/lmdb/environment.js";
import { handOverLater } from "../../../storage/ownership.js";
import { isOutOfSpace, openLocked, pause, removeFile, removeLocked, retryHeldSync } from "../../../storage/system.js";
import { ERRORS } from "../../api/error-codes.js";
import { AyesError } from "../../api/errors.js";
import { childFlags, nodeEnvironment } from "../../support/child-programs.js";
import { programOf } from "../../support/entry-files.js";
import { onExit } from "../../support/on-exit.js";
import { messageOf, tryOr } from "../../support/thrown-values.js";
import { FILE, isAlive, mayBeElsewhere, NOTE_COPY, type Note, noteAt, ownProcess, parsed } from "./lock-note.js";

/** The owner of a folder. */
export type Holder = {
  /** Absent when it is not known. */
  pid?: number;
  /** Whether `pid` is a process here, and not in another container or on another computer. */
  isHere: boolean;
};

type Taken = { path: string; file: number; note: Note };

/**
 * How long to try: a program that only checks has the lock for a moment, and nodes take a while to notice that their
 * program was killed.
 */
const PATIENCE_MS = 3000;
const LOOK_EVERY_MS = 20;
const UNKNOWN: Holder = { isHere: false };
/** The locks of this thread, by the path of the file. */
const held = new Map<string, Taken>();

/**
 * Locks a folder, or a file in it under another name. Throws `in-use` with the owner, or `live-copy` for a copy of a
 * folder that is in use. Returns how to unlock it.
 */
export function lockFolder(folder: string, name = FILE, { isRestore = false } = {}): () => void {
  const path = join(folder, name);
  const found = patiently(() => writable(folder, () => retryHeldSync(() => takeOrMake(folder, name))));
  if (!("file" in found)) throw inUse(folder, found);
  writeNote(found);
  held.set(path, found);
  // The lock of the tokens is taken while a server runs, and its holder writes only through `writeDurably`.
  const handOverNew = name === FILE ? handOverLater(folder, FILE, isRestore) : undefined;
  const forget = handOverNew && onExit(handOverNew);
  return () => {
    forget?.();
    handOverNew?.();
    letGo(found);
  };
}

/** Throws as `lockFolder` does. */
export function requireFree(folder: string): void {
  const holder = ownerOf(folder);
  if (holder) throw inUse(folder, holder);
}

/** The owner of a folder, if it is locked. Throws `live-copy`. */
export function ownerOf(folder: string): Holder | undefined {
  if (!existsSync(join(folder, FILE))) return undefined;
  try {
    const found = patiently(() => take(folder, FILE, false));
    if (!("file" in found)) return found;
    closeSync(found.file);
    return undefined;
  } catch (error) {
    if (error instanceof AyesError) throw error;
    // Without the right to write there, only the note is left to go by.
    const note = noteAt(join(folder, FILE));
    return note && isAlive(note) ? { pid: note.pid, isHere: true } : undefined;
  }
}

/**
 * Whether a folder that this thread has locked is a copy of one that may have been in use. It stays one until
 * `trustCopy`.
 */
export function isDoubtfulCopy(folder: string): boolean {
  return held.get(join(folder, FILE))?.note.copied === true;
}

/** To be called when the cluster of a copied folder has been opened. */
export function trustCopy(folder: string): void {
  const taken = held.get(join(folder, FILE));
  if (!taken?.note.copied) return;
  delete taken.note.copied;
  writeNote(taken);
}

/** Lets commands find the server of a folder that this thread has locked. */
export function noteUrl(folder: string, url: string): void {
  const taken = held.get(join(folder, FILE));
  if (!taken) return;
  taken.note.url = url;
  writeNote(taken);
}

function letGo({ path, file, note }: Taken): void {
  held.delete(path);
  if (process.platform === "win32") tryOr(undefined, () => removeFile(path + NOTE_COPY));
  // The file may have been removed by hand; then the present one belongs to another owner.
  if (note.copied || inodeAt(path) !== note.inode) closeSync(file);
  else if (isNeededAgain(path, note) && tryOr(false, () => blank(file))) closeSync(file);
  else removeLocked(path, file);
}

/** A full disk may not create the file again, and nodes must start there. Without the system's lock, only its creation excludes others. */
function isNeededAgain(path: string, { kept }: Note): boolean {
  return kept === true && basename(path) === FILE && existsSync(join(dirname(path), "nodes"));
}

/** Spaces name no owner, and keep the block for the next note. */
function blank(file: number): boolean {
  const { size } = fstatSync(file);
  return writeSync(file, " ".repeat(size), 0) === size;
}

/** Tries again while the owner may be a program that only checks. */
function patiently(attempt: () => Taken | Holder): Taken | Holder {
  for (const until = performance.now() + PATIENCE_MS; ; pause(LOOK_EVERY_MS)) {
    const found = attempt();
    if ("file" in found || found.isHere || performance.now() > until) return found;
  }
}

function takeOrMake(folder: string, name: string): Taken | Holder {
  const path = join(folder, name);
  if (isLink(path)) removeFile(path);
  const isNew = makeNote(path);
  try {
    return take(folder, name, isNew);
  } catch (error) {
    // The owner has just unlocked and removed it.
    if (isOneOf(error, ["ENOENT"])) return UNKNOWN;
    throw error;
  }
}

/** Locks the file if the folder has no owner. `isNew`: the note in it is our own. */
function take(folder: string, name: string, isNew: boolean): Taken | Holder {
  const path = join(folder, name);
  const locked = openLocked(path);
  if (!locked) return isNew ? UNKNOWN : holderAt(path);
  const { file, kept } = locked;
  try {
    const inode = inodeOf(file);
    const left = isNew ? undefined : parsed(readFileSync(file, "utf8"));
    const copied = left?.copied === true || (left?.inode !== undefined && left.inode !== inode);
    const note = { ...ownProcess(), inode, kept, cwd: tryOr("", () => process.cwd()), ...(copied && { copied }) };
    // The file was removed by its owner after it was opened.
    const holder =
      inode === inodeAt(path) ? left && ownerWithoutLock(left, note, name === FILE ? folder : undefined) : UNKNOWN;
    if (!holder) return { path, file, note };
    closeSync(file);
    return holder;
  } catch (error) {
    closeSync(file);
    throw error;
  }
}

/** The owner of a folder whose lock is free: some systems and file systems keep no locks. */
function ownerWithoutLock(left: Note, own: Note, folder: string | undefined): Holder | undefined {
  const isCopy = left.inode !== undefined && left.inode !== own.inode;
  if (isCopy && isAlive(left)) throw new AyesError("live-copy");
  if (own.kept && (left.kept || left.starting)) return undefined;
  if (isAlive(left)) return { pid: left.pid, isHere: true };
  const isElsewhere = folder !== undefined && mayBeElsewhere(left) && areNodesOpen(folder);
  return isElsewhere ? { pid: left.pid, isHere: false } : undefined;
}

export function holderText({ pid, isHere }: Holder): string {
  if (pid === undefined) return "another process";
  return `process ${pid}${isHere ? "" : " in another container or on another computer"}`;
}

/** A development server that loads a module again opens the same folder twice. */
const KEPT = "open it once and share the cluster, also across hot reloads: await (globalThis.shop ??= open({ ... }))";

function inUse(folder: string, holder: Holder): AyesError {
  if (holder.isHere && holder.pid === process.pid) {
    return new AyesError("in-use", `${folder} is already open in this process`, { next: KEPT });
  }
  return new AyesError("in-use", `${folder} is in use by ${holderText(holder)}`, { next: ERRORS["in-use"].next });
}

/** Makes the file with our own note, if there is none: without the system's lock, an empty file would look free. */
function makeNote(path: string): boolean {
  try {
    writeFileSync(path, JSON.stringify({ ...ownProcess(), starting: true }), { flag: "wx", mode: 0o600 });
    return true;
  } catch (error) {
    // On a full disk the file stays empty. Windows lets no other process read a locked file.
    if (isOneOf(error, ["EEXIST", "EBUSY"]) || (isOutOfSpace(error) && existsSync(path))) return false;
    throw error;
  }
}

/** Writes the note in one step, padded with spaces to the length of the last one: there is always one that can be read. */
function writeNote({ path, file, note }: Taken): void {
  const write = (target: number): number => writeSync(target, JSON.stringify(note).padEnd(fstatSync(target).size), 0);
  try {
    write(file);
    if (process.platform !== "win32") return;
    // Without the copy, commands do not find the server, but the lock holds.
    const openCopy = (): number => openSync(path + NOTE_COPY, constants.O_RDWR | constants.O_CREAT);
    const copy = tryOr(undefined, () => retryHeldSync(openCopy));
    if (copy === undefined) return;
    tryOr(0, () => write(copy));
    closeSync(copy);
  } catch (error) {
    // The lock holds without the note, and the folder is needed to free space.
    if (!isOutOfSpace(error) || !note.kept) throw error;
  }
}

function isOneOf(error: unknown, codes: readonly string[]): boolean {
  return codes.includes((error as NodeJS.ErrnoException).code ?? "");
}

function holderAt(path: string): Holder {
  const note = noteAt(path);
  // On Windows, a virus scanner may hold the file that this process has just created.
  if (note?.starting && note.pid === process.pid) return UNKNOWN;
  return note ? { pid: note.pid, isHere: isAlive(note) } : UNKNOWN;
}

function inodeOf(file: number): string {
  return String(fstatSync(file, { bigint: true }).ino);
}

function inodeAt(path: string): string | undefined {
  const found = statSync(path, { bigint: true, throwIfNoEntry: false });
  return found && String(found.ino);
}

function writable<T>(folder: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (error instanceof AyesError) throw error;
    const code = isOutOfSpace(error) ? "disk-full" : "not-writable";
    throw new AyesError(code, `cannot lock the data folder ${folder}: ${messageOf(error)}`);
  }
}

const ENTRY = new URL("./open-nodes-entry.js", import.meta.url);

/**
 * Whether the nodes of a data folder run. It is checked in a new process, since LMDB confuses readers with the same
 * process number.
 */
export function areNodesOpen(folder: string): boolean {
  const nodes = join(folder, "nodes");
  const names = existsSync(nodes) ? readdirSync(nodes) : [];
  const folders = names.map((name) => join(nodes, name)).filter((node) => existsSync(fileOf(node)));
  if (folders.length === 0) return false;
  const program = fileURLToPath(programOf(ENTRY));
  const words = [...childFlags(), program, ...folders];
  const { stdout } = spawnSync(process.execPath, words, { env: nodeEnvironment(), encoding: "utf8" });
  return stdout?.includes("open") === true;
}

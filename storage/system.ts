/**
 * Functions that differ between operating systems: locks, flushes, links, renames and sockets. Each looks at
 * `process.platform` when it is called, so that a test can stand for another system.
 */

import { spawnSync } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import {
  closeSync,
  constants,
  copyFileSync,
  existsSync,
  fsyncSync,
  linkSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { open, rename } from "node:fs/promises";
import { constants as osConstants, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { NO_LINK } from "./links.js";

const { COPYFILE_EXCL, O_NONBLOCK = 0, O_RDWR } = constants;

/** Flags that open and lock a file in one step, where the system has them. Node does not name them. */
const OPEN_LOCKED: Partial<Record<NodeJS.Platform, number>> = {
  darwin: 0x20 | O_NONBLOCK,
  freebsd: 0x20 | O_NONBLOCK,
  openbsd: 0x20 | O_NONBLOCK,
  win32: 0x10000000,
};
/** Errors when another process has locked the file. */
const LOCKED: readonly unknown[] = ["EAGAIN", "EWOULDBLOCK", "EBUSY"];
/** Errors of Windows for a file that is open, and for a folder with such a file. */
const HELD: readonly unknown[] = ["EPERM", "EACCES", "EBUSY", "ENOTEMPTY"];
const HELD_PATIENCE_MS = 2000;
const HELD_BACKOFF_MS = 20;

/** An open file. `kept`: the system locks it for as long; not every system and file system can. */
export type Locked = { file: number; kept: boolean };

/**
 * Opens a file and locks it until it is closed or this process has ended, however it ends. Undefined when it is locked
 * already, by this process or another one, also in another container.
 */
export function openLocked(path: string): Locked | undefined {
  const flag = OPEN_LOCKED[process.platform];
  if (flag === undefined) return flocked(openSync(path, O_RDWR | NO_LINK));
  try {
    return { file: openSync(path, O_RDWR | NO_LINK | flag), kept: true };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (LOCKED.includes(code)) return undefined;
    if (code !== "ENOTSUP" && code !== "EOPNOTSUPP") throw error;
    return { file: openSync(path, O_RDWR | NO_LINK), kept: false };
  }
}

/** Removes a locked file, and unlocks it. */
export function removeLocked(path: string, file: number): void {
  // Windows removes no locked file. If the next owner locks it in between, the file stays for that owner.
  if (process.platform === "win32") closeSync(file);
  unlessHeld(() => rmSync(path, { force: true }));
  if (process.platform !== "win32") closeSync(file);
}

/**
 * Locks an open file through the command `flock`, since Node has no flock(2). The command inherits the file, and the
 * lock stays when it has ended: it belongs to the open file, not to a process.
 */
function flocked(file: number): Locked | undefined {
  const env = { PATH: `${process.env.PATH ?? ""}:/usr/bin:/bin`, LC_ALL: "C" };
  const { error, status, stderr } = spawnSync("flock", ["-n", "3"], { env, stdio: ["ignore", "ignore", "pipe", file] });
  const isMissing = ["ENOENT", "EACCES"].includes((error as NodeJS.ErrnoException | undefined)?.code ?? "");
  if (status === 0) return { file, kept: true };
  // The command writes nothing when the lock is taken, and complains about a file system without locks.
  if (isMissing || (status !== null && stderr.length > 0)) return { file, kept: false };
  closeSync(file);
  if (error) throw error;
  return undefined;
}

/** Whether the system has refused a write for lack of blocks, inodes or quota. Node has no name for EDQUOT, and LMDB gives only a text. */
export function isOutOfSpace(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const isOverQuota = (error as NodeJS.ErrnoException).errno === -osConstants.errno.EDQUOT;
  return isOverQuota || /\b(ENOSPC|EDQUOT)\b|No space left on device|[Qq]uota exceeded/.test(error.message);
}

/**
 * Reads a file that another thread or process may be writing. What was read is on disk on return, so that nobody is told
 * what a power cut takes back. Undefined when there is no such file.
 */
export function readDurably(path: string): Buffer | undefined {
  let file: number;
  try {
    file = openToFlush(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
  try {
    const bytes = readFileSync(file);
    fsyncSync(file);
    return bytes;
  } finally {
    closeSync(file);
  }
}

/** Flushes what another thread or process has written to a file. Unlike `flushFile`, it works on a read-only disk. */
export function flushToRead(path: string): void {
  const file = openToFlush(path);
  try {
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

function openToFlush(path: string): number {
  return openSync(path, process.platform === "win32" ? "r+" : "r");
}

/** Makes durable which files a folder holds, and under which names. */
export function flushFolder(folder: string): void {
  if (process.platform === "win32") return flushFolderOfWindows(folder);
  const handle = openSync(folder, "r");
  fsyncSync(handle);
  closeSync(handle);
}

/** Flushes a folder without blocking this thread. */
export async function folderFlushed(folder: string): Promise<void> {
  if (process.platform === "win32") return flushFolderOfWindows(folder);
  const handle = await open(folder, "r");
  await handle.sync().finally(() => handle.close());
}

/**
 * Windows flushes only files that are open for writing, which a folder cannot be everywhere. NTFS has a journal of
 * names.
 */
function flushFolderOfWindows(folder: string): void {
  let handle: number | undefined;
  try {
    handle = openSync(folder, "r+");
    fsyncSync(handle);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "EPERM" && code !== "EACCES" && code !== "EISDIR") throw error;
  } finally {
    if (handle !== undefined) closeSync(handle);
  }
}

/**
 * Flushes the cache of the disk on macOS: the last page of a commit of LMDB is only in that cache, and a power cut
 * takes it. Node flushes with `F_FULLFSYNC` there, which empties the whole cache, whichever file it is asked for.
 */
export function emptyDiskCache(file: number): void {
  if (process.platform === "darwin") fsyncSync(file);
}

/** Gives a file a second name or, where it can have only one, makes a copy that is on disk on return. */
export function linkOrCopy(source: string, target: string): void {
  try {
    return linkSync(source, target);
  } catch (error) {
    if (["ENOENT", "EEXIST"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
  try {
    copyFileSync(source, target, COPYFILE_EXCL);
    flushFile(target);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") rmSync(target, { force: true });
    throw error;
  }
}

/** Gives a complete file its name, and throws `EEXIST` if the name is taken. The caller removes the draft. */
export function publishFile(draft: string, target: string): void {
  try {
    linkSync(draft, target);
  } catch (error) {
    if (["ENOENT", "EEXIST"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
    // Without hard links, an empty file claims the name first.
    closeSync(openSync(target, "wx", 0o600));
    replaceFile(draft, target);
  }
}

/** Flushes a file by its name. Windows flushes only through a handle that is open for writing. */
export function flushFile(path: string): void {
  const file = openSync(path, "r+");
  try {
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

/** Flushes a file by its name without blocking this thread. */
export async function fileFlushed(path: string): Promise<void> {
  const handle = await open(path, "r+");
  await handle.sync().finally(() => handle.close());
}

/** Windows cannot shorten a file that is mapped into memory. */
export function canShortenMappedFiles(): boolean {
  return process.platform !== "win32";
}

/** Whether Windows has refused a call, as it does while a program has the file open. Missing rights give the same codes. */
export function isHeld(error: unknown): boolean {
  return process.platform === "win32" && HELD.includes((error as NodeJS.ErrnoException).code);
}

/** Rethrows any other error. This suits a file that may stay until a later clean-up. */
export function ignoreHeld(error: unknown): undefined {
  if (!isHeld(error)) throw error;
}

/** Returns undefined if Windows refuses `work` because of an open file. */
export function unlessHeld<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    return ignoreHeld(error);
  }
}

/** Repeats `work` for two seconds while Windows refuses it, because virus scanners hold new files for a moment. */
export function retryHeldSync<T>(work: () => T): T {
  for (const until = performance.now() + HELD_PATIENCE_MS; ; pause(HELD_BACKOFF_MS)) {
    try {
      return work();
    } catch (error) {
      if (!isHeld(error) || performance.now() > until) throw error;
    }
  }
}

/** Like `retryHeldSync`, but this thread goes on, so that its own readers can close the file. */
export async function retryHeld<T>(work: () => Promise<T>): Promise<T> {
  for (const until = performance.now() + HELD_PATIENCE_MS; ; await sleep(HELD_BACKOFF_MS)) {
    try {
      return await work();
    } catch (error) {
      if (!isHeld(error) || performance.now() > until) throw error;
    }
  }
}

/**
 * Renames a file or a folder. Windows replaces no file that is open or read-only, so such a target first moves to `aside`, if
 * that is given. The caller removes `aside`, and has to recover from a crash that leaves no file at `target`.
 */
export function replaceFile(source: string, target: string, aside?: string): void {
  retryHeldSync(() => {
    try {
      renameSync(source, target);
    } catch (error) {
      replaceInTwoSteps(error, source, target, aside);
    }
  });
}

/** Like `replaceFile`, but does not block this thread while it waits. */
export function fileReplaced(source: string, target: string, aside?: string): Promise<void> {
  return retryHeld(() => rename(source, target).catch((error) => replaceInTwoSteps(error, source, target, aside)));
}

function replaceInTwoSteps(refusal: unknown, source: string, target: string, aside: string | undefined): void {
  if (aside === undefined || !isHeld(refusal) || !statSync(target, { throwIfNoEntry: false })?.isFile()) throw refusal;
  renameSync(target, aside);
  try {
    renameSync(source, target);
  } catch (error) {
    replaceFile(aside, target);
    throw error;
  }
}

/** An unused name for a file that is moved aside. */
export function asideIn(folder: string): string {
  return join(folder, `${randomUUID()}.removed`);
}

/** Rejects if a program keeps a file from being moved. Windows checks that even for a rename to the same name. */
export async function requireMovable(file: string): Promise<void> {
  if (process.platform === "win32") await fileReplaced(file, file);
}

/** Removes a file, which may be missing. */
export function removeFile(path: string): void {
  retryHeldSync(() => rmSync(path, { force: true }));
}

/** Removes a file, or a folder with all that is in it. It may be missing. */
export function removePath(path: string): void {
  retryHeldSync(() => rmSync(path, { recursive: true, force: true }));
}

/**
 * Removes a file whose name may be needed again while a reader has it open. Windows can reserve the name of a deleted file
 * until its last reader closes it, so the file first moves to the folder `trash`, which the caller empties after a crash.
 */
export function removeOpenFile(path: string, trash: string): void {
  if (process.platform !== "win32" || !existsSync(path)) return removePath(path);
  const aside = asideIn(trash);
  replaceFile(path, aside);
  unlessHeld(() => removePath(aside));
}

/** A folder for temporary files that needs no room on a disk, where the system has one. */
export function memoryFolder(): string {
  return existsSync("/dev/shm") ? "/dev/shm" : tmpdir();
}

/** Blocks this thread for some time. */
export function pause(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/**
 * The path of a local socket that belongs to a folder. Windows has all of them in one place, under names of limited
 * length.
 */
export function socketPath(folder: string, name: string): string {
  if (process.platform !== "win32") return join(folder, name);
  return `\\\\.\\pipe\\ayes-${createHash("sha256")
    .update(`${resolve(folder)}|${name}`)
    .digest("hex")
    .slice(0, 32)}`;
}

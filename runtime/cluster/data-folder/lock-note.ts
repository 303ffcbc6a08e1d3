/** The note in the lock file of a data folder. Every command reads it, so this file must not load the storage. */

import { readFileSync, readlinkSync, statSync } from "node:fs";
import { join } from "node:path";
import { tryOr } from "../../support/thrown-values.js";

export const FILE = "lock";
/** Windows lets nobody read a locked file, so the owner repeats its note in a file with this suffix. */
export const NOTE_COPY = ".note";

/** Content of the lock file, written by the owner. */
export type Note = Owner & {
  /** The inode of the file: a copy has another one. */
  inode?: string;
  /** Whether the system keeps the lock. Otherwise only the note names an owner. */
  kept?: boolean;
  /** Whether the writer had not taken the lock yet. */
  starting?: boolean;
  /** Whether the folder is a copy, made while this file was in it, whose cluster has not been opened since. */
  copied?: boolean;
  /** The folder in which the owner was started. */
  cwd?: string;
  /** Where the owner serves the cluster. */
  url?: string;
};

export function noteAt(path: string): Note | undefined {
  try {
    return parsed(readFileSync(path, "utf8"));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EBUSY") return undefined;
    return noteAt(path + NOTE_COPY);
  }
}

export function parsed(text: string): Note | undefined {
  // A crash may have left half of a note.
  return tryOr(undefined, () => JSON.parse(text) as Note);
}

/** The note of a running process of this user. A copied or planted file must not direct commands and their tokens elsewhere. */
export function liveNoteIn(folder: string): Note | undefined {
  return tryOr(undefined, () => {
    const path = join(folder, FILE);
    const found = statSync(path, { bigint: true });
    const note = found.isFile() && Number(found.uid) === (process.getuid?.() ?? 0) ? noteAt(path) : undefined;
    return note?.inode === String(found.ino) && isAlive(note) ? note : undefined;
  });
}

/** A process with what tells it from others: each container counts its own processes, and uses numbers again. */
export type Owner = {
  pid: number;
  /** When the computer started and, in ticks since then, when the process did; empty where the system does not say. */
  startedAt: string;
  /** The container in which the number counts; absent where the system does not say. */
  container?: string;
};

export function ownProcess(): Owner {
  const container = containerOf();
  return { pid: process.pid, startedAt: startOf(process.pid), ...(container !== undefined && { container }) };
}

/** Whether the process runs, as far as this container can see. */
export function isAlive({ pid, startedAt, container }: Owner): boolean {
  if (container !== containerOf()) return false;
  try {
    process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
  // A process that has ended keeps its number until its parent has read its exit code.
  return startOf(pid) === startedAt && statusOf(pid)[0] !== "Z";
}

/** Whether any process of this container has this number. */
export function isRunning(pid: number): boolean {
  return isAlive({ ...ownProcess(), pid, startedAt: startOf(pid) });
}

/** Whether the process may run in another container of this computer. */
export function mayBeElsewhere({ startedAt, container }: Owner): boolean {
  const [boot = ""] = startedAt.split("/");
  return boot !== "" && boot === bootOf() && container !== containerOf();
}

function startOf(pid: number): string {
  const ticks = statusOf(pid)[19];
  return ticks === undefined ? "" : `${bootOf()}/${ticks}`;
}

function bootOf(): string | undefined {
  return tryOr(undefined, () => readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim());
}

/** The fields of `/proc/PID/stat` after the name; none on systems without that file. */
function statusOf(pid: number): string[] {
  return tryOr(undefined, () => readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)?.split(" ")) ?? [];
}

/** The namespace of process numbers, which is that of the container. */
function containerOf(): string | undefined {
  return tryOr(undefined, () => readlinkSync("/proc/self/ns/pid"));
}

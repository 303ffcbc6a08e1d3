/** A node keeps its data and its log in LMDB. This file opens their tables, and is the only one that uses the package `lmdb`. */

import { existsSync, mkdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import type { Database, RootDatabase, RootDatabaseOptionsWithPath, Transaction } from "lmdb";
import { Broken } from "../../actors/protocol.js";
import type { Progress } from "../guard.js";
import { requireHarmlessIn } from "../links.js";
import { missingModule } from "../missing-module.js";
import { handOver } from "../ownership.js";
import { isOutOfSpace } from "../system.js";
import { PROGRESS_ROW } from "./progress-row.js";

export type Table<K extends Buffer | number> = Database<Buffer, K>;

export type Environment = {
  root: RootDatabase<Progress, string>;
  data: Table<Buffer>;
  log: Table<number>;
  changes: Table<number>;
};

/** LMDB's record of a table, which says where its pages begin. Without a `transaction`, it is that of the last commit. */
export function recordOf(
  { root }: Environment,
  name: "data" | "changes",
  options: { transaction?: Moment } = {},
): Buffer {
  // The types know neither binary keys in this table nor the options.
  const table = root as object as { getBinary(key: Buffer, options: object): Buffer | undefined };
  return table.getBinary(Buffer.from(`${name}\0`), options) ?? Buffer.alloc(0);
}

/** One moment of all tables, which later commits do not change. `done` frees its pages. */
export type Moment = Transaction;

/** `create` makes the tables. Otherwise a missing one is an error, and not taken for an empty one. */
export type Access = "create" | "write" | "read";

/** The file of the environment in a node's folder. */
export function fileOf(folder: string): string {
  return join(folder, "lmdb", "data.mdb");
}

/**
 * The size of the pages of new files. LMDB would take that of the system, but it can fail to split a larger page, with
 * `MDB_PAGE_FULL` (OpenLDAP ITS#9806). All replicas would meet the same failure at every start.
 */
export const PAGE_BYTES = 4096;

function optionsFor(folder: string, access: Access): RootDatabaseOptionsWithPath {
  // The types do not know these. Without `safeRestore`, the library would take its value from `LMDB_RESTORE`.
  const untyped: object = { permissionsMode: 0o600, safeRestore: false, encoding: "own", encoder: PROGRESS_ROW };
  return {
    path: join(folder, "lmdb"),
    noSubdir: false,
    // Without overlappingSync nothing is visible before it is on disk, and a failed flush leaves nothing behind.
    overlappingSync: false,
    pageSize: PAGE_BYTES,
    maxDbs: 4,
    readOnly: access === "read",
    ...untyped,
  };
}

/** The library is loaded on first use, because an application that only connects may be bundled without native code. */
function loadLibrary(): Library {
  const library = requireLibrary();
  // The library itself tells its two formats apart by this number.
  if (library.version.patch >= 90) return library;
  const detail =
    'the package "lmdb" was built with LMDB_DATA_V1, for a format that Ayes does not use. Nothing was written';
  throw new Broken("invalid", `${detail}. Unset that variable, and install the package again`);
}

type Library = typeof import("lmdb") & { version: { patch: number } };

function requireLibrary(): Library {
  try {
    return createRequire(import.meta.url)("lmdb");
  } catch (error) {
    // An error of the system, such as EMFILE, says nothing about the installation.
    if ((error as NodeJS.ErrnoException).syscall !== undefined) throw error;
    throw missingModule('the package "lmdb"', error);
  }
}

/** LMDB's two first pages, and its table of 126 readers. */
const HEADER_BYTES = 2 * PAGE_BYTES;
const LOCK_BYTES = 3 * 4096;

/** LMDB maps its lock file without writing it first, which ends the process with SIGBUS on a full disk. */
function prepareFiles(folder: string, access: Access): void {
  requireHarmlessIn(folder);
  const lock = join(folder, "lmdb", "lock.mdb");
  if (access === "create") mkdirSync(dirname(lock), { recursive: true, mode: 0o700 });
  // A full disk has cut off an earlier creation, and LMDB would refuse that file for ever.
  if (access === "create" && (!existsSync(fileOf(folder)) || bytesOf(folder) < HEADER_BYTES))
    for (const path of [fileOf(folder), lock]) rmSync(path, { force: true });
  // Closing an existing lock file would drop the locks of the whole process.
  if (existsSync(lock)) return;
  try {
    writeFileSync(lock, Buffer.alloc(LOCK_BYTES), { flag: "ax", mode: 0o600 });
    // Commands that only read do not lock the data folder.
    handOver(lock);
  } catch (error) {
    // LMDB reports other errors itself, and reads a read-only disk without the file.
    if (!isOutOfSpace(error)) return;
    rmSync(lock, { force: true });
    throw error;
  }
}

export function openEnvironment(folder: string, access: Access): Environment {
  const { open } = loadLibrary();
  prepareFiles(folder, access);
  const root = open<Progress, string>(optionsFor(folder, access));
  // The types do not know `create`, which keeps a damaged table from being replaced by an empty one.
  const options = { encoding: "binary" as const, encoder: undefined, create: access === "create" };
  try {
    return {
      root,
      // The library's own key encoding cannot tell every string from an array of strings.
      data: root.openDB<Buffer, Buffer>({ name: "data", keyEncoding: "binary", ...options }),
      log: root.openDB<Buffer, number>({ name: "log", ...options }),
      changes: root.openDB<Buffer, number>({ name: "changes", ...options }),
    };
  } catch (error) {
    root.close();
    throw error;
  }
}

/**
 * Keeps LMDB from reusing the pages of the last commit and of later ones, until the returned function is called. It reads no
 * table, and never waits for a writer. A process in which a node may start must ask for `write`, because all its threads share
 * the flags of the first opener.
 */
export function pin(folder: string, access: Access): () => void {
  const { openAsClass } = loadLibrary();
  prepareFiles(folder, access);
  // The constructor of this class would begin a write transaction.
  const { prototype } = openAsClass(optionsFor(folder, access)) as object as { prototype: object };
  const root: RootDatabase = Object.assign(Object.create(prototype), { isRoot: true });
  try {
    const moment = root.useReadTransaction();
    return () => {
      moment.done();
      void root.close();
    };
  } catch (error) {
    void root.close();
    throw error;
  }
}

/** The present moment, also when this thread has just read an earlier one. */
export function presentOf({ root }: Environment): Moment {
  root.resetReadTxn();
  return root.useReadTransaction();
}

/** The pages that the last commit needs, and their size. */
export function lastCommitOf({ root }: Environment): { pages: number; pageSize: number } {
  const { lastPageNumber, pageSize } = root.getStats() as { lastPageNumber: number; pageSize: number };
  // The question has begun to read a moment, and others may commit before this turn is over.
  root.resetReadTxn();
  return { pages: lastPageNumber + 1, pageSize };
}

/** The oldest commit that is still read. Pages that were freed before it can be used again. */
export function oldestReaderOf({ root }: Environment): number {
  root.resetReadTxn();
  const { lastTxnId } = root.getStats() as { lastTxnId: number };
  root.resetReadTxn();
  const readers = [...root.readerList().matchAll(/(\d+)\s*$/gm)].map(([, commit]) => Number(commit));
  return Math.min(lastTxnId, ...readers);
}

/** The bytes that the pages of a table take. */
export function roomOf<K extends Buffer | number>(table: Table<K>): number {
  const { pageSize, treeBranchPageCount, treeLeafPageCount, overflowPages } = table.getStats() as PageCounts;
  return pageSize * (treeBranchPageCount + treeLeafPageCount + overflowPages);
}

type PageCounts = Record<"pageSize" | "treeBranchPageCount" | "treeLeafPageCount" | "overflowPages", number>;

export function bytesOf(folder: string): number {
  return statSync(fileOf(folder)).size;
}

/** Whether an error means that the file is damaged, and not that the system refused. */
export function isDamage(error: unknown): boolean {
  if (error instanceof SyntaxError || error instanceof RangeError) return true;
  return error instanceof Error && DAMAGE.test(error.message);
}

const DAMAGE =
  /MDB_(CORRUPTED|PAGE_NOTFOUND|INVALID|VERSION_MISMATCH|PANIC|INCOMPATIBLE|PROBLEM|NOTFOUND)|Database not found|Invalid key size/;

/** Runs one durable transaction, and returns its number. The callback must not return a promise, which would keep it open. */
export function transact({ root }: Environment, work: () => void): number {
  return root.transactionSync(() => {
    work();
    return root.getWriteTxnId();
  });
}

/** The error of LMDB when a process of another container has our process number and the store open. */
const SAME_NUMBER = /No transaction to renew/;

/** Whether another process has a store open. Each node that runs has a row in LMDB's table of readers. */
export function isOpenElsewhere(folder: string): boolean {
  try {
    const { root } = openEnvironment(folder, "read");
    const readers = [...root.readerList().matchAll(/^\s*(\d+)\s/gm)].map(([, pid]) => Number(pid));
    root.close();
    return readers.some((pid) => pid !== process.pid);
  } catch (error) {
    // With any other error no process can have it open.
    return error instanceof Error && SAME_NUMBER.test(error.message);
  }
}

/**
 * Measures how much a node's store can still write: into free pages of its own file, and into its share of the disk.
 *
 * The disk can become full at any moment, by other programs too. Writes that free space have to work all the same, so
 * the file is longer than what it holds: by a reserve, and by the backlog, which is the room that prepared and committed
 * writes still need. Others cannot take that room.
 */

import {
  appendFileSync,
  closeSync,
  ftruncateSync,
  openSync,
  statfsSync,
  statSync,
  truncateSync,
  writeSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { PassingMap } from "../../actors/collections/passing-map.js";
import { type LogRecord, letsGo } from "../../actors/record.js";
import type { TxnId, Write } from "../../actors/transaction.js";
import { MARK_FILE, readMark } from "../guard.js";
import { requireHarmlessIn } from "../links.js";
import { canShortenMappedFiles, flushFile } from "../system.js";
import { bytesOf, type Environment, fileOf, lastCommitOf, oldestReaderOf } from "./environment.js";
import { freePages, usedBytes } from "./free-pages.js";
import { isUntouched, stamped, vouchFor } from "./untouched.js";

const LEAST_RESERVE = 512 * 1024;
const MOST_RESERVE = 4 * 1024 * 1024;
/** The reserve is this part of what the file holds, between these bounds. */
const RESERVE_PART = 8;
/** The reserve is filled up when so much of it is missing, and on a disk that fills up sooner. */
const STEP_BYTES = 256 * 1024;
/** How often to look for killed readers, which would keep their pages taken. */
const READERS_EVERY_MS = 1000;
/** Faster than any disk is filled. */
const MOST_BYTES_IN_A_MS = 16 * 1024 * 1024;
/** Pages that a commit copies on its way to a change, in each of the trees. */
const PATH_PAGES = 24;
/** Places of each promised write: the log, the changes and the data. */
const PLACES = 3;

const ZEROS = Buffer.alloc(STEP_BYTES);

type Measured = {
  free: number;
  /** The length of a value that surely finds pages side by side in all its places, and in one. */
  longest: number;
  single: number;
  /** What the last commit has freed. It can be used after the next one. */
  waiting: number;
};

export class Space {
  readonly #folder: string;
  readonly #environment: Environment;
  readonly #sharers: number;
  readonly #file: number;
  readonly #pageSize: number;
  /** Where the file ends, and up to where it is in use. */
  #end: number;
  #taken: number;
  #readersSeenAt = 0;
  /** What the disk had left, and when to ask again. */
  #left = 0;
  #askAt = 0;

  /** `others`: the folders of the other nodes. */
  constructor(folder: string, environment: Environment, others: readonly string[]) {
    this.#folder = folder;
    this.#environment = environment;
    this.#sharers = 1 + others.filter((other) => sharesDisk(folder, other)).length;
    // Appended bytes never replace others, whichever process writes at the same time.
    this.#file = openSync(fileOf(folder), "a+");
    this.#end = statSync(fileOf(folder)).size;
    const { pages, pageSize } = lastCommitOf(environment);
    this.#pageSize = pageSize;
    this.#taken = pages * pageSize;
  }

  /** Up to where the file is in use. That much is on disk. */
  get taken(): number {
    return this.#taken;
  }

  /**
   * To be called after each commit of the environment: notes how far the file is used, and fills up the reserve if the
   * disk has room, and `step` bytes are missing.
   */
  keep(step = STEP_BYTES): void {
    this.#letGoOfKilled();
    const { pages } = lastCommitOf(this.#environment);
    this.#taken = pages * this.#pageSize;
    if (this.#taken > this.#end) this.#end = Math.max(this.#taken, statSync(fileOf(this.#folder)).size);
    if (this.lacks(0, step)) this.hold(0);
  }

  /** Whether the file is too short for the reserve and this backlog, by `step` bytes or more. */
  lacks(backlog: number, step: number = STEP_BYTES): boolean {
    return this.#taken + this.#reserve + backlog - this.#end >= step;
  }

  /** Writes the reserve and the backlog, because others could take the blocks of a sparse file. False if the disk is full. */
  hold(backlog: number): boolean {
    try {
      for (const end = this.#taken + this.#reserve + backlog; this.#end < end;)
        this.#end += writeSync(this.#file, ZEROS, 0, Math.min(end - this.#end, ZEROS.length));
      return true;
    } catch {
      // A shorter file has to do, and the last measurement of the disk is outdated.
      this.#askAt = 0;
      return false;
    }
  }

  /**
   * Cuts off what failed commits have left behind the reserve and the backlog. Only the one writer of the file may do so. The mark,
   * which knows a shorter file already, has to be durable before.
   */
  trim(backlog: number): void {
    const end = this.#taken + this.#reserve + backlog;
    if (this.#end - end < STEP_BYTES || !canShortenMappedFiles()) return;
    flushFile(join(this.#folder, MARK_FILE));
    ftruncateSync(this.#file, end);
    this.#end = end;
  }

  /** Bytes that may be added before only the reserve is left. */
  get free(): number {
    return this.#end - this.#taken - this.#reserve + this.#share;
  }

  /** Measures the free space, beside `owed` bytes that are still to be written. It reads the list of free pages. */
  measure(owed: number): Measured {
    const { count, runs } = freePages(this.#file, oldestReaderOf(this.#environment));
    const behind = this.#end - this.#taken + this.#share;
    const left = leftOf(runs, Math.floor(behind / this.#pageSize), Math.ceil(owed / this.#pageSize));
    return {
      free: count * this.#pageSize + behind - this.#reserve - owed,
      longest: longestIn(left, PLACES) * this.#pageSize,
      single: longestIn(left, 1) * this.#pageSize,
      waiting: (count - sumOf(runs)) * this.#pageSize,
    };
  }

  close(): void {
    closeSync(this.#file);
  }

  #letGoOfKilled(): void {
    const now = performance.now();
    if (now - this.#readersSeenAt < READERS_EVERY_MS) return;
    this.#readersSeenAt = now;
    this.#environment.root.readerCheck();
  }

  get #reserve(): number {
    return reserveFor(this.#taken);
  }

  /** This node's part of the free disk. Asked again before others can have taken much of it. */
  get #share(): number {
    const now = performance.now();
    if (now >= this.#askAt) {
      const { bavail, bsize } = statfsSync(this.#folder);
      this.#left = bavail * bsize;
      this.#askAt = now + this.#left / (10 * MOST_BYTES_IN_A_MS);
    }
    return Math.floor(this.#left / this.#sharers);
  }
}

/** The reserve for a file that holds so many bytes. */
export function reserveFor(taken: number): number {
  return Math.min(MOST_RESERVE, Math.max(LEAST_RESERVE, Math.ceil(taken / RESERVE_PART)));
}

/** Gives the reserve of a store back to the disk. No process may have it open; its node makes a new one. */
export function dropReserve(folder: string): void {
  requireHarmlessIn(folder);
  const { end } = usedBytes(fileOf(folder));
  // Earlier releases take the reserve for a part of the store.
  if (statSync(fileOf(folder)).size <= end || (readMark(folder)?.bytes ?? 0) > end) return;
  flushFile(join(folder, MARK_FILE));
  resize(folder, () => truncateSync(fileOf(folder), end));
}

/** Gives a new store its reserve, so that its node can start on a full disk. No process may have the store open. */
export function addReserve(folder: string): void {
  resize(folder, () => appendFileSync(fileOf(folder), Buffer.alloc(reserveFor(bytesOf(folder)))));
}

function resize(folder: string, change: () => void): void {
  const isWhole = isUntouched(folder);
  change();
  if (isWhole) vouchFor(folder, stamped(folder));
}

/**
 * The runs of pages that a commit surely leaves for its values, beside `owed` pages for earlier ones. The library takes
 * single pages from free `runs` as long as there are any, so they leave the end of the file, `behind`, whole.
 */
export function leftOf(runs: readonly number[], behind: number, owed: number): number[] {
  const lacking = Math.max(0, PATH_PAGES - sumOf(runs));
  return without(owed, [...without(PATH_PAGES, runs), Math.max(0, behind - lacking)]);
}

/** The pages of the longest value that fits into these runs so many times. */
export function longestIn(runs: readonly number[], times: number): number {
  let [low, high] = [0, runs.reduce((longest, run) => Math.max(longest, run), 0)];
  while (low < high) {
    const length = Math.ceil((low + high) / 2);
    if (sumOf(runs.map((run) => Math.floor(run / length))) >= times) low = length;
    else high = length - 1;
  }
  return low;
}

/** What is left of runs when so many pages are taken, the longest runs first: that is the worst that can happen. */
function without(pages: number, runs: readonly number[]): number[] {
  let rest = pages;
  return [...runs]
    .sort((left, right) => right - left)
    .map((run) => {
      const taken = Math.min(run, rest);
      rest -= taken;
      return run - taken;
    });
}

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, number) => sum + number, 0);
}

/** Whether the disk of a folder has run out of blocks or inodes. `files` is 0 where inodes have no limit. */
export function isFull(folder: string): boolean {
  const { bavail, bsize, files, ffree } = statfsSync(folder);
  return bavail * bsize < STEP_BYTES || (files > 0 && ffree === 0);
}

/** A folder that is still to be made will be beside this one. */
export function sharesDisk(folder: string, other: string): boolean {
  try {
    const place = statSync(other, { throwIfNoEntry: false }) ?? statSync(dirname(other), { throwIfNoEntry: false });
    return place === undefined || place.dev === statSync(folder).dev;
  } catch {
    // The failed disk of another node must not stop this node.
    return false;
  }
}

/** Counts the bytes that are promised in the log, and still to be written among the changes and the data. */
export class Promised {
  readonly #sizes = new PassingMap<TxnId, number>();
  #bytes = 0;

  get bytes(): number {
    return 2 * this.#bytes;
  }

  note(record: LogRecord): void {
    if (record.kind === "prepared") this.#keep(record.txn, sizeOf(record.writes));
    else if (letsGo(record)) this.#keep(record.txn, 0);
  }

  #keep(txn: TxnId, bytes: number): void {
    this.#bytes += bytes - (this.#sizes.get(txn) ?? 0);
    if (bytes > 0) this.#sizes.set(txn, bytes);
    else this.#sizes.delete(txn);
  }
}

/** The bytes of the writes that these records prepare. */
export function preparedIn(records: readonly LogRecord[]): number {
  return records.reduce((sum, record) => sum + (record.kind === "prepared" ? sizeOf(record.writes) : 0), 0);
}

function sizeOf(writes: readonly Write[]): number {
  return writes.reduce((sum, { key, value = "" }) => sum + Buffer.byteLength(key) + Buffer.byteLength(value), 0);
}

/**
 * The journal of one incarnation: commits that are durable and not in the LMDB environment yet. Its file has its room from
 * the start, so a commit is one flush where the environment needs two. When the environment has caught up, the file is
 * written from its beginning again.
 *
 * A frame begins at a block of its own, so a torn write harms no earlier one. It counts if its checksum is right and its
 * number is the next one. The checksum starts from a secret of the file: what an earlier round has left may hold bytes
 * of clients, which must not pass for a frame.
 */

import { randomBytes } from "node:crypto";
import { closeSync, fdatasyncSync, fsyncSync, readdirSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import zlib from "node:zlib";
import { Broken } from "../actors/protocol.js";
import { createFile } from "./links.js";
import { handOver } from "./ownership.js";
import { flushFolder, isOutOfSpace, readDurably, unlessHeld } from "./system.js";

/** The last frame of an incarnation's journal that the environment holds. */
export type JournalPlace = { epoch: number; number: number };

/** The file of a journal, for tests also one in memory. */
export interface JournalFile {
  write(bytes: Uint8Array, length: number, at: number): void;
  /** Makes durable what was written. */
  flush(): void;
  close(): void;
}

export const BLOCK = 4096;
export const CAPACITY = 1024 * 1024;
/** How many bytes may wait in frames. They bound the length of the commit that puts them in their place. */
const BACKLOG_BYTES = 256 * 1024;
/** The part of the file that may be used before the environment catches up. */
const USED_PART = 3 / 4;
/** Checksum, length and number. */
export const HEAD_BYTES = 16;
const SECRET_BYTES = 16;
const NAME = /^journal-(\d+)$/;

export class Journal {
  readonly #file: JournalFile;
  readonly #capacity: number;
  readonly #seed: number;
  #buffer = Buffer.alloc(64 * 1024);
  #at = BLOCK;
  #number = 0;
  /** Bytes in the frames since the last restart, without the rest of their blocks. */
  #waiting = 0;

  /** Begins an empty file. */
  constructor(file: JournalFile, capacity = CAPACITY) {
    this.#file = file;
    this.#capacity = capacity;
    const whole = Buffer.alloc(capacity);
    randomBytes(SECRET_BYTES).copy(whole);
    this.#seed = seedOf(whole);
    file.write(whole, capacity, 0);
    file.flush();
  }

  /** The number of the last frame. */
  get number(): number {
    return this.#number;
  }

  /** Bytes of the frames that the environment does not hold. */
  get bytes(): number {
    return this.#at - BLOCK;
  }

  /**
   * Whether the environment should catch up. A lone put fills a block with little: by the bytes in the frames fewer than one
   * in a hundred has to wait for that.
   */
  get isLong(): boolean {
    return this.#waiting >= BACKLOG_BYTES || this.#at >= USED_PART * this.#capacity;
  }

  /** Writes a frame, which is on disk on return. False if it does not fit. */
  append(body: Uint8Array): boolean {
    const size = HEAD_BYTES + body.length;
    if (this.#at + size > this.#capacity) return false;
    if (this.#buffer.length < size) this.#buffer = Buffer.alloc(2 * size);
    const frame = this.#buffer.subarray(0, size);
    frame.writeUInt32LE(body.length, 4);
    frame.writeDoubleLE(this.#number + 1, 8);
    frame.set(body, HEAD_BYTES);
    frame.writeUInt32LE(zlib.crc32(frame.subarray(4), this.#seed), 0);
    this.#file.write(frame, size, this.#at);
    this.#file.flush();
    this.#number += 1;
    this.#at += roomFor(body);
    this.#waiting += size;
    return true;
  }

  /** To be called when the environment holds all frames, durably. */
  restart(): void {
    this.#at = BLOCK;
    this.#waiting = 0;
  }

  close(): void {
    this.#file.close();
  }
}

/** The frames of a journal after a number. `isOvertaken`: the first ones have been written over since. */
export type Frames = { bodies: Buffer[]; last: number; isOvertaken: boolean };

/**
 * Reads the frames after `since`, up to the first that is not whole: its flush had not ended, so nobody was told of it. A
 * later frame behind that one means damage, since each is flushed before the next is written. Throws `damaged-store`, unless
 * the caller `mayLackFrames`.
 */
export function framesIn(bytes: Buffer, since: number, mayLackFrames = false): Frames {
  const frames: Frames = { bodies: [], last: since, isOvertaken: false };
  const seed = seedOf(bytes);
  let at = BLOCK;
  for (let frame = frameAt(bytes, at, seed); frame?.number === frames.last + 1; frame = frameAt(bytes, at, seed)) {
    frames.bodies.push(frame.body);
    frames.last = frame.number;
    at += roomFor(frame.body);
  }
  if (mayLackFrames) return frames;
  for (let place = at; place < bytes.length; place += BLOCK) {
    const later = frameAt(bytes, place, seed);
    if (!later || later.number <= frames.last) continue;
    if (place > BLOCK) throw new Broken("damaged-store", `the journal is damaged at byte ${at}`);
    frames.isOvertaken = true;
    return frames;
  }
  return frames;
}

export function frameAt(bytes: Buffer, at: number, seed: number): { number: number; body: Buffer } | undefined {
  if (at + HEAD_BYTES > bytes.length) return undefined;
  const end = at + HEAD_BYTES + bytes.readUInt32LE(at + 4);
  if (end === at + HEAD_BYTES || end > bytes.length) return undefined;
  if (zlib.crc32(bytes.subarray(at + 4, end), seed) !== bytes.readUInt32LE(at)) return undefined;
  return { number: bytes.readDoubleLE(at + 8), body: bytes.subarray(at + HEAD_BYTES, end) };
}

export function seedOf(bytes: Buffer): number {
  return zlib.crc32(bytes.subarray(0, SECRET_BYTES));
}

/** The bytes that a frame takes in the file. */
export function roomFor(body: Uint8Array): number {
  return Math.ceil((HEAD_BYTES + body.length) / BLOCK) * BLOCK;
}

/** With less free space on the disk no journal is begun. */
const ROOM_FOR_JOURNAL = 16 * 1024 * 1024;

/** The journal of an incarnation in the folder of its node. It begins with the first frame. */
export class FolderJournal {
  readonly #folder: string;
  readonly #epoch: number;
  readonly #disk: { readonly free: number };
  #journal: Journal | undefined;

  constructor(folder: string, epoch: number, disk: { readonly free: number }) {
    this.#folder = folder;
    this.#epoch = epoch;
    this.#disk = disk;
  }

  get place(): JournalPlace {
    return { epoch: this.#epoch, number: this.#journal?.number ?? 0 };
  }

  get bytes(): number {
    return this.#journal?.bytes ?? 0;
  }

  get isLong(): boolean {
    return this.#journal?.isLong ?? false;
  }

  /** See `Journal`. False also if the disk has no room for a journal. */
  append(body: Uint8Array): boolean {
    if (!this.#journal && this.#disk.free < ROOM_FOR_JOURNAL) return false;
    this.#journal ??= newJournal(this.#folder, this.#epoch);
    return this.#journal?.append(body) ?? false;
  }

  restart(): void {
    this.#journal?.restart();
  }

  /** `isOver`: the environment holds all frames, and does not name this journal any more. */
  close(isOver: boolean): void {
    this.#journal?.close();
    if (isOver) removeJournals(this.#folder, this.#epoch);
  }
}

/** Those of earlier incarnations are over. Returns undefined if the disk has filled up, or has no inode left. */
function newJournal(folder: string, epoch: number): Journal | undefined {
  removeJournals(folder, epoch - 1);
  let file: number | undefined;
  try {
    file = createFile(pathOf(folder, epoch));
    handOver(pathOf(folder, epoch));
    return journalIn(file, folder);
  } catch (error) {
    if (file !== undefined) closeSync(file);
    if (!isOutOfSpace(error)) throw error;
    removeJournals(folder, epoch);
    return undefined;
  }
}

function journalIn(file: number, folder: string): Journal {
  const journal = new Journal({
    write: (bytes, length, at) => {
      // The first write fills the file. In one piece, Linux would cache it in large units, which make each flush a fifth slower.
      const piece = at === 0 ? BLOCK : length;
      for (let done = 0; done < length; done += piece) {
        const size = Math.min(piece, length - done);
        if (writeSync(file, bytes, done, size, at + done) < size)
          throw new Error("a write to the journal was incomplete");
      }
    },
    flush: () => fdatasyncSync(file),
    close: () => closeSync(file),
  });
  // Its length belongs to what a flush of data alone may leave out.
  fsyncSync(file);
  flushFolder(folder);
  return journal;
}

/** Removes journals that are over: those up to this incarnation. One that was overtaken must not remove a later one's. */
function removeJournals(folder: string, upTo: number): void {
  for (const name of readdirSync(folder)) {
    const epoch = Number(NAME.exec(name)?.[1] ?? Number.POSITIVE_INFINITY);
    // On Windows, a reader may still hold the journal. Then a later incarnation removes it.
    if (epoch <= upTo) unlessHeld(() => rmSync(join(folder, name), { force: true }));
  }
}

/** Reads what the environment does not hold. A file that was never made has no frames. */
export function framesOf(folder: string, { epoch, number }: JournalPlace, mayLackFrames = false): Frames {
  const bytes = readDurably(pathOf(folder, epoch));
  if (!bytes || bytes.length < BLOCK) return { bodies: [], last: number, isOvertaken: false };
  return framesIn(bytes, number, mayLackFrames);
}

export function pathOf(folder: string, epoch: number): string {
  return join(folder, `journal-${epoch}`);
}

/**
 * A disk in memory with a cache, for simulation and tests: of what was not flushed, a power cut leaves some. It has rows,
 * and the journals of a node's incarnations.
 */

import { Broken } from "../actors/protocol.js";
import type { JournalFile } from "./journal.js";

/** A version of a place, as one commit wrote it. `undefined`: the place is empty. */
export type Row = { place: string; commit: number; content: unknown };

/**
 * A later flush that fails: after how many good ones, and how much of what it should flush is on disk all the same. Of
 * `some`, a power cut leaves a part.
 */
export type FlushFault = { after: number; leaves: "all" | "some" | "none" };

/** It survives a crash of the node: the next storage gets the same one. */
export class MemoryDisk {
  #durable: Row[] = [];
  #cached: Row[] = [];
  /** The journal of each incarnation. */
  readonly journals = new Map<number, MemoryFile>();
  /** The next flush that fails. After it, what is in the cache may vanish or not, as after any crash. */
  fault: FlushFault | undefined;
  /** What `Storage.room` and `Storage.spare` report. */
  room = Number.POSITIVE_INFINITY;
  spare = Number.POSITIVE_INFINITY;

  write(row: Row): void {
    this.#cached.push(row);
  }

  /** Makes all rows durable. Throws `storage-failed` when the disk refuses. */
  flush(): void {
    this.flushed((survives) => this.#keep(survives));
  }

  /** Lets `work` make durable what survives, which is all unless the disk refuses. */
  flushed(work: (survives: () => boolean) => void): void {
    const fails = this.#fails();
    if (fails?.leaves !== "some") work(() => fails?.leaves !== "none");
    if (fails) throw new Broken("storage-failed", "the flush to disk failed");
  }

  /** Cuts the power. Of the rows and sectors in the cache, those stay for which `survives` is true. */
  lose(survives: () => boolean): void {
    this.#keep(survives);
    for (const file of this.journals.values()) file.lose(survives);
  }

  /** Takes a snapshot, as of a volume. */
  copy(): MemoryDisk {
    const copy = new MemoryDisk();
    copy.replace(this.rows());
    for (const [epoch, { bytes }] of this.journals) {
      const file = new MemoryFile(copy, bytes.length);
      file.write(bytes, bytes.length, 0);
      file.flush();
      copy.journals.set(epoch, file);
    }
    return copy;
  }

  /** All rows, flushed or not, in the order in which they were written. */
  rows(): readonly Row[] {
    return [...this.#durable, ...this.#cached];
  }

  /** The latest version of a place. */
  lastOf(place: string): Row | undefined {
    const here = (row: Row) => row.place === place;
    return this.#cached.findLast(here) ?? this.#durable.findLast(here);
  }

  /** Replaces all rows, as a check of the whole disk at the start does. */
  replace(rows: readonly Row[]): void {
    this.#durable = [...rows];
    this.#cached = [];
  }

  #keep(survives: () => boolean): void {
    for (const row of this.#cached) if (survives()) this.#durable.push(row);
    this.#cached = [];
  }

  #fails(): FlushFault | undefined {
    const { fault } = this;
    if (!fault) return undefined;
    this.fault = fault.after > 0 ? { ...fault, after: fault.after - 1 } : undefined;
    return fault.after > 0 ? undefined : fault;
  }
}

/** A power cut leaves whole sectors. */
const SECTOR = 512;

export class MemoryFile implements JournalFile {
  readonly #disk: MemoryDisk;
  readonly #durable: Buffer;
  /** As every program sees it, flushed or not. */
  readonly bytes: Buffer;
  /** The sectors that were written since the last flush. */
  readonly #cached = new Set<number>();

  constructor(disk: MemoryDisk, size: number) {
    this.#disk = disk;
    this.#durable = Buffer.alloc(size);
    this.bytes = Buffer.alloc(size);
  }

  write(bytes: Uint8Array, length: number, at: number): void {
    this.bytes.set(bytes.subarray(0, length), at);
    for (let sector = at - (at % SECTOR); sector < at + length; sector += SECTOR) this.#cached.add(sector);
  }

  flush(): void {
    this.#disk.flushed((survives) => this.lose(survives));
  }

  lose(survives: () => boolean): void {
    for (const at of this.#cached) {
      if (survives()) this.bytes.copy(this.#durable, at, at, at + SECTOR);
      else this.#durable.copy(this.bytes, at, at, at + SECTOR);
    }
    this.#cached.clear();
  }

  close(): void {
    // There is nothing to close.
  }
}

/**
 * Reads the tables from the pages of the data file, without the library. A worker thread can be terminated at any moment, and
 * the library aborts the whole process if that happens inside its native code.
 *
 * LMDB does not know of this reader, and keeps no pages for it. But LMDB never overwrites a page of its latest commit. So a page
 * is valid if no later commit exists after the page was read.
 */

import { closeSync, openSync, readSync } from "node:fs";
import { partitionPoint } from "../../actors/collections/partition-point.js";
import type { Key, KeyRange, Stored } from "../../actors/transaction.js";
import { openedRow } from "../codec.js";
import { type Progress, readMark } from "../guard.js";
import { fileOf } from "./environment.js";
import { HEAD_BYTES, hasCommitAfter, type Meta, newestMeta, numberAt } from "./free-pages.js";
import { notRenewed, type TableReader } from "./table-reader.js";
import { APART, type Cell, cellsOf, childOf, MAIN_AT, NO_ROOT, numberOf, type Tree, treeAt } from "./tree.js";

/** The store has committed since the reader was renewed. The read can be repeated after `renew`. */
export class SnapshotOvertaken extends Error {}

/** Negative for a cell before the wanted key, zero for that key, and positive for a later cell. */
type Probe = (cell: Cell) => number;
type Snapshot = { progress: Progress; data: Tree; changes: Tree };

/** With pages of 4 KiB, the cache holds 8 MiB of the file. */
const CACHED_PAGES = 2048;

export class PageReader implements TableReader {
  readonly #folder: string;
  readonly #file: number;
  readonly #pages = new Map<number, Cell[]>();
  #meta: Meta | undefined;
  #snapshot: Snapshot | undefined;

  constructor(folder: string) {
    this.#folder = folder;
    this.#file = openSync(fileOf(folder), "r");
  }

  renew(): Progress | undefined {
    if (this.#snapshot && !this.#isOvertaken) return this.#snapshot.progress;
    this.#snapshot = undefined;
    this.#pages.clear();
    const meta = newestMeta(this.#file);
    // A read can overlap the write of a meta page. A second read that agrees has seen the whole write.
    if (!meta || !newestMeta(this.#file)?.first.equals(meta.first)) return undefined;
    this.#meta = meta;
    const main = treeAt(meta.first, MAIN_AT);
    const recordOf = (name: string): Buffer => this.#find(main, name) ?? Buffer.alloc(0);
    const progress: Progress = JSON.parse(recordOf("progress").toString());
    // A meta page can be read before it is on disk. The owner writes the mark afterwards.
    if (progress.commits > (readMark(this.#folder)?.commits ?? 0)) return undefined;
    this.#snapshot = { progress, data: treeAt(recordOf("data\0"), 0), changes: treeAt(recordOf("changes\0"), 0) };
    return progress;
  }

  *changesFrom(start: number): Iterable<{ key: number; value: Uint8Array }> {
    const { root, depth } = (this.#snapshot ?? notRenewed()).changes;
    for (const cell of this.#walk(root, depth, (cell) => numberOf(cell) - start, false)) {
      yield { key: numberOf(cell), value: this.#valueOf(cell) };
    }
  }

  get(key: Key): Stored | undefined {
    const row = this.#find((this.#snapshot ?? notRenewed()).data, key);
    return row && openedRow(this.#folder, key, row);
  }

  *range({ start = "", end }: KeyRange, reverse: boolean): Iterable<{ key: Key; value: Stored }> {
    const { root, depth } = (this.#snapshot ?? notRenewed()).data;
    const [low, high] = [probeFor(start), end === undefined ? () => -1 : probeFor(end)];
    for (const cell of this.#walk(root, depth, reverse ? high : low, reverse)) {
      if (reverse ? low(cell) < 0 : high(cell) >= 0) return;
      const key = cell.page.toString("utf8", cell.key, cell.data);
      yield { key, value: openedRow(this.#folder, key, this.#valueOf(cell)) };
    }
  }

  /** This reader holds nothing that the owner needs, and its cache stays valid until the next commit. */
  rest(): void {}

  close(): void {
    closeSync(this.#file);
  }

  #find({ root, depth }: Tree, key: string): Buffer | undefined {
    if (root === NO_ROOT) return undefined;
    const probe = probeFor(key);
    let cells = this.#cells(root, depth);
    for (let height = depth - 1; height > 0; height -= 1) {
      cells = this.#cells(childOf(cells[branchTo(cells, probe)] as Cell), height);
    }
    const cell = cells[partitionPoint(cells, (cell) => probe(cell) < 0)];
    return cell && probe(cell) === 0 ? this.#valueOf(cell) : undefined;
  }

  /** Yields the rows from the wanted key on or, in reverse, the rows before that key. Leaves have the height 1. */
  *#walk(page: number, height: number, probe: Probe, reverse: boolean): Generator<Cell> {
    if (page === NO_ROOT) return;
    const cells = this.#cells(page, height);
    const isLeaf = height <= 1;
    const first = isLeaf ? partitionPoint(cells, (cell) => probe(cell) < 0) - Number(reverse) : branchTo(cells, probe);
    for (let index = first; index >= 0 && index < cells.length; index += reverse ? -1 : 1) {
      const cell = cells[index] as Cell;
      if (isLeaf) yield cell;
      else yield* this.#walk(childOf(cell), height - 1, probe, reverse);
    }
  }

  #cells(page: number, height: number): Cell[] {
    const cached = this.#pages.get(page);
    if (cached) return cached;
    const bytes = this.#read(page, (this.#meta ?? notRenewed()).pageSize);
    if (numberAt(bytes, 0) !== page) throw new RangeError("the header of a page is damaged");
    const cells = cellsOf(bytes, height <= 1);
    if (this.#pages.size >= CACHED_PAGES) this.#pages.clear();
    this.#pages.set(page, cells);
    return cells;
  }

  #valueOf({ page, data, size, flags }: Cell): Buffer {
    if (flags !== APART) return page.subarray(data, data + size);
    return this.#read(numberAt(page, data), HEAD_BYTES + size).subarray(HEAD_BYTES);
  }

  #read(page: number, length: number): Buffer {
    const bytes = Buffer.allocUnsafeSlow(length);
    const read = readSync(this.#file, bytes, 0, length, page * (this.#meta ?? notRenewed()).pageSize);
    if (this.#isOvertaken) throw new SnapshotOvertaken();
    if (read < length) throw new RangeError("the end of the file is damaged");
    return bytes;
  }

  get #isOvertaken(): boolean {
    const { pageSize, commit } = this.#meta ?? notRenewed();
    return hasCommitAfter(this.#file, pageSize, commit);
  }
}

function probeFor(key: string): Probe {
  const bytes = Buffer.from(key);
  // For short keys, this loop is faster than a call of `Buffer.compare`.
  return ({ page, key, data }) => {
    const shared = Math.min(data - key, bytes.length);
    for (let index = 0; index < shared; index += 1) {
      const difference = (page[key + index] as number) - (bytes[index] as number);
      if (difference !== 0) return difference;
    }
    return data - key - bytes.length;
  };
}

/** The index of the child that may hold the wanted key. The key of a branch's first cell has no meaning. */
function branchTo(cells: readonly Cell[], probe: Probe): number {
  return partitionPoint(cells, (cell) => cell === cells[0] || probe(cell) <= 0) - 1;
}

/**
 * Reads a table from the pages of the data file, and checks each page on the way. LMDB's pages have no checksums, so the library
 * takes a damaged one for a page with fewer keys.
 *
 * A page must be well-formed, in order, and within the bounds that its parent gives it. Damage can then hide a key only by turning
 * it into another key at the same place, which the row's checksum shows. So a search checks the row on each side of what it returns.
 */

import { closeSync, openSync, readSync } from "node:fs";
import { partitionIndex } from "../../actors/collections/partition-point.js";
import type { Key, KeyRange, Stored } from "../../actors/transaction.js";
import { openedRow } from "../codec.js";
import { fileOf } from "./environment.js";
import { HEAD_BYTES, newestMeta, numberAt } from "./free-pages.js";
import {
  APART,
  APART_PAGE,
  BRANCH,
  byBytes,
  type Cell,
  cellAt,
  cellsOf,
  checkHead,
  checkOrder,
  childOf,
  demand,
  LEAF,
  NO_ROOT,
  numberOf,
  type Place,
  type Tree,
} from "./tree.js";

/** Negative for a cell before the wanted key, zero for that key, and positive for a later cell. */
type Probe = (cell: Cell) => number;
/** A checked page. Leaves have the height 1. `sound` marks the rows whose checksums were right. */
type Page = Place & { bytes: Buffer; count: number; height: number; children: Page[]; sound: boolean[] };

export class DataFile {
  readonly folder: string;
  readonly descriptor: number;
  readonly #afterRead: ((bytes: Buffer) => void) | undefined;
  #pageSize: number | undefined;

  /** `afterRead` throws if the bytes that were just read may belong to a later commit. */
  constructor(folder: string, afterRead?: (bytes: Buffer) => void) {
    this.folder = folder;
    this.descriptor = openSync(fileOf(folder), "r");
    this.#afterRead = afterRead;
  }

  get pageSize(): number {
    this.#pageSize ??= newestMeta(this.descriptor)?.pageSize;
    return this.#pageSize ?? 0;
  }

  read(page: number, length: number): Buffer {
    demand(page >= 0 && Number.isSafeInteger(page * this.pageSize), "the number of a page");
    const bytes = Buffer.allocUnsafeSlow(length);
    const read = readSync(this.descriptor, bytes, 0, length, page * this.pageSize);
    this.#afterRead?.(bytes);
    demand(read === length, "the end of the file");
    return bytes;
  }

  close(): void {
    closeSync(this.descriptor);
  }
}

/** One table at one commit. Damage throws `Broken` or a `RangeError`. */
export class TablePages {
  readonly #file: DataFile;
  readonly #tree: Tree;
  readonly #cachedMost: number;
  #root: Page | undefined;
  #cached = 0;

  /** With pages of 4 KiB, the default cache holds 1 MiB of the file. */
  constructor(file: DataFile, tree: Tree, cachedMost = 256) {
    this.#file = file;
    this.#tree = tree;
    this.#cachedMost = cachedMost;
  }

  /** Returns the bytes of a row. Unlike `get`, it does not prove that a missing row is absent. */
  find(key: string): Buffer | undefined {
    const probe = probeFor(key);
    const leaf = this.#leafOf(probe);
    const cell = leaf && cellIn(leaf, firstFrom(leaf, probe));
    return cell && probe(cell) === 0 ? this.#valueOf(cell) : undefined;
  }

  get(key: Key): Stored | undefined {
    const probe = probeFor(key);
    const leaf = this.#leafOf(probe);
    if (!leaf) return undefined;
    const index = firstFrom(leaf, probe);
    const cell = cellIn(leaf, index);
    if (cell && probe(cell) === 0) return openedRow(this.#file.folder, key, this.#valueOf(cell));
    this.#checkBeside(leaf, index, false);
    this.#checkBeside(leaf, index - 1, true);
    return undefined;
  }

  *range({ start = "", end }: KeyRange, reverse: boolean): Iterable<{ key: Key; value: Stored }> {
    const [low, high] = [probeFor(start), end === undefined ? () => -1 : probeFor(end)];
    const leaf = this.#leafOf(reverse ? high : low);
    if (!leaf) return;
    const first = firstFrom(leaf, reverse ? high : low) - Number(reverse);
    this.#checkBeside(leaf, reverse ? first + 1 : first - 1, !reverse);
    for (const { page, index, cell } of this.#walk(leaf, first, reverse)) {
      if (reverse ? low(cell) < 0 : high(cell) >= 0) return this.#checkRow(page, index);
      const key = cell.page.toString("utf8", cell.key, cell.data);
      yield { key, value: openedRow(this.#file.folder, key, this.#valueOf(cell)) };
    }
  }

  /** Yields the rows of a table whose keys are numbers. The caller checks their checksums, and that no number is missing. */
  *rowsFrom(start: number): Iterable<{ key: number; value: Buffer }> {
    for (const { cell, value } of this.cellsFrom((cell) => numberOf(cell) - start))
      yield { key: numberOf(cell), value };
  }

  /** Yields the rows from a key on. The caller checks their checksums. */
  *cellsFrom(start: Buffer | Probe): Iterable<{ cell: Cell; value: Buffer }> {
    const probe = Buffer.isBuffer(start) ? probeFor(start) : start;
    const leaf = this.#leafOf(probe);
    if (!leaf) return;
    for (const { cell } of this.#walk(leaf, firstFrom(leaf, probe), false)) yield { cell, value: this.#valueOf(cell) };
  }

  /** Checks the row at this index, or the nearest row of the next leaf if the index lies outside of this one. */
  #checkBeside(leaf: Page, index: number, reverse: boolean): void {
    if (index >= 0 && index < leaf.count) return this.#checkRow(leaf, index);
    const next = this.#leafAfter(leaf, reverse);
    if (next) this.#checkRow(next, reverse ? next.count - 1 : 0);
  }

  #checkRow(leaf: Page, index: number): void {
    if (leaf.sound[index]) return;
    const cell = cellAt(leaf.bytes, index, true);
    openedRow(this.#file.folder, cell.page.toString("utf8", cell.key, cell.data), this.#valueOf(cell));
    leaf.sound[index] = true;
  }

  *#walk(leaf: Page, first: number, reverse: boolean): Generator<{ page: Page; index: number; cell: Cell }> {
    const step = reverse ? -1 : 1;
    for (let page: Page | undefined = leaf; page; page = this.#leafAfter(page, reverse)) {
      const begin = page === leaf ? first : reverse ? page.count - 1 : 0;
      for (let index = begin; index >= 0 && index < page.count; index += step)
        yield { page, index, cell: cellAt(page.bytes, index, true) };
    }
  }

  /** The bounds of a leaf are keys of its parents, so a search for a bound leads to the next leaf. */
  #leafAfter({ low, high }: Page, reverse: boolean): Page | undefined {
    if (reverse) return low && this.#leafOf((cell) => (byBytes(cell, low) < 0 ? -1 : 1));
    return high && this.#leafOf((cell) => byBytes(cell, high));
  }

  #leafOf(probe: Probe): Page | undefined {
    const { root, depth } = this.#tree;
    if (root === NO_ROOT) return undefined;
    if (this.#cached >= this.#cachedMost) [this.#root, this.#cached] = [undefined, 0];
    this.#root ??= this.#load(root, depth, undefined, undefined);
    let page = this.#root;
    while (!page.isLeaf) {
      const { bytes, count, height, low, high, children } = page;
      const keyAt = (index: number): Cell => cellAt(bytes, index, false);
      // The key of a branch's first cell has no meaning.
      const index = partitionIndex(count, (at) => probe(keyAt(at)) <= 0, 1) - 1;
      children[index] ??= this.#load(
        childOf(keyAt(index)),
        height - 1,
        index === 0 ? low : keyAt(index),
        index === count - 1 ? high : keyAt(index + 1),
      );
      page = children[index];
    }
    return page;
  }

  #load(number: number, height: number, low: Place["low"], high: Place["high"]): Page {
    const isLeaf = height <= 1;
    const bytes = this.#file.read(number, this.#file.pageSize);
    checkHead(bytes, number, isLeaf ? LEAF : BRANCH);
    const cells = cellsOf(bytes, isLeaf);
    const page = { bytes, count: cells.length, height, isLeaf, low, high, children: [], sound: [] };
    checkOrder(cells, byBytes, page);
    this.#cached += 1;
    return page;
  }

  #valueOf({ page, data, size, flags }: Cell): Buffer {
    if (flags !== APART) return page.subarray(data, data + size);
    const [first, count] = [numberAt(page, data), numberAt(page, data + 16)];
    demand(HEAD_BYTES + size <= count * this.#file.pageSize, "the length of a value");
    const bytes = this.#file.read(first, HEAD_BYTES + size);
    checkHead(bytes, first, APART_PAGE);
    demand(bytes.readUInt32LE(20) === count, "the length of a value");
    return bytes.subarray(HEAD_BYTES);
  }
}

function probeFor(key: string | Buffer): Probe {
  const page = Buffer.from(key);
  const wanted: Cell = { page, node: 0, key: 0, data: page.length, size: 0, flags: 0 };
  return (cell) => byBytes(cell, wanted);
}

function cellIn({ bytes, count }: Page, index: number): Cell | undefined {
  return index < count ? cellAt(bytes, index, true) : undefined;
}

/** The index of the first row of a leaf that is not before the wanted key. */
function firstFrom({ bytes, count }: Page, probe: Probe): number {
  return partitionIndex(count, (index) => probe(cellAt(bytes, index, true)) < 0);
}

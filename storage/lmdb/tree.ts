/**
 * Checks a store's file page by page before LMDB reads it. LMDB trusts each page: a damaged one leads to a wrong answer, or
 * ends the process by a signal.
 *
 * Each page must be what its parent says, in its place in the order, and belong to one tree, or to the list of free pages,
 * alone. Then every way to a row is right, and none is missing.
 */

import { closeSync, openSync, readSync } from "node:fs";
import zlib from "node:zlib";
import { Broken } from "../../actors/protocol.js";
import { continued } from "../codec.js";
import { fileOf } from "./environment.js";
import { fencedAtStart } from "./fence.js";
import { HEAD_BYTES, type Meta, NODE_BYTES, newestMeta, numberAt, runsIn } from "./free-pages.js";

/** A tree, as its record in the file says. */
export type Tree = Record<"flags" | "depth" | "branches" | "leaves" | "apart" | "entries" | "root", number>;
/** Where a row, or a way down, begins in its page, and its key and its data. */
export type Cell = { page: Buffer } & Record<"node" | "key" | "data" | "size" | "flags", number>;
type Bound = Cell | undefined;
type Order = (left: Cell, right: Cell) => number;

export const TABLES = ["data", "log", "changes"] as const;
const METAS = 2;
/** Offsets in the first pages: how much of the address space the file takes, and the records of two trees. */
const MAP_AT = 40;
const FREE_AT = 48;
export const MAIN_AT = 96;
const TREE_BYTES = 48;
const MAP_MOST = 2 ** 46;
export const PAGE_SIZES: readonly number[] = [4096, 8192, 16_384, 32_768, 65_536];
/** The flag of a tree whose keys are whole numbers. */
const NUMBERED = 8;
/** LMDB stores this flag next to `NUMBERED` if it has created the file with `LMDB_RESTORE=safe`. It has no effect. */
const SAFE_RESTORE = 0x800;
export const NO_ROOT = -1;
const DEPTH_MOST = 32;
/** Kinds of pages. */
export const [BRANCH, LEAF] = [1, 2] as const;
const APART_PAGE = 4;
/** What a row holds in place of its value: where that is, or a table. */
export const [APART, SUBTREE] = [1, 2] as const;
const APART_BYTES = 24;
const CHECKSUM_BYTES = 4;

/** For short keys, this loop is faster than a call of `Buffer.compare`. */
export const byBytes: Order = (left, right) => {
  const shared = Math.min(left.data - left.key, right.data - right.key);
  for (let index = 0; index < shared; index += 1) {
    const difference = (left.page[left.key + index] as number) - (right.page[right.key + index] as number);
    if (difference !== 0) return difference;
  }
  return left.data - left.key - (right.data - right.key);
};
const byNumber: Order = (left, right) => numberAt(left.page, left.key) - numberAt(right.page, right.key);

/** `structure` leaves out the rows of the data, which `table-pages.ts` checks when they are used. They are most of a large file. */
export type Extent = "all" | "structure";

/** Throws `Broken` at the first damage. */
export function checkTrees(folder: string, extent: Extent): void {
  const file = openSync(fileOf(folder), "r");
  let meta: Meta | undefined;
  try {
    meta = soundMeta(file);
    new Trees(file, meta).check(extent);
  } catch (error) {
    // LMDB reuses the pages of a commit from the second commit after it.
    if (meta && (newestMeta(file)?.commit ?? 0) > meta.commit) throw fencedAtStart(folder);
    if (error instanceof Broken) throw new Broken(error.code, `${folder}: ${error.message}`);
    throw asDamage(folder, error);
  } finally {
    closeSync(file);
  }
}

/** Returns the last commit, if LMDB can open the file with it. Throws a `RangeError` otherwise. */
export function soundMeta(file: number): Meta {
  const meta = newestMeta(file);
  if (!meta) throw new RangeError("the meta pages of the data file are damaged");
  const { first, pages, pageSize } = meta;
  // A read can overlap the write of a meta page. A second read that agrees has seen the whole write.
  if (!newestMeta(file)?.first.equals(first)) return soundMeta(file);
  const room = numberAt(first, MAP_AT);
  const isPossible = PAGE_SIZES.includes(pageSize) && first.readUInt32LE(FREE_AT) === pageSize;
  const hasFlags = (first.readUInt16LE(FREE_AT + 4) & ~SAFE_RESTORE) === NUMBERED && treeAt(first, MAIN_AT).flags === 0;
  demand(isPossible && hasFlags && pages >= METAS && room >= pages * pageSize && room < MAP_MOST, "the first page");
  return meta;
}

/** A failed check means damage. So does `EIO`, with which a bad sector or a file system with checksums answers a read. */
export function isPageDamage(error: unknown): error is Error {
  return error instanceof RangeError || (error as NodeJS.ErrnoException).code === "EIO";
}

export function asDamage(folder: string, error: unknown): unknown {
  return isPageDamage(error) ? new Broken("damaged-store", `${folder}: ${error.message}`) : error;
}

class Trees {
  readonly #file: number;
  readonly #meta: Meta;
  /** Which pages belong to something that was checked. */
  readonly #taken: Uint8Array;
  /** One page for each level: rows are compared with what stands above them. */
  readonly #levels: Buffer[] = [];

  constructor(file: number, meta: Meta) {
    this.#file = file;
    this.#meta = meta;
    this.#taken = new Uint8Array(meta.pages).fill(1, 0, METAS);
  }

  check(extent: Extent): void {
    const { first } = this.#meta;
    const tables = new Map<string, Tree>();
    this.#checkTree(treeAt(first, MAIN_AT), byBytes, ({ page, key, data, size, flags }) => {
      demand(flags !== SUBTREE || size === TREE_BYTES, "the record of a table");
      if (flags === SUBTREE) tables.set(page.toString("latin1", key, data).replace("\0", ""), treeAt(page, data));
    });
    for (const name of TABLES) {
      const tree = tables.get(name);
      if (tree?.flags !== 0) throw new RangeError(`the ${name} table is damaged`);
      // A start reads the rows of the other tables itself, and verifies their checksums.
      if (extent === "all") this.#checkTree(tree, byBytes, (cell) => this.#checkRow(name, cell));
      else this.#checkTree(tree, byBytes, name === "data" ? undefined : () => undefined);
    }
    this.#checkTree(treeAt(first, FREE_AT), byNumber, (cell) => this.#checkFree(cell));
  }

  /** Without `onRow`, the leaves are counted but not read. */
  #checkTree(tree: Tree, order: Order, onRow: ((cell: Cell) => void) | undefined): void {
    const found = { branches: 0, leaves: 0, apart: 0, entries: 0 };
    const checkLeaf = (number: number, level: number, low: Bound, high: Bound): void => {
      found.leaves += 1;
      if (!onRow) return this.#take(number, 1);
      const cells = cellsOf(this.#read(number, level, LEAF), true);
      found.entries += cells.length;
      found.apart += this.#checkRows(cells, onRow);
      checkOrder(cells, order, { isLeaf: true, low, high });
    };
    const checkBelow = (number: number, level: number, low: Bound, high: Bound): void => {
      demand(level < tree.depth && level < DEPTH_MOST, "the depth of a table");
      if (level === tree.depth - 1) return checkLeaf(number, level, low, high);
      const cells = cellsOf(this.#read(number, level, BRANCH), false);
      checkOrder(cells, order, { isLeaf: false, low, high });
      found.branches += 1;
      for (const [index, cell] of cells.entries()) {
        checkBelow(childOf(cell), level + 1, index === 0 ? low : cell, cells[index + 1] ?? high);
      }
    };
    if (tree.root !== NO_ROOT) checkBelow(tree.root, 0, undefined, undefined);
    const { branches, leaves } = found;
    const { apart, entries } = onRow ? found : tree;
    demand(entries === tree.entries, `a table with ${entries} rows instead of ${tree.entries}`);
    demand(branches === tree.branches && leaves === tree.leaves && apart === tree.apart, "the size of a table");
  }

  /** Returns how many pages their values take. */
  #checkRows(cells: readonly Cell[], onRow: (cell: Cell) => void): number {
    let apart = 0;
    for (const cell of cells) {
      apart += this.#takeApart(cell);
      onRow(cell);
    }
    return apart;
  }

  /** Takes pages for one use. */
  #take(first: number, count: number): void {
    demand(first >= METAS && count > 0 && first + count <= this.#taken.length, "the number of a page");
    for (let number = first; number < first + count; number += 1) {
      demand(this.#taken[number] === 0, "a page that is referenced twice");
      this.#taken[number] = 1;
    }
  }

  #read(number: number, level: number, kind: number): Buffer {
    const { pageSize } = this.#meta;
    this.#take(number, 1);
    this.#levels[level] ??= Buffer.alloc(pageSize);
    const page = this.#levels[level];
    demand(readSync(this.#file, page, 0, pageSize, number * pageSize) === pageSize, "the end of the file");
    checkHead(page, number, kind, this.#meta.commit);
    return page;
  }

  /** Takes the pages of a value, if it has its own. Returns how many. */
  #takeApart(cell: Cell): number {
    if (cell.flags !== APART) return 0;
    const [first, count] = [numberAt(cell.page, cell.data), numberAt(cell.page, cell.data + 16)];
    this.#take(first, count);
    checkApart(cell, this.#bytesAt(first, HEAD_BYTES), this.#meta);
    return count;
  }

  #bytesAt(number: number, length: number): Buffer {
    const bytes = Buffer.alloc(length);
    readSync(this.#file, bytes, 0, length, number * this.#meta.pageSize);
    return bytes;
  }

  /** The bytes of a value that has its own pages. */
  #apart({ page, data, size }: Cell): Buffer {
    return this.#bytesAt(numberAt(page, data), HEAD_BYTES + size).subarray(HEAD_BYTES);
  }

  #checkRow(name: string, cell: Cell): void {
    const { page, key, data, size, flags } = cell;
    const [row, at] = flags === APART ? [this.#apart(cell), 0] : [page, data];
    const number = name === "data" ? undefined : numberOf(cell);
    const place = number === undefined ? continued(0, page, key, data) : zlib.crc32(String(number));
    const isRight =
      flags !== SUBTREE &&
      size > CHECKSUM_BYTES &&
      continued(place, row, at + CHECKSUM_BYTES, at + size) === row.readUInt32LE(at);
    if (isRight) return;
    if (number === undefined) throw new Broken("corrupt-data", "the value of a key is damaged");
    throw new Broken("corrupt-log", `row ${number} of the ${name === "changes" ? "change history" : name} is damaged`);
  }

  #checkFree(cell: Cell): void {
    const { page, data, size, flags } = cell;
    const list = flags === APART ? this.#apart(cell) : page.subarray(data, data + size);
    for (const { first, length } of runsIn(list)) this.#take(first, length);
  }
}

/** Demands that what was read is possible. */
export function demand(isRight: boolean, what: string): void {
  if (!isRight) throw new RangeError(`${what} is damaged`);
}

/** LMDB takes a page of a later `commit` for one of its own transaction, and writes into its read-only map. */
export function checkHead(page: Buffer, number: number, kind: number, commit: number): void {
  const isRight = numberAt(page, 0) === number && page.readUInt32LE(16) === kind * 65_536;
  demand(isRight && numberAt(page, 8) >= 0 && numberAt(page, 8) <= commit, "the header of a page");
}

/** Checks a row whose value has its own pages. `head` is the beginning of those pages. */
export function checkApart({ page, data, size }: Cell, head: Buffer, { commit, pageSize }: Meta): void {
  const [first, written, count] = [numberAt(page, data), numberAt(page, data + 8), numberAt(page, data + 16)];
  demand(written >= 0 && written <= commit, "the location of a value");
  checkHead(head, first, APART_PAGE, commit);
  demand(head.readUInt32LE(20) === count && HEAD_BYTES + size <= count * pageSize, "the length of a value");
}

export function treeAt(bytes: Buffer, at: number): Tree {
  const [branches = 0, leaves = 0, apart = 0, entries = 0, root = 0] = [8, 16, 24, 32, 40].map((place) =>
    numberAt(bytes, at + place),
  );
  return {
    flags: bytes.readUInt16LE(at + 4),
    depth: bytes.readUInt16LE(at + 6),
    branches,
    leaves,
    apart,
    entries,
    root,
  };
}

/** The rows of a page, or its ways down. They fill the page from its end without a gap. */
export function cellsOf(page: Buffer, isLeaf: boolean): Cell[] {
  const [lower, upper] = [page.readUInt16LE(20), page.readUInt16LE(22)];
  demand(lower > 0 && lower % 2 === 0 && lower <= upper && HEAD_BYTES + upper <= page.length, "the header of a page");
  const cells: Cell[] = [];
  let room = page.length - HEAD_BYTES - upper;
  for (let index = 0; index < lower / 2; index += 1) {
    const cell = cellAt(page, index, isLeaf);
    const { node, data, size, flags } = cell;
    const end = data + (isLeaf && flags === APART ? APART_BYTES : size);
    demand(node >= HEAD_BYTES + upper && end <= page.length && (!isLeaf || flags <= SUBTREE), "a row");
    cells.push(cell);
    room -= end - node + ((end - node) % 2);
  }
  demand(room === 0, "the free space of a page");
  return cells;
}

/** Only `cellsOf` checks that the cell lies within its page. */
export function cellAt(page: Buffer, index: number, isLeaf: boolean): Cell {
  const node = HEAD_BYTES + shortAt(page, HEAD_BYTES + 2 * index);
  const key = node + NODE_BYTES;
  const size = isLeaf ? shortAt(page, node) + shortAt(page, node + 2) * 65_536 : 0;
  return { page, node, key, data: key + shortAt(page, node + 6), size, flags: shortAt(page, node + 4) };
}

export function shortAt(page: Buffer, at: number): number {
  return (page[at] ?? 0) | ((page[at + 1] ?? 0) << 8);
}

export type Place = { isLeaf: boolean; low: Bound; high: Bound };

/** The first way down of a page has no key that counts. */
export function checkOrder(cells: readonly Cell[], order: Order, { isLeaf, low, high }: Place): void {
  let last = low;
  for (let index = isLeaf ? 0 : 1; index < cells.length; index += 1) {
    const cell = cells[index] as Cell;
    const distance = last ? order(last, cell) : -1;
    demand(distance < 0 || (distance === 0 && isLeaf && index === 0), "the order of the keys");
    last = cell;
  }
  if (last && high && last !== low) demand(order(last, high) < 0, "the path to a key");
}

export function childOf({ page, node, flags }: Cell): number {
  return page.readUInt32LE(node) + flags * 2 ** 32;
}

const packed = Buffer.alloc(9);

/** The number of a row. Its bytes are those of a float, moved by half a byte, without zeros at their end. */
export function numberOf({ page, key, data }: Pick<Cell, "page" | "key" | "data">): number {
  for (let index = 0; index < packed.length; index += 1)
    packed[index] = key + index < data ? (page[key + index] ?? 0) : 0;
  const [high, low] = [packed.readUInt32BE(0), packed.readUInt32BE(4)];
  packed.writeInt32BE((high << 4) | (low >>> 28), 0);
  packed.writeInt32BE((low << 4) | (packed.readUInt8(8) >>> 4), 4);
  return packed.readDoubleBE(0);
}

/**
 * Reads a table from the pages of the data file. LMDB's pages have no checksums, so the library takes a damaged one for a page
 * with fewer keys, or ends the process with a signal.
 *
 * A row that is found is proved by its checksum. For any other answer, each page on the way must be well-formed, in order, and
 * within the bounds that its parent gives it. Damage can then hide a key only by turning it into another key at the same place,
 * which the row's checksum shows. So a search checks the row on each side of what it returns.
 */

import { closeSync, openSync, readSync } from "node:fs";
import { Broken } from "../../actors/protocol.js";
import type { Key, KeyRange, Stored } from "../../actors/transaction.js";
import { openedRow } from "../codec.js";
import type { Progress } from "../guard.js";
import { fileOf } from "./environment.js";
import { HEAD_BYTES, type Meta, NODE_BYTES, numberAt } from "./free-pages.js";
import { PROGRESS_ROW } from "./progress-row.js";
import {
  APART,
  BRANCH,
  byBytes,
  type Cell,
  cellAt,
  cellsOf,
  checkApart,
  checkHead,
  checkOrder,
  childOf,
  demand,
  isPageDamage,
  LEAF,
  MAIN_AT,
  NO_ROOT,
  numberOf,
  type Place,
  shortAt,
  type Tree,
  treeAt,
} from "./tree.js";

/** Gets the place of a key. Returns a negative number if that key is before the wanted one, zero for the wanted one. */
type Probe = (page: Buffer, key: number, data: number) => number;
/** Leaves have the height 1. `sound` marks the rows whose checksums were right, and is missing until the page is checked. */
type Page = Place & {
  bytes: Buffer;
  height: number;
  parent: Page | undefined;
  index: number;
  children: (Page | undefined)[];
  sound: boolean[] | undefined;
};

/** After its first 16 leaves, the cache takes in that of every 16th read of a single row. A new buffer costs as much as the read. */
const ADMIT_EVERY = 16;
/** The cache of the data holds up to 8 MiB of leaves, and as many branch pages. */
export const CACHED_PAGES = 2048;
/** LMDB merges or refills a leaf that is less than a quarter full. */
const LEAST_FILL = 0.25;

export class DataFile {
  readonly folder: string;
  readonly descriptor: number;
  readonly #afterRead: (() => void) | undefined;

  /** `afterRead` throws if the bytes that were just read may belong to a later commit. */
  constructor(folder: string, afterRead?: () => void) {
    this.folder = folder;
    this.descriptor = openSync(fileOf(folder), "r");
    this.#afterRead = afterRead;
  }

  /** Fills `bytes` from the beginning of a page. */
  read(page: number, { pageSize }: Meta, bytes: Buffer): Buffer {
    demand(page >= 0 && Number.isSafeInteger(page * pageSize), "the number of a page");
    const read = readSync(this.descriptor, bytes, 0, bytes.length, page * pageSize);
    this.#afterRead?.();
    demand(read === bytes.length, "the end of the file");
    return bytes;
  }

  close(): void {
    closeSync(this.descriptor);
  }
}

/** The tables of one commit, and LMDB's number for it. */
export type Tables = Record<"data" | "log" | "changes", TablePages> & {
  commit: number;
  progress: Progress | undefined;
};

/** Damage throws a `RangeError` or a `SyntaxError`. */
export function tablesAt(file: DataFile, meta: Meta): Tables {
  const rows = new TablePages(file, meta, treeAt(meta.first, MAIN_AT)).cellsFrom(Buffer.alloc(0));
  const main = new Map(Array.from(rows, ({ cell, value }) => [keyOf(cell).toString(), value]));
  const tableOf = (name: string, most?: number): TablePages => {
    const record = main.get(`${name}\0`);
    if (!record) throw new RangeError(`the ${name} table is damaged`);
    return new TablePages(file, meta, treeAt(record, 0), most);
  };
  const row = main.get("progress");
  const progress = row && PROGRESS_ROW.decode(row);
  const [data, log, changes] = [tableOf("data", CACHED_PAGES), tableOf("log"), tableOf("changes")];
  return { commit: meta.commit, progress, data, log, changes };
}

/** One table at one commit. Damage throws `Broken` or a `RangeError`. */
export class TablePages {
  /** The number of rows, from a counter without a checksum. */
  readonly size: number;
  readonly #file: DataFile;
  readonly #meta: Meta;
  readonly #tree: Tree;
  readonly #cachedMost: number;
  #root: Page | undefined;
  #branches = 0;
  /** A ring of the cached leaves. The oldest one is replaced first. */
  #leaves: Page[] = [];
  #admitted = 0;
  #misses = 0;
  #scratch: Buffer | undefined;

  /** The cache holds up to `cachedMost` leaves, and as many branch pages. */
  constructor(file: DataFile, meta: Meta, tree: Tree, cachedMost = 256) {
    this.size = tree.entries;
    this.#file = file;
    this.#meta = meta;
    this.#tree = tree;
    this.#cachedMost = cachedMost;
  }

  /** Whether this is also the table of a later commit. Each change of a table writes a root page with a new commit number. */
  isAlso({ root }: Tree): boolean {
    const bytes = root === this.#tree.root ? this.#root?.bytes : undefined;
    return bytes?.equals(this.#file.read(root, this.#meta, Buffer.allocUnsafe(bytes.length))) === true;
  }

  /** Unlike `get`, it proves nothing. */
  has(key: Key): boolean {
    return this.#find(key) !== undefined;
  }

  get(key: Key): Stored | undefined {
    const cell = this.#find(key);
    if (cell) return openedRow(this.#file.folder, key, this.#valueOf(cell));
    const probe = probeFor(key);
    const leaf = this.#leafOf(probe);
    if (!leaf) return undefined;
    const index = firstFrom(leaf.bytes, probe);
    this.#checkBeside(leaf, index, false);
    this.#checkBeside(leaf, index - 1, true);
    return undefined;
  }

  *range({ start = "", end }: KeyRange, reverse: boolean): Iterable<{ key: Key; value: Stored }> {
    const [low, high] = [probeFor(start), end === undefined ? () => -1 : probeFor(end)];
    const leaf = this.#leafOf(reverse ? high : low);
    if (!leaf) return;
    const first = firstFrom(leaf.bytes, reverse ? high : low) - Number(reverse);
    this.#checkBeside(leaf, reverse ? first + 1 : first - 1, !reverse);
    for (const { page, index, cell } of this.#walk(leaf, first, reverse)) {
      if (reverse ? probed(low, cell) < 0 : probed(high, cell) >= 0) return this.#checkRow(page, index);
      const key = cell.page.toString("utf8", cell.key, cell.data);
      yield { key, value: openedRow(this.#file.folder, key, this.#valueOf(cell)) };
    }
  }

  /** Returns a row of a table whose keys are numbers. The caller checks its checksum, and knows whether it must exist. */
  row(number: number): Buffer | undefined {
    const cell = this.#find(number);
    return cell && this.#valueOf(cell);
  }

  /** Yields the rows of such a table. The caller checks their checksums, and that no number is missing. */
  *rowsFrom(start: number): Iterable<{ key: number; value: Buffer }> {
    for (const { cell, value } of this.cellsFrom(start)) yield { key: numberOf(cell), value };
  }

  /** Yields all rows of such a table, and checks their number. */
  *allRows(): Iterable<{ key: number; value: Buffer }> {
    let left = this.size;
    for (const row of this.rowsFrom(0)) {
      left -= 1;
      yield row;
    }
    if (left !== 0)
      throw new Broken(
        "corrupt-log",
        `${this.#file.folder}: a damaged page hides rows of the log or the change history`,
      );
  }

  /** Yields the rows from a key on. The caller checks their checksums. */
  *cellsFrom(start: Buffer | number): Iterable<{ cell: Cell; value: Buffer }> {
    const probe = probeFor(start);
    const leaf = this.#leafOf(probe);
    if (!leaf) return;
    for (const { cell } of this.#walk(leaf, firstFrom(leaf.bytes, probe), false))
      yield { cell, value: this.#valueOf(cell) };
  }

  /** Yields every row that can be reached, and reports each page that it has to skip. The caller checks the checksums. */
  *readableCells(onDamage: (error: Error) => void): Iterable<{ cell: Cell; value: Buffer }> {
    const attempt = <Result>(read: () => Result): Result | undefined => {
      try {
        return read();
      } catch (error) {
        if (!isPageDamage(error)) throw error;
        return void onDamage(error);
      }
    };
    const waiting = [() => this.#top()];
    for (let load = waiting.pop(); load; load = waiting.pop()) {
      const page = attempt(() => checked(load()));
      const cells = page ? cellsOf(page.bytes, page.isLeaf) : [];
      if (page && !page.isLeaf)
        waiting.push(
          ...cells.map((cell, index) => () => this.#load(childOf(cell), page.height - 1, page, index)).reverse(),
        );
      for (const cell of page?.isLeaf ? cells : []) {
        const value = attempt(() => this.#valueOf(cell));
        if (value) yield { cell, value };
      }
    }
  }

  /** The number of rows before this key. */
  countBefore(key: Key): number {
    const probe = probeFor(key);
    let leaf = this.#leafOf(probe);
    let count = leaf ? firstFrom(leaf.bytes, probe) : 0;
    for (leaf &&= this.#leafAfter(leaf, true); leaf; leaf = this.#leafAfter(leaf, true)) count += countIn(leaf.bytes);
    return count;
  }

  /** Checks each page that the library can read when it writes these rows. A row without bytes is a deletion. */
  checkBeforeWriting(rows: Iterable<readonly [Key | number, Uint8Array | undefined]>): void {
    const widened = new WeakSet<Page>();
    for (const [key, row] of rows) {
      const probe = probeFor(key);
      const leaf = this.#leafOf(probe);
      if (!leaf) return;
      const cell = cellFor(leaf.bytes, probe);
      if (cell?.flags === APART) this.#apart(cell, 0);
      if (row || !cell) continue;
      for (let page: Page | undefined = leaf; page && !widened.has(page); page = page.parent) {
        widened.add(page);
        this.#checkNeighbors(page);
      }
    }
  }

  /**
   * After deletions, a leaf takes the rows of its neighbors until it is full enough. A branch page with one child left does the
   * same, and then reads its own first leaf.
   */
  #checkNeighbors(page: Page): void {
    if (!page.isLeaf) this.#leafOf(probeFor(page.low ? keyOf(page.low) : ""));
    for (const reverse of [true, false]) {
      let needed = LEAST_FILL * this.#meta.pageSize;
      for (let next = this.#leafAfter(page, reverse); next; next = this.#leafAfter(next, reverse)) {
        needed -= next.bytes.length - HEAD_BYTES - shortAt(next.bytes, 22);
        if (needed <= 0) break;
      }
    }
  }

  /** Checks no page. The cell is valid until the next call. */
  #find(key: Key | number): Cell | undefined {
    const probe = probeFor(key);
    let page = this.#top();
    while (page && !page.isLeaf) {
      const index = childFor(page.bytes, probe);
      const isPassing = page.height === 2 && !page.children[index] && this.#leaves.length >= ADMIT_EVERY;
      if (isPassing && ++this.#misses % ADMIT_EVERY !== 0) {
        this.#scratch ??= Buffer.allocUnsafeSlow(this.#meta.pageSize);
        return cellFor(this.#read(childOf(cellAt(page.bytes, index, false)), true, this.#scratch), probe);
      }
      page = this.#child(page, index);
    }
    return page && cellFor(page.bytes, probe);
  }

  /** Checks the row at this index, or the nearest row of the next leaf if the index lies outside of this one. */
  #checkBeside(leaf: Page, index: number, reverse: boolean): void {
    if (index >= 0 && index < countIn(leaf.bytes)) return this.#checkRow(leaf, index);
    const next = this.#leafAfter(leaf, reverse);
    if (next) this.#checkRow(next, reverse ? countIn(next.bytes) - 1 : 0);
  }

  #checkRow({ bytes, sound = [] }: Page, index: number): void {
    if (sound[index]) return;
    const cell = cellAt(bytes, index, true);
    openedRow(this.#file.folder, cell.page.toString("utf8", cell.key, cell.data), this.#valueOf(cell));
    sound[index] = true;
  }

  *#walk(leaf: Page, first: number, reverse: boolean): Generator<{ page: Page; index: number; cell: Cell }> {
    const step = reverse ? -1 : 1;
    for (let page: Page | undefined = leaf; page; page = this.#leafAfter(page, reverse)) {
      const count = countIn(page.bytes);
      const begin = page === leaf ? first : reverse ? count - 1 : 0;
      for (let index = begin; index >= 0 && index < count; index += step)
        yield { page, index, cell: cellAt(page.bytes, index, true) };
    }
  }

  /** The bounds of a page are keys of its parents, so a search for a bound leads to the next leaf. */
  #leafAfter({ low, high }: Page, reverse: boolean): Page | undefined {
    const bound = reverse ? low : high;
    if (!bound) return undefined;
    const probe = probeFor(keyOf(bound));
    return this.#leafOf(reverse ? (page, key, data) => (probe(page, key, data) < 0 ? -1 : 1) : probe);
  }

  /** Checks each page on the way. */
  #leafOf(probe: Probe): Page | undefined {
    let page = checked(this.#top());
    while (page && !page.isLeaf) page = checked(this.#child(page, childFor(page.bytes, probe)));
    return page;
  }

  #top(): Page | undefined {
    const { root, depth } = this.#tree;
    if (root === NO_ROOT) return undefined;
    if (this.#branches > this.#cachedMost) [this.#root, this.#branches, this.#leaves] = [undefined, 0, []];
    this.#root ??= this.#load(root, depth, undefined, 0);
    return this.#root;
  }

  #child(parent: Page, index: number): Page {
    const cached = parent.children[index];
    if (cached) return cached;
    const page = this.#load(childOf(cellAt(parent.bytes, index, false)), parent.height - 1, parent, index);
    parent.children[index] = page;
    if (page.isLeaf) this.#admit(page);
    else this.#branches += 1;
    return page;
  }

  #admit(leaf: Page): void {
    const slot = this.#leaves.length < this.#cachedMost ? this.#leaves.length : this.#admitted++ % this.#cachedMost;
    const oldest = this.#leaves[slot];
    if (oldest?.parent) oldest.parent.children[oldest.index] = undefined;
    this.#leaves[slot] = leaf;
  }

  #load(number: number, height: number, parent: Page | undefined, index: number): Page {
    const isLeaf = height <= 1;
    const bytes = this.#read(number, isLeaf, Buffer.allocUnsafeSlow(this.#meta.pageSize));
    const low = parent && index > 0 ? cellAt(parent.bytes, index, false) : parent?.low;
    const high = parent && index + 1 < countIn(parent.bytes) ? cellAt(parent.bytes, index + 1, false) : parent?.high;
    const children = isLeaf ? [] : new Array<Page | undefined>(countIn(bytes));
    return { bytes, height, isLeaf, low, high, parent, index, children, sound: undefined };
  }

  #read(number: number, isLeaf: boolean, bytes: Buffer): Buffer {
    checkHead(this.#file.read(number, this.#meta, bytes), number, isLeaf ? LEAF : BRANCH, this.#meta.commit);
    return bytes;
  }

  #valueOf(cell: Cell): Buffer {
    return cell.flags === APART ? this.#apart(cell, cell.size) : cell.page.subarray(cell.data, cell.data + cell.size);
  }

  /** Reads the first bytes of a value that has its own pages. */
  #apart(cell: Cell, length: number): Buffer {
    const { page, data, size } = cell;
    demand(size < numberAt(page, data + 16) * this.#meta.pageSize, "the length of a value");
    const bytes = this.#file.read(numberAt(page, data), this.#meta, Buffer.allocUnsafeSlow(HEAD_BYTES + length));
    checkApart(cell, bytes, this.#meta);
    return bytes.subarray(HEAD_BYTES);
  }
}

function checked(page: Page | undefined): Page | undefined {
  if (!page || page.sound) return page;
  checkOrder(cellsOf(page.bytes, page.isLeaf), byBytes, page);
  page.sound = [];
  return page;
}

export function keyOf({ page, key, data }: Cell): Buffer {
  return page.subarray(key, data);
}

function probeFor(key: Key | Buffer | number): Probe {
  if (typeof key === "number") return (page, begin, end) => numberOf({ page, key: begin, data: end }) - key;
  const wanted = typeof key === "string" ? Buffer.from(key) : key;
  const { length } = wanted;
  return (page, begin, end) => {
    const shared = Math.min(end - begin, length);
    for (let index = 0; index < shared; index += 1) {
      const difference = (page[begin + index] ?? 0) - (wanted[index] as number);
      if (difference !== 0) return difference;
    }
    return end - begin - length;
  };
}

function probed(probe: Probe, { page, key, data }: Cell): number {
  return probe(page, key, data);
}

function countIn(page: Buffer): number {
  return shortAt(page, 20) >> 1;
}

/** The index of the first cell whose probe gives at least `least`. Every read runs this, so it creates no cells. */
function firstFrom(page: Buffer, probe: Probe, first = 0, least = 0): number {
  let low = first;
  for (let high = countIn(page); low < high;) {
    const middle = (low + high) >> 1;
    const key = HEAD_BYTES + shortAt(page, HEAD_BYTES + 2 * middle) + NODE_BYTES;
    if (probe(page, key, key + shortAt(page, key - 2)) < least) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The key of a branch's first cell has no meaning. */
function childFor(branch: Buffer, probe: Probe): number {
  return firstFrom(branch, probe, 1, 1) - 1;
}

function cellFor(leaf: Buffer, probe: Probe): Cell | undefined {
  const index = firstFrom(leaf, probe);
  const cell = index < countIn(leaf) ? cellAt(leaf, index, true) : undefined;
  return cell && probed(probe, cell) === 0 ? cell : undefined;
}

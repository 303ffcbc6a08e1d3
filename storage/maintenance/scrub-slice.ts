/**
 * Checks a part of a store that is in use. Each slice reads the latest commit and continues at a key, so writes between two slices
 * do not matter.
 *
 * Rows cannot be counted across commits. So a slice reads the pages itself: a page that has lost a row or a subtree has a gap, and
 * a misleading key of a branch page contradicts the pages below it.
 */

import { closeSync, openSync, readSync } from "node:fs";
import { Broken } from "../../actors/protocol.js";
import { isSealed } from "../codec.js";
import { fileOf } from "../lmdb/environment.js";
import { HEAD_BYTES, type Meta, newestMeta, numberAt } from "../lmdb/free-pages.js";
import { APART, type Cell, cellsOf, childOf, MAIN_AT, NO_ROOT, numberOf, SUBTREE, treeAt } from "../lmdb/tree.js";
import { Snapshot, type Target } from "./snapshot.js";

/** Where a slice begins. `key` is in hex. `rows` come before that key, and count only while the store stays at `commit`. */
export type ScrubCursor = { table: number; key: string; rows: number; commit: number };

const TABLES = ["data", "log", "changes"];
const START: ScrubCursor = { table: 0, key: "", rows: 0, commit: 0 };
const [BRANCH, LEAF, OVERFLOW] = [1, 2, 4] as const;
const EMPTY: Buffer = Buffer.alloc(0);

/** Checks rows for about `ms`, and at least one. Returns the next cursor, or undefined at the end. Throws `Broken` for damage. */
export function scrubSlice(target: Target, cursor: ScrubCursor | undefined, ms: number): ScrubCursor | undefined {
  // While a snapshot is open, LMDB reuses no page of its commit or of a later one.
  const snapshot = new Snapshot(target);
  let file: number | undefined;
  try {
    file = openSync(fileOf(target.folder), "r");
    return new Slice(file).check(cursor ?? START, performance.now() + ms);
  } catch (error) {
    if (!(error instanceof RangeError) && (error as NodeJS.ErrnoException).code !== "EIO") throw error;
    throw new Broken("damaged-store", `${target.folder}: ${(error as Error).message}`);
  } finally {
    if (file !== undefined) closeSync(file);
    snapshot.close();
  }
}

class Slice {
  readonly #file: number;
  readonly #meta: Meta;

  constructor(file: number) {
    let meta = newestMeta(file);
    // A read can overlap the write of a meta page. A second read that agrees has seen the whole write.
    while (meta && !newestMeta(file)?.first.equals(meta.first)) meta = newestMeta(file);
    if (!meta) throw new RangeError("the meta pages of the data file are damaged");
    this.#file = file;
    this.#meta = meta;
  }

  check({ table, key, rows: before, commit }: ScrubCursor, endAt: number): ScrubCursor | undefined {
    const [name, main] = [TABLES[table], treeAt(this.#meta.first, MAIN_AT)];
    if (name === undefined) return undefined;
    const record = [...this.#rows(main.root, main.depth, EMPTY)].find((cell) => `${keyOf(cell)}` === `${name}\0`);
    if (record?.flags !== SUBTREE) throw new RangeError(`the ${name} table is damaged`);
    const { root, depth, entries } = treeAt(record.page, record.data);
    const counted = key === "" ? this.#meta.commit : commit;
    let rows = before;
    for (const cell of this.#rows(root, depth, Buffer.from(key, "hex"))) {
      if (rows > before && performance.now() >= endAt)
        return { table, key: keyOf(cell).toString("hex"), rows, commit: counted };
      const place = name === "data" ? keyOf(cell) : String(numberOf(cell));
      demand(cell.flags !== SUBTREE && isSealed(place, this.#valueOf(cell)), `a row of the ${name} table`);
      rows += 1;
    }
    demand(counted !== this.#meta.commit || rows === entries, `the ${name} table, with ${rows} of ${entries} rows,`);
    return this.check({ ...START, table: table + 1 }, endAt);
  }

  /** Yields the rows from the key `from` on. All keys below this page must be at least `low`, and less than `high`. */
  *#rows(number: number, height: number, from: Buffer, low = EMPTY, high?: Buffer): Generator<Cell> {
    if (number === NO_ROOT) return;
    const isLeaf = height === 1;
    const cells = cellsOf(this.#read(number, isLeaf ? LEAF : BRANCH, this.#meta.pageSize), isLeaf);
    // The first cell of a branch page has no key that counts.
    const keys = cells.map((cell, index) => (isLeaf || index > 0 ? keyOf(cell) : low));
    const isOrdered = keys.every((key, index) => isBefore(key, keys[index + 1] ?? high));
    demand(isOrdered && !isBefore(keys[0] ?? low, low), `the order of the keys in page ${number}`);
    for (const [index, cell] of cells.entries()) {
      const [key = low, next = high] = [keys[index], keys[index + 1]];
      if (isLeaf && !isBefore(key, from)) yield cell;
      else if (!isLeaf && isBefore(from, next)) yield* this.#rows(childOf(cell), height - 1, from, key, next);
    }
  }

  #valueOf({ page, data, size, flags }: Cell): Buffer {
    if (flags !== APART) return page.subarray(data, data + size);
    const bytes = this.#read(numberAt(page, data), OVERFLOW, HEAD_BYTES + size);
    demand(bytes.readUInt32LE(20) === numberAt(page, data + 16), "the length of a value");
    return bytes.subarray(HEAD_BYTES);
  }

  #read(number: number, kind: number, length: number): Buffer {
    const { pageSize, pages, commit } = this.#meta;
    demand(number >= 0 && number * pageSize + length <= pages * pageSize, "a reference to a page");
    const bytes = Buffer.alloc(length);
    readSync(this.#file, bytes, 0, length, number * pageSize);
    const isRight = numberAt(bytes, 0) === number && bytes.readUInt32LE(16) === kind << 16;
    demand(isRight && numberAt(bytes, 8) <= commit, `the header of page ${number}`);
    return bytes;
  }
}

function keyOf({ page, key, data }: Cell): Buffer {
  return page.subarray(key, data);
}

function isBefore(key: Buffer, bound: Buffer | undefined): boolean {
  return bound === undefined || key.compare(bound) < 0;
}

function demand(isRight: boolean, what: string): void {
  if (!isRight) throw new RangeError(`${what} is damaged`);
}

/**
 * Finds changes: which are kept, and in which rows.
 *
 * Each commit of the store leaves one row: what its transactions changed, each with its position. So positions may go
 * back from row to row, by as much as decisions overtake each other. The oldest rows are dropped when there are too
 * many; the highest position among them is remembered.
 */

import { partitionPoint } from "../actors/collections/partition-point.js";
import type { Change, ChangeQuery, ChangesFound, Position } from "../actors/transaction.js";

/** Index entry of a row: finds it by its span of positions, which is empty without changes. */
export type ChangeRow = { number: number; low: Position; high: Position; count: number; bytes: number };

/** How many changes, and how many bytes, are kept. */
export type Retention = { changes: number; bytes: number };

export const RETENTION: Retention = { changes: 100_000, bytes: 64 * 1024 * 1024 };

/** Rows that a commit drops for each that it adds. */
const DROPPED_FOR_EACH = 4;
const HURRIED_AT_ONCE = 1000;
/** Dropped rows are cut off the list when there are so many. */
const LEFT_MOST = 4096;

type Kept = ChangeRow & { /** The highest position in this row or an earlier one. */ reach: Position };

export class ChangeIndex {
  readonly #retention: Retention;
  #rows: Kept[] = [];
  /** How many of `#rows` are dropped. */
  #left = 0;
  #count = 0;
  #bytes = 0;
  /** Changes up to here were dropped. */
  #passed: Position;

  constructor(left: Position, retention: Retention = RETENTION) {
    this.#passed = left;
    this.#retention = retention;
  }

  /** Adds a row, in the order of the numbers. */
  add({ number, low, high, count, bytes }: ChangeRow): void {
    this.#rows.push({ number, low, high, count, bytes, reach: Math.max(high, this.#rows.at(-1)?.reach ?? 0) });
    this.#count += count;
    this.#bytes += bytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * The oldest rows that are too many, of those up to a number, for a commit that adds so many. On a disk that fills up,
   * `most` lets fewer bytes be kept.
   */
  surplus(upTo: number, added = 1, most: number = this.#retention.bytes): ChangeRow[] {
    let { changes, bytes } = { changes: this.#count, bytes: this.#bytes };
    const dropped: ChangeRow[] = [];
    const atOnce = most < this.#retention.bytes ? HURRIED_AT_ONCE : DROPPED_FOR_EACH * added;
    for (const row of this.#rows.slice(this.#left, this.#left + atOnce)) {
      if (row.number > upTo || (changes <= this.#retention.changes && bytes <= most)) break;
      dropped.push(row);
      changes -= row.count;
      bytes -= row.bytes;
    }
    return dropped;
  }

  /** To be called when the oldest rows were dropped. */
  drop(rows: readonly ChangeRow[]): void {
    this.#passed = beyond(this.#passed, rows);
    for (const { count, bytes } of rows) {
      this.#count -= count;
      this.#bytes -= bytes;
    }
    this.#left += rows.length;
    if (this.#left < LEFT_MOST) return;
    this.#rows = this.#rows.slice(this.#left);
    this.#left = 0;
  }

  /**
   * Returns the changes of a span in the order of their positions, if all of them are known. `load` reads a row, in
   * which they have no order.
   */
  select(query: ChangeQuery, known: Position, load: (row: number) => readonly Change[]): ChangesFound {
    const { since, upTo } = query;
    const begin = Math.max(this.#passed, query.allowsGaps ? 0 : known);
    if (since < begin) return { begin };
    const rows = this.#rows.slice(this.#firstBeyond(since)).filter(({ count }) => count > 0);
    const floors = floorsOf(rows);
    const page = new Page(query);
    for (const [index, { number, low, high }] of rows.entries()) {
      if (high <= since || low > upTo) continue;
      page.add(load(number));
      // All changes that are still to come stand at the floor of the rest or higher.
      const floor = floors[index + 1] ?? Number.POSITIVE_INFINITY;
      if (page.isFull(floor)) return page.cut(floor);
    }
    return page.cut(Number.POSITIVE_INFINITY);
  }

  /** The first row to read: all before it lie within `since`. */
  #firstBeyond(since: Position): number {
    return partitionPoint(this.#rows, ({ reach }) => reach <= since, this.#left);
  }
}

/** Collects changes for one answer. */
class Page {
  readonly #query: ChangeQuery;
  readonly #found: Change[] = [];
  #bytes = 0;

  constructor(query: ChangeQuery) {
    this.#query = query;
  }

  add(changes: readonly Change[]): void {
    const { since, upTo } = this.#query;
    for (const change of changes) {
      if (change.position <= since || change.position > upTo) continue;
      this.#found.push(change);
      this.#bytes += sizeOf(change);
    }
  }

  /** Whether there is enough for an answer below `floor`. */
  isFull(floor: Position): boolean {
    const { limit, bytes } = this.#query;
    if (this.#found.length < limit && this.#bytes < bytes) return false;
    const certain = this.#found.filter(({ position }) => position < floor);
    return certain.length >= limit || certain.reduce((sum, change) => sum + sizeOf(change), 0) >= bytes;
  }

  /** Returns as much as was asked for, and all of the last position, so that the next question misses nothing. */
  cut(floor: Position): ChangesFound {
    const certain = this.#found.filter(({ position }) => position < floor).sort(inOrder);
    const { limit, upTo } = this.#query;
    let rest = this.#query.bytes;
    let last: Position | undefined;
    const changes: Change[] = [];
    for (const change of certain) {
      if ((changes.length >= limit || rest <= 0) && change.position !== last) return { changes, upTo: last ?? upTo };
      changes.push(change);
      rest -= sizeOf(change);
      last = change.position;
    }
    return { changes, upTo: floor === Number.POSITIVE_INFINITY ? upTo : Math.min(upTo, floor - 1) };
  }
}

/** The highest dropped position after these rows were dropped. */
export function beyond(begin: Position, rows: readonly ChangeRow[]): Position {
  return rows.reduce((most, { high }) => Math.max(most, high), begin);
}

/** The span and number of these changes. */
export function spanOf(changes: readonly { position: Position }[]): Pick<ChangeRow, "low" | "high" | "count"> {
  let low = 0;
  let high = 0;
  for (const { position } of changes) {
    low = low === 0 ? position : Math.min(low, position);
    high = Math.max(high, position);
  }
  return { low, high, count: changes.length };
}

/** For each row, the lowest position in it or a later one. */
function floorsOf(rows: readonly ChangeRow[]): Position[] {
  const floors = new Array<Position>(rows.length);
  let floor = Number.POSITIVE_INFINITY;
  for (let index = rows.length - 1; index >= 0; index -= 1) {
    floor = Math.min(floor, rows[index]?.low ?? floor);
    floors[index] = floor;
  }
  return floors;
}

export function inOrder(left: Change, right: Change): number {
  if (left.position !== right.position) return left.position - right.position;
  return left.txn < right.txn ? -1 : 1;
}

export function sizeOf({ writes }: Pick<Change, "writes">): number {
  return writes.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 64);
}

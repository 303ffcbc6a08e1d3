/** The table of changes in a node's store. Each commit adds one row, from which its data is put in its place later. */

import { Broken } from "../../actors/protocol.js";
import type { Change, ChangeQuery, ChangesFound, Effect, Reach } from "../../actors/transaction.js";
import { beyond, ChangeIndex, type ChangeRow, RETENTION } from "../changes.js";
import { type Changed, decodeChanges, encodeChanges, openedRow, type Part } from "../codec.js";
import type { Progress } from "../guard.js";
import type { Table } from "./environment.js";
import type { RowSlice } from "./redo.js";
import type { TablePages } from "./table-pages.js";

/** The row that a batch adds to the table, if it changes data, with its data rows. */
export type Encoded = { row: ChangeRow | undefined; sealed: Buffer; rows: RowSlice[] };
/** Rows that one commit adds to the table and drops from it. */
export type Turnover = Encoded & { dropped: ChangeRow[] };

/** What a batch adds that changes no data. */
const UNCHANGED: Encoded = { row: undefined, sealed: Buffer.alloc(0), rows: [] };

export class ChangeTable {
  /** Rows that have taken effect and are not written yet. */
  #taken = new Map<number, Buffer>();
  /** Bytes in these rows. */
  takenBytes = 0;
  /** The highest position that has taken effect since the start. */
  #high = 0;
  readonly #folder: string;
  readonly #table: Table<number>;
  readonly #pages: () => TablePages;
  readonly #index: ChangeIndex;
  #next: number;

  /** `pages` returns the table at the last commit. */
  constructor(
    folder: string,
    table: Table<number>,
    pages: () => TablePages,
    { left, placed }: Progress,
    retained: number | undefined,
  ) {
    this.#folder = folder;
    this.#table = table;
    this.#pages = pages;
    this.#index = new ChangeIndex(left, { ...RETENTION, ...(retained !== undefined && { changes: retained }) });
    this.#next = placed + 1;
  }

  /** Reads the whole table once, at the start. Returns the data rows that are not in their place yet. */
  *unplaced(placed: number): Iterable<{ number: number; rows: RowSlice[] }> {
    for (const { key: number, value } of this.#pages().allRows()) {
      const { row, parts } = this.#changed(number, value);
      this.#take(row);
      if (number <= placed) continue;
      const rows = parts().flatMap(({ rows }) => rows);
      yield { number, rows: rows.map(([key, bytes]) => ({ key, bytes, begin: 0, end: bytes?.length ?? 0 })) };
    }
  }

  /** About how many bytes the kept rows take. */
  get bytes(): number {
    return this.#index.bytes;
  }

  /**
   * Works out what a commit of this row will do, and changes nothing yet. Old rows go only when their data is in its
   * place; `most` bytes may be kept.
   */
  turnover(placed: number, encoded: Encoded = UNCHANGED, most?: number): Turnover {
    return { ...encoded, dropped: this.#index.surplus(placed, 1 + this.#taken.size, most) };
  }

  /** Works out the row for these writes, and changes nothing yet. */
  encode(writes: readonly Effect[]): Encoded {
    const parts = partsOf(writes);
    if (parts.length === 0) return UNCHANGED;
    return encodeChanges(this.#next, parts);
  }

  /** Lets a row take effect. It is written to the table with a later commit. */
  take({ row, sealed }: Encoded): void {
    if (!row) return;
    this.#take(row);
    this.#taken.set(row.number, sealed);
    this.takenBytes += row.bytes;
    this.#high = Math.max(this.#high, row.high);
  }

  /** To be called before `write`. New rows go to the end of the table. */
  checkPages({ sealed, dropped }: Turnover): void {
    const deletions = dropped.map(({ number }) => [number, undefined] as const);
    this.#pages().checkBeforeWriting([...deletions, [this.#next, sealed]]);
  }

  /** To be called within the transaction of the commit. */
  write({ row, sealed, dropped }: Turnover): void {
    for (const { number } of dropped) this.#table.removeSync(number);
    for (const [number, taken] of this.#taken) this.#table.putSync(number, taken);
    if (row) this.#table.putSync(row.number, sealed);
  }

  /** The positions after this commit. */
  progress(
    { reach, left }: Progress,
    { row, dropped = [] }: Encoded & Partial<Turnover>,
    said: Reach = reach,
  ): Pick<Progress, "reach" | "left"> {
    const clock = Math.max(reach.clock, said.clock, row?.high ?? 0, this.#high);
    return { reach: { ...said, clock }, left: beyond(left, dropped) };
  }

  /** To be called when the commit is durable. */
  done({ row, dropped }: Turnover): void {
    this.#taken = new Map();
    this.takenBytes = 0;
    this.#index.drop(dropped);
    if (row) this.#take(row);
  }

  select(query: ChangeQuery, { begin }: Reach): ChangesFound {
    return this.#index.select(query, begin, (number) => this.#changesIn(number));
  }

  #take(row: ChangeRow): void {
    this.#index.add(row);
    this.#next = row.number + 1;
  }

  #changesIn(number: number): Change[] {
    const sealed = this.#taken.get(number) ?? this.#pages().row(number);
    const parts = this.#changed(number, sealed).parts();
    return parts
      .filter(({ position }) => position > 0)
      .map(({ position, txn, rows }) => {
        const writes = rows.map(([key, row]) => ({ key, value: row && openedRow(this.#folder, key, row).value }));
        return { position, txn, writes };
      });
  }

  #changed(number: number, value: Buffer | undefined): Changed {
    const changed = value && decodeChanges(number, value);
    if (changed) return changed;
    throw new Broken("corrupt-log", `${this.#folder}: row ${number} of the change history is damaged`);
  }
}

/** Groups the writes by transaction. Copies are in a group of their own. */
function partsOf(writes: readonly Effect[]): Part[] {
  const parts: (Part & { writes: Effect[] })[] = [];
  for (const write of writes) {
    const { version, position = 0 } = write;
    const txn = position > 0 ? version : "";
    const last = parts.at(-1);
    if (last?.position === position && last.txn === txn) last.writes.push(write);
    else parts.push({ position, txn, writes: [write] });
  }
  return parts;
}

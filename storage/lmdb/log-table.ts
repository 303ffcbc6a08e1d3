/** The table of the log in a node's store. Rows that a commit writes wait in the journal first, and here. */

import { Broken } from "../../actors/protocol.js";
import type { LogRecord } from "../../actors/record.js";
import { decodeRecords, encodeRecords } from "../codec.js";
import { LogIndex } from "../log-index.js";
import type { Table } from "./environment.js";
import type { TablePages } from "./table-pages.js";

/** Rows that a commit writes to the log; `undefined`: one that leaves it. */
export type LogRows = Map<number, Uint8Array | undefined>;

export class LogTable {
  readonly #folder: string;
  readonly #table: Table<number>;
  readonly #pages: () => TablePages;
  readonly #index = new LogIndex();
  #waiting: LogRows = new Map();
  #isNoted = false;

  /** `pages` returns the table at the last commit. */
  constructor(folder: string, table: Table<number>, pages: () => TablePages) {
    this.#pages = pages;
    this.#folder = folder;
    this.#table = table;
  }

  /** Whether the log was read once. Only then is it known which rows a record supersedes. */
  get isNoted(): boolean {
    return this.#isNoted;
  }

  /** The number of living records. */
  get size(): number {
    return this.#index.size;
  }

  *replay(): Iterable<LogRecord> {
    for (const { key: row, value } of laidOver(this.#pages().allRows(), this.#waiting)) {
      const records = this.#read(row, value);
      if (!this.#isNoted) this.#index.note(row, records);
      yield* records;
    }
    this.#isNoted = true;
  }

  /** Works out what these records do to the rows. The table gets it with `write`. */
  append(records: readonly LogRecord[]): LogRows {
    const { put, drop, rewrite } = this.#index.append(records);
    for (const row of rewrite) put.set(row, this.#index.alive(row, this.#read(row, this.#find(row))));
    const rows: LogRows = new Map();
    for (const row of drop) rows.set(row, undefined);
    for (const [row, living] of put) rows.set(row, encodeRecords(String(row), living));
    for (const [row, bytes] of rows) this.#waiting.set(row, bytes);
    return rows;
  }

  /** To be called before `write`. */
  checkPages(): void {
    this.#pages().checkBeforeWriting(this.#waiting);
  }

  /** To be called within a transaction. */
  write(): void {
    writeLog(this.#table, this.#waiting);
  }

  /** To be called when that transaction is durable. */
  done(): void {
    this.#waiting = new Map();
  }

  #find(row: number): Uint8Array | undefined {
    return this.#waiting.get(row) ?? this.#pages().row(row);
  }

  #read(row: number, value: Uint8Array | undefined): LogRecord[] {
    const records = value && decodeRecords(String(row), value);
    if (records) return records;
    throw new Broken("corrupt-log", `${this.#folder}: row ${row} of the log is damaged`);
  }
}

export function writeLog(table: Table<number>, rows: LogRows): void {
  for (const [row, bytes] of rows) {
    if (bytes) table.putSync(row, Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength));
    else table.removeSync(row);
  }
}

/** The rows of a table as they will be with those that wait, in order. */
export function* laidOver<Bytes extends Uint8Array>(
  rows: Iterable<{ key: number; value: Bytes }>,
  waiting: ReadonlyMap<number, Bytes | undefined>,
): Iterable<{ key: number; value: Bytes }> {
  let last = 0;
  for (const row of rows) {
    last = row.key;
    const value = waiting.has(last) ? waiting.get(last) : row.value;
    if (value) yield { key: last, value };
  }
  const later = [...waiting].filter(([key]) => key > last).sort(([left], [right]) => left - right);
  for (const [key, value] of later) if (value) yield { key, value };
}

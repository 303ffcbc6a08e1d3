/**
 * Knows which records of the log are alive, and in which row each stands.
 *
 * One commit writes at most two rows: the lasting records, then the passing ones, which later ones will soon supersede.
 * Few rows thus serve a commit of many transactions, and promised values leave the log once they are decided. Lasting
 * records come first, since they free the keys that a promise of the same commit may take. A promise that is concluded
 * in the same commit is not written at all, so the order of a transaction is never turned around.
 */

import { isLast, isPassing, type LogRecord, type RoleName, roleOf } from "../actors/record.js";
import type { TxnId } from "../actors/transaction.js";

/** Rows of the log that one commit has to write, to drop, and to write again with only living records. */
export type LogChange = { put: Map<number, LogRecord[]>; drop: number[]; rewrite: number[] };

/** A plain number in the usual case: there are many transactions, and few have several living records. */
type Places = number | number[];

/** Subjects that are no transactions: a role's horizon, and the latest `survived` record. */
const HORIZON: TxnId = "";
const SURVIVORS: TxnId = "\0";

export class LogIndex {
  /** The rows of the living records of each transaction, in each role. */
  readonly #places: Record<RoleName, Map<TxnId, Places>> = { coordinator: new Map(), participant: new Map() };
  /** The number of living records in each row. */
  readonly #living = new Map<number, number>();
  /** Rows that hold living and superseded records. */
  readonly #mixed = new Set<number>();
  /** The last row in which a forgotten transaction stood. */
  #forgotten = 0;
  #next = 1;
  #size = 0;

  /** Adds a row at replay. */
  note(row: number, records: readonly LogRecord[]): void {
    this.#next = Math.max(this.#next, row + 1);
    for (const record of records) this.#add(row, record, []);
  }

  /** Adds the records of one commit, and returns what it does to the rows. */
  append(records: readonly LogRecord[]): LogChange {
    const first = this.#next;
    this.#next += 2;
    const emptied: number[] = [];
    const rows = new Map<number, LogRecord[]>();
    for (const record of records) {
      const row = isPassing(record) ? first + 1 : first;
      this.#add(row, record, emptied);
      const batch = rows.get(row);
      if (batch) batch.push(record);
      else rows.set(row, [record]);
    }
    const put = new Map<number, LogRecord[]>();
    for (const [row, batch] of rows) {
      if (!this.#living.has(row)) continue;
      // A transaction that began and ended in one commit leaves no trace, also when its row was empty for a moment.
      const mixed = this.#mixed.delete(row) || emptied.includes(row);
      put.set(row, mixed ? this.alive(row, batch) : batch);
    }
    return { put, drop: emptied.filter((row) => row < first), rewrite: this.#stale(records, first) };
  }

  /** The living records of a row. */
  alive(row: number, records: readonly LogRecord[]): LogRecord[] {
    return records.filter((record) => {
      const places = this.#places[roleOf(record)].get(txnOf(record));
      return places === row || (Array.isArray(places) && places.includes(row));
    });
  }

  /** The number of living records. */
  get size(): number {
    return this.#size;
  }

  /**
   * Rows from which superseded records have to leave. An outcome must not be forgotten while the promise that it
   * superseded could come back at replay, nor come back itself. So superseded records leave the disk together with the
   * first outcome that is forgotten and stood in the same row or a later one.
   */
  #stale(records: readonly LogRecord[], first: number): number[] {
    if (!records.some(({ kind }) => kind === "forgotten")) return [];
    const stale = [...this.#mixed].filter((row) => row < first && row <= this.#forgotten);
    for (const row of stale) this.#mixed.delete(row);
    return stale;
  }

  /** Adds a record in place of those that it supersedes, and notes the rows that are empty then. */
  #add(row: number, record: LogRecord, emptied: number[]): void {
    const places = this.#places[roleOf(record)];
    const txn = txnOf(record);
    const known = places.get(txn);
    const supersedes = record.kind === "forgotten" || record.kind === "survived" || isLast(record);
    if (supersedes && known !== undefined) this.#end(known, emptied);
    if (record.kind === "forgotten") for (const old of record.txns) this.#forget(places, old, emptied);
    places.set(txn, supersedes || known === undefined ? row : [known, row].flat());
    this.#living.set(row, (this.#living.get(row) ?? 0) + 1);
    this.#size += 1;
  }

  #forget(places: Map<TxnId, Places>, txn: TxnId, emptied: number[]): void {
    const known = places.get(txn);
    if (known === undefined) return;
    places.delete(txn);
    this.#forgotten = Math.max(this.#forgotten, typeof known === "number" ? known : Math.max(...known));
    this.#end(known, emptied);
  }

  /** Ends the records in these rows. */
  #end(places: Places, emptied: number[]): void {
    if (typeof places === "number") this.#endOne(places, emptied);
    else for (const row of places) this.#endOne(row, emptied);
  }

  #endOne(row: number, emptied: number[]): void {
    const living = (this.#living.get(row) ?? 0) - 1;
    this.#size -= 1;
    if (living > 0) {
      this.#living.set(row, living);
      this.#mixed.add(row);
      return;
    }
    this.#living.delete(row);
    this.#mixed.delete(row);
    emptied.push(row);
  }
}

function txnOf(record: LogRecord): TxnId {
  if (record.kind === "survived") return SURVIVORS;
  return record.kind === "forgotten" ? HORIZON : record.txn;
}

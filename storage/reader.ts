/**
 * Reads committed data of a store from another thread of the program, while its owner commits.
 *
 * Data that is durable but not in its place yet is found as the owner finds it at the start: in the rows of changes, and in
 * the journal, each of which is read once.
 */

import { isMainThread } from "node:worker_threads";
import { Broken } from "../actors/protocol.js";
import type { Entry, Key, KeyRange, Stored } from "../actors/transaction.js";
import { decodeChanges, decodeFrame, openedRow } from "./codec.js";
import { JournalReader } from "./journal-reader.js";
import { overlaid, SortedKeys, type Waiting } from "./lmdb/overlay.js";
import { PageReader } from "./lmdb/page-reader.js";
import { NativeReader, type TableReader } from "./lmdb/table-reader.js";
import { Packing } from "./packing.js";

/** How much of the rows of changes is read at once, so that the first answer does not take long. */
const CAUGHT_UP_AT_ONCE_BYTES = 256 * 1024;
/** The garbage collector may take the value of a larger row. A weak reference would slow the read of a small row by a quarter. */
const SMALL_ROW_BYTES = 512;

/** A waiting row stays sealed, because bytes lie outside of the application's heap. Its first read adds the value. */
type WaitingRow = { sealed: Buffer; opened: Stored | WeakRef<Stored> | undefined };

export class StoreReader {
  readonly #folder: string;
  readonly #tables: TableReader;
  readonly #waiting = new Trail();
  readonly #journal: JournalReader;
  readonly #peers: Set<StoreReader>;
  readonly #copies = new Packing();

  /**
   * The readers of one cluster's replicas join the same `peers`, and then hold one copy of each waiting write. Only the main
   * thread is safe from being terminated inside the library. A `PageReader` can throw `SnapshotOvertaken`.
   */
  constructor(
    folder: string,
    peers: Set<StoreReader> = new Set(),
    tables: TableReader = isMainThread ? new NativeReader(folder) : new PageReader(folder),
  ) {
    this.#peers = peers.add(this);
    this.#folder = folder;
    this.#tables = tables;
    this.#journal = new JournalReader(folder);
  }

  /**
   * Moves on to the present moment, with the frames of the journal up to `upTo`: later ones may not be durable. False when
   * there is so much to catch up with that it needs another call; nothing can be read before that.
   */
  renew(upTo: number): boolean {
    const progress = this.#tables.renew();
    if (!progress) return false;
    const { placed, journal } = progress;
    this.#waiting.drop(placed);
    let rest = CAUGHT_UP_AT_ONCE_BYTES;
    const rows = this.#tables.changesFrom(this.#waiting.next);
    for (const { key: number, value } of rows) {
      if (rest <= 0) return false;
      rest -= value.length;
      this.#take(number, value);
    }
    const news = journal ? this.#journal.news(journal, upTo) : [];
    for (const { changes } of news?.map(decodeFrame) ?? []) {
      for (const [number, sealed] of changes) this.#take(number, sealed);
    }
    return news !== undefined;
  }

  /** Takes in a row of changes, unless it was read from the journal before. */
  #take(number: number, sealed: Uint8Array): void {
    if (number < this.#waiting.next) return;
    // The rows that wait have consecutive numbers, from 1.
    const changed = number === Math.max(1, this.#waiting.next) && decodeChanges(number, sealed);
    if (!changed) throw new Broken("corrupt-log", `${this.#folder}: row ${number} of the change history is damaged`);
    for (const { rows } of changed.parts()) {
      for (const [key, row] of rows) this.#waiting.add(number, key, row && this.#shared(key, row));
    }
    this.#waiting.next = number + 1;
  }

  /** Only an equal write is shared, so a read still shows what this replica has stored. */
  #shared(key: Key, row: Uint8Array): WaitingRow {
    for (const peer of this.#peers) {
      const other = peer.#waiting.get(key);
      if (other?.sealed.equals(row)) return other;
    }
    // Without a copy, the row would keep its whole frame in memory.
    this.#copies.start();
    this.#copies.packed(row);
    return { sealed: this.#copies.row, opened: undefined };
  }

  readonly #open = (key: Key, row: WaitingRow): Stored => {
    const known = row.opened instanceof WeakRef ? row.opened.deref() : row.opened;
    if (known) return known;
    const stored = openedRow(this.#folder, key, row.sealed);
    row.opened = row.sealed.length > SMALL_ROW_BYTES ? new WeakRef(stored) : stored;
    return stored;
  };

  get(key: Key): Stored | undefined {
    if (!this.#waiting.has(key)) return this.#tables.get(key);
    const row = this.#waiting.get(key);
    return row && this.#open(key, row);
  }

  scan(range: KeyRange, limit: number, reverse = false): Entry[] {
    return overlaid(this.#tables.range(range, reverse), this.#waiting, { range, limit, reverse }, this.#open);
  }

  /** Frees the moment, so that the owner can use its pages again. `renew` has to come before the next read. */
  rest(): void {
    this.#tables.rest();
  }

  close(): void {
    this.#peers.delete(this);
    this.#journal.close();
    this.#tables.close();
  }
}

/** Rows that may not be in their place yet, each with the row of changes that holds its latest version. */
class Trail implements Waiting<WaitingRow> {
  /** The next row of changes to read. */
  next = 0;
  readonly #rows = new Map<Key, { number: number; row: WaitingRow | undefined }>();
  #keys = new SortedKeys();
  #dropped = 0;

  has(key: Key): boolean {
    return this.#rows.has(key);
  }

  get(key: Key): WaitingRow | undefined {
    return this.#rows.get(key)?.row;
  }

  keysIn(range: KeyRange, reverse: boolean): Iterator<Key> {
    return this.#keys.within(range, reverse);
  }

  add(number: number, key: Key, row: WaitingRow | undefined): void {
    if (!this.#rows.has(key)) this.#keys.add(key);
    this.#rows.set(key, { number, row });
  }

  /** Drops rows that are in their place. That happens seldom, to very many at once. */
  drop(placed: number): void {
    if (placed <= this.#dropped) return;
    this.#dropped = placed;
    this.next = Math.max(this.next, placed + 1);
    for (const [key, { number }] of this.#rows) if (number <= placed) this.#rows.delete(key);
    this.#keys = new SortedKeys(this.#rows.keys());
  }
}

/**
 * Reads committed data of a store from another thread of the program, while its owner commits.
 *
 * The library shares the environment of one file among all threads of a process, whose first opener chooses the flags:
 * so it is opened as its owner does, and never written. Data that is durable but not in its place yet is found as the
 * owner finds it at the start: in the rows of changes, and in the journal, each of which is read once.
 */

import { Broken } from "../actors/protocol.js";
import type { Entry, Key, KeyRange, Stored } from "../actors/transaction.js";
import { decodeChanges, decodeFrame, RowReading } from "./codec.js";
import { JournalReader } from "./journal-reader.js";
import { type Environment, type Moment, openEnvironment, presentOf, type Rows, rowsOf } from "./lmdb/environment.js";
import { boundsOf, overlaid, SortedKeys, type Waiting } from "./lmdb/overlay.js";

/** How much of the rows of changes is read at once, so that the first answer does not take long. */
const CAUGHT_UP_AT_ONCE_BYTES = 256 * 1024;

export class StoreReader {
  readonly #folder: string;
  readonly #tables: Environment;
  readonly #reading: RowReading;
  readonly #rows: Rows;
  readonly #waiting = new Trail();
  readonly #journal: JournalReader;
  #moment: Moment | undefined;

  constructor(folder: string) {
    this.#folder = folder;
    this.#tables = openEnvironment(folder, "write");
    this.#reading = new RowReading(folder);
    this.#journal = new JournalReader(folder);
    this.#rows = rowsOf(this.#tables, this.#reading);
  }

  /**
   * Moves on to the present moment, with the frames of the journal up to `upTo`: later ones may not be durable. False when
   * there is so much to catch up with that it needs another call; nothing can be read before that.
   */
  renew(upTo: number): boolean {
    this.rest();
    const moment = presentOf(this.#tables);
    this.#moment = moment;
    const { placed = 0, journal } = this.#tables.root.get("progress", { transaction: moment }) ?? {};
    this.#waiting.drop(placed);
    let rest = CAUGHT_UP_AT_ONCE_BYTES;
    const rows = this.#tables.changes.getRange({ start: this.#waiting.next, transaction: moment });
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
    const changed = decodeChanges(number, sealed);
    if (!changed) throw new Broken("corrupt-log", `${this.#folder}: row ${number} of the change history is damaged`);
    for (const part of changed.parts()) for (const [key, row] of part.rows) this.#waiting.add(number, key, row);
    this.#waiting.next = number + 1;
  }

  get(key: Key): Stored | undefined {
    if (!this.#waiting.has(key)) return this.#rows.get(key, { transaction: this.#now });
    const row = this.#waiting.get(key);
    return row && this.#reading.opened(key, row);
  }

  scan(range: KeyRange, limit: number, reverse = false): Entry[] {
    const placed = this.#rows.getRange({ ...boundsOf(range, reverse), transaction: this.#now });
    const open = (key: Key, row: Uint8Array) => this.#reading.opened(key, row);
    return overlaid(placed, this.#waiting, { range, limit, reverse }, open);
  }

  /** Frees the moment, so that the owner can use its pages again. `renew` has to come before the next read. */
  rest(): void {
    this.#moment?.done();
    this.#moment = undefined;
    // Otherwise the library keeps the moment for the rest of this turn of the event loop.
    this.#tables.root.resetReadTxn();
  }

  close(): void {
    this.rest();
    this.#journal.close();
    void this.#tables.root.close();
  }

  get #now(): Moment {
    if (this.#moment) return this.#moment;
    throw new Error("a reader reads only what it has renewed");
  }
}

/** Rows that may not be in their place yet, each with the row of changes that holds its latest version. */
class Trail implements Waiting {
  /** The next row of changes to read. */
  next = 0;
  readonly #rows = new Map<Key, { number: number; row: Uint8Array | undefined }>();
  #keys = new SortedKeys();
  #dropped = 0;

  has(key: Key): boolean {
    return this.#rows.has(key);
  }

  get(key: Key): Uint8Array | undefined {
    return this.#rows.get(key)?.row;
  }

  keysIn(range: KeyRange, reverse: boolean): Iterator<Key> {
    return this.#keys.within(range, reverse);
  }

  add(number: number, key: Key, row: Uint8Array | undefined): void {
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

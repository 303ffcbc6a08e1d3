/** Reads one snapshot of a store's tables after another, while the store's owner commits in another thread. */

import type { Key, KeyRange, Stored } from "../../actors/transaction.js";
import { RowReading } from "../codec.js";
import type { Progress } from "../guard.js";
import { type Environment, type Moment, openEnvironment, presentOf, type Rows, rowsOf } from "./environment.js";
import { boundsOf } from "./overlay.js";

export interface TableReader {
  /** Moves to the latest durable commit. Returns undefined if that cannot be done right now. */
  renew(): Partial<Progress> | undefined;
  changesFrom(start: number): Iterable<{ key: number; value: Uint8Array }>;
  get(key: Key): Stored | undefined;
  range(range: KeyRange, reverse: boolean): Iterable<{ key: Key; value: Stored }>;
  /** Releases the snapshot. `renew` has to come before the next read. */
  rest(): void;
  close(): void;
}

export function notRenewed(): never {
  throw new Error("a reader reads only what it has renewed");
}

/**
 * Reads through the library, which shares the environment of one file among all threads of a process. The first opener chooses
 * the flags, so this reader opens the environment as its owner does, but never writes.
 */
export class NativeReader implements TableReader {
  readonly #tables: Environment;
  readonly #rows: Rows;
  #moment: Moment | undefined;

  constructor(folder: string) {
    this.#tables = openEnvironment(folder, "write");
    this.#rows = rowsOf(this.#tables, new RowReading(folder));
  }

  renew(): Partial<Progress> {
    this.rest();
    this.#moment = presentOf(this.#tables);
    return this.#tables.root.get("progress", { transaction: this.#moment }) ?? {};
  }

  changesFrom(start: number): Iterable<{ key: number; value: Uint8Array }> {
    return this.#tables.changes.getRange({ start, transaction: this.#moment ?? notRenewed() });
  }

  get(key: Key): Stored | undefined {
    return this.#rows.get(key, { transaction: this.#moment ?? notRenewed() });
  }

  range(range: KeyRange, reverse: boolean): Iterable<{ key: Key; value: Stored }> {
    return this.#rows.getRange({ ...boundsOf(range, reverse), transaction: this.#moment ?? notRenewed() });
  }

  rest(): void {
    this.#moment?.done();
    this.#moment = undefined;
    // Otherwise the library keeps the snapshot for the rest of this turn of the event loop.
    this.#tables.root.resetReadTxn();
  }

  close(): void {
    this.rest();
    void this.#tables.root.close();
  }
}

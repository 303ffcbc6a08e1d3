/** Reads one snapshot of a store's tables after another, while the store's owner commits in another thread. */

import type { Key, KeyRange, Stored } from "../../actors/transaction.js";
import { RowReading } from "../codec.js";
import type { Progress } from "../guard.js";
import {
  type Environment,
  type Moment,
  openEnvironment,
  presentOf,
  type Rows,
  recordOf,
  rowsOf,
} from "./environment.js";
import { DataFile, TablePages } from "./table-pages.js";
import { treeAt } from "./tree.js";

export interface TableReader {
  /** Moves to the latest durable commit. Returns undefined if that cannot be done right now. */
  renew(): Progress | undefined;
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
 * the flags, so this reader opens the environment as its owner does, but never writes. The library only finds single rows, whose
 * checksums prove them. Absent keys and ranges are read from checked pages, which the snapshot keeps from being overwritten.
 */
export class NativeReader implements TableReader {
  readonly #tables: Environment;
  readonly #rows: Rows;
  readonly #file: DataFile;
  #moment: Moment | undefined;
  #commits: number | undefined;
  #pages: { data?: TablePages; changes?: TablePages } = {};

  constructor(folder: string) {
    this.#tables = openEnvironment(folder, "write");
    this.#rows = rowsOf(this.#tables, new RowReading(folder));
    this.#file = new DataFile(folder);
  }

  renew(): Progress {
    this.rest();
    this.#moment = presentOf(this.#tables);
    const progress = this.#tables.root.get("progress", { transaction: this.#moment });
    if (!progress) throw new RangeError('the row "progress" is missing');
    if (progress.commits !== this.#commits) [this.#commits, this.#pages] = [progress.commits, {}];
    return progress;
  }

  changesFrom(start: number): Iterable<{ key: number; value: Uint8Array }> {
    return this.#pagesOf("changes").rowsFrom(start);
  }

  get(key: Key): Stored | undefined {
    return this.#rows.get(key, { transaction: this.#moment ?? notRenewed() }) ?? this.#pagesOf("data").get(key);
  }

  range(range: KeyRange, reverse: boolean): Iterable<{ key: Key; value: Stored }> {
    return this.#pagesOf("data").range(range, reverse);
  }

  rest(): void {
    this.#moment?.done();
    this.#moment = undefined;
    // Otherwise the library keeps the snapshot for the rest of this turn of the event loop.
    this.#tables.root.resetReadTxn();
  }

  close(): void {
    this.rest();
    this.#file.close();
    void this.#tables.root.close();
  }

  #pagesOf(name: "data" | "changes"): TablePages {
    const transaction = this.#moment ?? notRenewed();
    this.#pages[name] ??= new TablePages(this.#file, treeAt(recordOf(this.#tables, name, { transaction }), 0));
    return this.#pages[name];
  }
}

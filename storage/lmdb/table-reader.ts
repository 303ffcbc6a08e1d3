/** Reads one snapshot of a store's tables after another, while the store's owner commits in another thread. */

import type { Key, KeyRange, Stored } from "../../actors/transaction.js";
import type { Progress } from "../guard.js";
import { type Environment, type Moment, openEnvironment, presentOf, recordOf } from "./environment.js";
import { CACHED_PAGES, DataFile, TablePages } from "./table-pages.js";
import { soundMeta, treeAt } from "./tree.js";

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
 * Takes its snapshots from the library, which keeps their pages from being overwritten. The library shares the environment of one
 * file among all threads of a process. The first opener chooses the flags, so this reader opens the environment as its owner
 * does, but never writes.
 */
export class NativeReader implements TableReader {
  readonly #tables: Environment;
  readonly #file: DataFile;
  #moment: Moment | undefined;
  #commits = 0;
  readonly #pages: Partial<Record<"data" | "changes", { table: TablePages; commits: number }>> = {};

  constructor(folder: string) {
    this.#tables = openEnvironment(folder, "write");
    this.#file = new DataFile(folder);
  }

  renew(): Progress {
    this.rest();
    this.#moment = presentOf(this.#tables);
    const progress = this.#tables.root.get("progress", { transaction: this.#moment });
    if (!progress) throw new RangeError('the row "progress" is missing');
    this.#commits = progress.commits;
    return progress;
  }

  changesFrom(start: number): Iterable<{ key: number; value: Uint8Array }> {
    return this.#pagesOf("changes").rowsFrom(start);
  }

  get(key: Key): Stored | undefined {
    return this.#pagesOf("data").get(key);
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
    const known = this.#pages[name];
    if (known && known.commits === this.#commits) return known.table;
    const tree = treeAt(recordOf(this.#tables, name, { transaction }), 0);
    const table = known?.table.isAlso(tree)
      ? known.table
      : new TablePages(this.#file, soundMeta(this.#file.descriptor), tree, name === "data" ? CACHED_PAGES : undefined);
    this.#pages[name] = { table, commits: this.#commits };
    return table;
  }
}

/**
 * Counts the keys of users, also those whose rows are not in their place yet. To look at each of these takes a tenth of a second
 * when many wait, and commits wait meanwhile: so that is done once, and later counts look at what was written since.
 */

import { FIRST_KEY, isOwnKey } from "../../actors/data/key-order.js";
import type { Key } from "../../actors/transaction.js";
import type { DataRow, Redo } from "./redo.js";
import type { TablePages } from "./table-pages.js";

/** With more keys written since the last count, the next one begins anew. */
const WRITTEN_MOST = 32_768;

export class KeyCount {
  readonly #placed: () => TablePages;
  readonly #redo: Redo;
  #total: number | undefined;
  /** Whether the keys that were written since existed at the last count; undefined: if they are in their place. */
  #written = new Map<Key, boolean | undefined>();

  /** `placed` returns the data at the last commit. */
  constructor(placed: () => TablePages, redo: Redo) {
    this.#placed = placed;
    this.#redo = redo;
  }

  get total(): number {
    this.#total = this.#total === undefined ? this.#countAll() : this.#total + this.#growth();
    this.#written = new Map();
    return this.#total;
  }

  /** To be called before these rows are added to those that wait. */
  writing(rows: readonly { key: Key }[]): void {
    if (this.#total === undefined) return;
    for (const { key } of rows) {
      if (this.#written.has(key) || isOwnKey(key)) continue;
      this.#written.set(key, this.#redo.has(key) ? this.#redo.get(key) !== undefined : undefined);
    }
    if (this.#written.size <= WRITTEN_MOST) return;
    this.#total = undefined;
    this.#written = new Map();
  }

  /** To be called before these rows are put in their place. */
  placing(rows: readonly DataRow[]): void {
    if (this.#written.size === 0) return;
    for (const [key] of rows) {
      if (this.#written.has(key) && this.#written.get(key) === undefined) this.#written.set(key, this.#isPlaced(key));
    }
  }

  #growth(): number {
    let growth = 0;
    for (const [key, existed] of this.#written) {
      const exists = this.#redo.has(key) ? this.#redo.get(key) !== undefined : this.#isPlaced(key);
      growth += Number(exists) - Number(existed ?? this.#isPlaced(key));
    }
    return growth;
  }

  #countAll(): number {
    const data = this.#placed();
    let total = data.size - data.countBefore(FIRST_KEY);
    for (const [key, row] of this.#redo.waiting()) {
      if (!isOwnKey(key) && this.#isPlaced(key) !== (row !== undefined)) total += row === undefined ? -1 : 1;
    }
    return total;
  }

  #isPlaced(key: Key): boolean {
    return this.#placed().has(key);
  }
}

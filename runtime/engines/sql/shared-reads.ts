/**
 * Reads keys together: a statement for many keys takes a database little longer than one for a single key. Reads that come while some are
 * under way wait for one of these to end, and then share a statement, which begins after all of them.
 */

import type { Key } from "../../../actors/transaction.js";

/** Statements under way. */
const SIDE_BY_SIDE = 4;

type Waiting<Seen> = { keys: readonly Key[]; resolve(seen: Seen): void; reject(error: unknown): void };

export class SharedReads<Seen extends { values: unknown[] }> {
  readonly #ask: (keys: readonly Key[]) => Promise<Seen>;
  readonly #most: number;
  #waiting: Waiting<Seen>[] = [];
  #underWay = 0;

  /** `most`: keys of one statement. */
  constructor(most: number, ask: (keys: readonly Key[]) => Promise<Seen>) {
    this.#most = most;
    this.#ask = ask;
  }

  read(keys: readonly Key[]): Promise<Seen> {
    return new Promise((resolve, reject) => {
      // Reads that begin together also share a statement.
      if (this.#waiting.push({ keys, resolve, reject }) === 1) queueMicrotask(() => this.#begin());
    });
  }

  #begin(): void {
    while (this.#underWay < SIDE_BY_SIDE && this.#waiting.length > 0) {
      let size = 0;
      const next = this.#waiting.findIndex(({ keys }, index) => {
        size += keys.length;
        return index > 0 && size > this.#most;
      });
      const together = this.#waiting.splice(0, next < 0 ? this.#waiting.length : next);
      this.#underWay += 1;
      void this.#answer(together).finally(() => {
        this.#underWay -= 1;
        this.#begin();
      });
    }
  }

  async #answer(together: readonly Waiting<Seen>[]): Promise<void> {
    try {
      const seen = await this.#ask(together.flatMap(({ keys }) => keys));
      let from = 0;
      for (const { keys, resolve } of together) {
        resolve({ ...seen, values: seen.values.slice(from, from + keys.length) });
        from += keys.length;
      }
    } catch (error) {
      for (const { reject } of together) reject(error);
    }
  }
}

/** What the keys of one person must hold: a plain table, since nobody else writes them. */

import { isDeepStrictEqual } from "node:util";
import type { Value } from "../../runtime/api/operations.js";

type Kept = {
  value: Value;
  /** Until then it is there, by `performance.now()`; from then on it may be gone. */
  leavesAt: number;
};

export class Model {
  readonly #table = new Map<string, Kept>();

  put(key: string, value: Value, leavesAt = Number.POSITIVE_INFINITY): void {
    this.#table.set(key, { value, leavesAt });
  }

  del(key: string): void {
    this.#table.delete(key);
  }

  /** Also of a key that may be gone. */
  get(key: string): Value | undefined {
    return this.#table.get(key)?.value;
  }

  keys(): string[] {
    return [...this.#table.keys()];
  }

  /** Those that still have to go: their time is over by then. */
  overdue(by: number): string[] {
    return [...this.#table].flatMap(([key, { leavesAt }]) => (leavesAt <= by ? [key] : []));
  }

  /** Says what is wrong with the answer to a read, which was there by now. What has gone in its time is gone from here too. */
  flawIn(key: string, found: Value | undefined): string | undefined {
    const kept = this.#table.get(key);
    if (isDeepStrictEqual(found, kept?.value)) return undefined;
    if (found === undefined && kept && performance.now() >= kept.leavesAt) {
      this.#table.delete(key);
      return undefined;
    }
    return `${key} is ${JSON.stringify(found)}, not ${JSON.stringify(kept?.value)}`;
  }
}

/** The watches that wait for a change, by prefix. A commit wakes only the watches of its keys, so idle watches cost it nothing. */

import type { Change, Position } from "../../../actors/transaction.js";

type Wake = () => void;

export class IdleWatches {
  /** By the length of the prefix, and then by the prefix. A key needs one lookup for each length. */
  readonly #byLength = new Map<number, Map<string, Set<Wake>>>();

  get isEmpty(): boolean {
    return this.#byLength.size === 0;
  }

  /** Waits for a change with this prefix, or for `ms`. Resolves with what `position` returns at that moment. */
  wait(prefix: string, ms: number, position: () => Position): Promise<Position> {
    const byPrefix = this.#byLength.getOrInsertComputed(prefix.length, () => new Map());
    const waiting = byPrefix.getOrInsertComputed(prefix, () => new Set());
    return new Promise((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        waiting.delete(wake);
        if (waiting.size === 0) byPrefix.delete(prefix);
        if (byPrefix.size === 0) this.#byLength.delete(prefix.length);
        resolve(position());
      };
      const timer = setTimeout(wake, ms);
      waiting.add(wake);
    });
  }

  wakeFor(changes: readonly Change[]): void {
    for (const { writes } of changes)
      for (const { key } of writes)
        for (const [length, byPrefix] of this.#byLength)
          for (const wake of byPrefix.get(key.slice(0, length)) ?? []) wake();
  }

  wakeAll(): void {
    for (const byPrefix of this.#byLength.values())
      for (const waiting of byPrefix.values()) for (const wake of waiting) wake();
  }
}

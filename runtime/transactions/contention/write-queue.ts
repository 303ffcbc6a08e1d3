/** Keeps one queue of unfinished writes for each key. */

import { deferred } from "../../async/deferred.js";

/** The writes of a key that have not left its queue: all of them, and those up to the last one that is no addition. */
type Latest = { all: Promise<unknown>; alone: Promise<unknown> | undefined };

export type Place = {
  /** Later places have higher numbers. */
  number: number;
  /** Resolves when all writes in front of this one have left. Undefined if there are none. */
  turn: Promise<unknown> | undefined;
  /** A write may leave before its turn. The writes behind it still wait for those in front of it. */
  leave(): void;
};

export class WriteQueue {
  readonly #latest = new Map<string, Latest>();
  #count = 0;

  /** Writes that only add take their turn together. */
  enter(keys: readonly string[], onlyAdds: boolean): Place {
    const { promise: left, resolve: leave } = deferred();
    const awaited: Promise<unknown>[] = [];
    for (const key of keys) {
      const before = this.#latest.get(key);
      const ahead = onlyAdds ? before?.alone : before?.all;
      if (ahead) awaited.push(ahead);
      const all = before ? before.all.then(() => left) : left;
      const now = { all, alone: onlyAdds ? before?.alone : all };
      this.#latest.set(key, now);
      void all.then(() => this.#latest.get(key) === now && this.#latest.delete(key));
    }
    this.#count += 1;
    return { number: this.#count, turn: awaited.length > 1 ? Promise.all(awaited) : awaited[0], leave };
  }
}

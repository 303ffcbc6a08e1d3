/** Keeps one queue of unfinished writes for each key. */

import { deferred } from "../../async/deferred.js";

/** Writes that take their turn together. `ahead` resolves when the writes in front of them have left. */
type Group = {
  isShared: boolean;
  size: number;
  ahead: Promise<unknown> | undefined;
  left: Promise<unknown>;
  end(): void;
};

export type Place = {
  /** Later places have higher numbers. */
  number: number;
  /** Resolves when all writes in front of this one have left. Undefined if there are none. */
  turn: Promise<unknown> | undefined;
  /** A write may leave before its turn. The writes behind it still wait for those in front of it. */
  leave(): void;
};

export class WriteQueue {
  readonly #last = new Map<string, Group>();
  #count = 0;

  /** Writes that share a key wait only for the writes that need that key alone. No key may be given twice. */
  enter(alone: readonly string[], shared: readonly string[]): Place {
    const groups = [...alone.map((key) => this.#join(key, false)), ...shared.map((key) => this.#join(key, true))];
    const awaited = groups.flatMap(({ ahead }) => ahead ?? []);
    const leave = (): void => {
      for (const group of groups.splice(0)) {
        group.size -= 1;
        if (group.size === 0) group.end();
      }
    };
    this.#count += 1;
    return { number: this.#count, turn: awaited.length > 1 ? Promise.all(awaited) : awaited[0], leave };
  }

  #join(key: string, isShared: boolean): Group {
    const last = this.#last.get(key);
    if (isShared && last?.isShared && last.size > 0) {
      last.size += 1;
      return last;
    }
    const { promise: ended, resolve: end } = deferred();
    const ahead = last?.left;
    const group: Group = { isShared, size: 1, ahead, left: ahead ? ahead.then(() => ended) : ended, end };
    this.#last.set(key, group);
    void group.left.then(() => this.#last.get(key) === group && this.#last.delete(key));
    return group;
  }
}

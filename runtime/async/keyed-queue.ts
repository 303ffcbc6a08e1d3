/** Keeps one queue of unfinished writes for each key, in the order of their arrival. Writes to different keys do not wait for each other. */

import { PassingMap } from "../../actors/collections/passing-map.js";
import { type Deferred, deferred } from "./deferred.js";

/** Writes that take their turn together. `ahead` resolves when the writes in front of them have left. */
type Group = {
  key: string;
  /** Undefined for a write that needs the key alone. */
  kind: string | undefined;
  size: number;
  ahead: Promise<unknown> | undefined;
  /** Exists only once a later write waits for this group, because most writes have their key to themselves. */
  ended: Deferred<void> | undefined;
};

export type Place = {
  /** Later places have higher numbers. */
  number: number;
  /** Resolves when all writes in front of this one have left. Undefined if there are none. */
  turn: Promise<unknown> | undefined;
  /** A write may leave before its turn. The writes behind it still wait for those in front of it. */
  leave(): void;
};

export class KeyedQueue {
  readonly #last = new PassingMap<string, Group>();
  #count = 0;

  /** Writes of the same `kind` that share a key do not wait for each other. No key may be given twice. */
  enter(alone: readonly string[], shared: readonly string[], kind = "shared"): Place {
    const groups = [...alone.map((key) => this.#join(key, undefined)), ...shared.map((key) => this.#join(key, kind))];
    const awaited = groups.map(({ ahead }) => ahead).filter((ahead) => ahead !== undefined);
    const leave = (): void => {
      for (const group of groups.splice(0)) {
        group.size -= 1;
        if (group.size === 0) this.#end(group);
      }
    };
    this.#count += 1;
    return { number: this.#count, turn: awaited.length > 1 ? Promise.all(awaited) : awaited[0], leave };
  }

  /** Runs a task in its turn at these keys. A task that has nothing to wait for starts before the call returns. */
  async run<T>(keys: readonly string[], task: () => Promise<T>): Promise<T> {
    const { turn, leave } = this.enter([...new Set(keys)], []);
    try {
      if (turn) await turn;
      return await task();
    } finally {
      leave();
    }
  }

  has(key: string): boolean {
    return this.#last.has(key);
  }

  /** The keys that have unfinished writes. */
  keys(): Iterable<string> {
    return this.#last.keys();
  }

  #join(key: string, kind: string | undefined): Group {
    const last = this.#last.get(key);
    if (kind !== undefined && last?.kind === kind && last.size > 0) {
      last.size += 1;
      return last;
    }
    const group: Group = { key, kind, size: 1, ahead: last && whenLeft(last), ended: undefined };
    this.#last.set(key, group);
    return group;
  }

  #end(group: Group): void {
    group.ended?.resolve();
    const forget = (): unknown => this.#last.get(group.key) === group && this.#last.delete(group.key);
    if (group.ahead) void group.ahead.then(forget);
    else forget();
  }
}

/** Resolves when this group and all groups in front of it have left. */
function whenLeft(group: Group): Promise<unknown> | undefined {
  if (group.size === 0) return group.ahead;
  group.ended ??= deferred();
  const { promise: ended } = group.ended;
  return group.ahead ? group.ahead.then(() => ended) : ended;
}

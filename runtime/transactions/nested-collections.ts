/**
 * Tells the keys of a nested collection, such as `users/ann/posts`, from the ids with slashes in `users`. A collection whose name has a slash
 * writes a hidden key, its mark, no later than its first entry. A mark is never deleted, so a read of marks needs no check.
 */

import type { Why } from "../api/errors.js";
import { LIMITS } from "../api/limits.js";
import type { Key } from "../api/operations.js";
import type { ReadOptions } from "../api/reads.js";
import type { ReturningStore } from "../api/store.js";
import type { Transaction } from "../api/transactions.js";
import { collectionMark } from "../encoding/hidden-keys.js";
import { Bounded } from "../support/bounded-map.js";
import { compact } from "../support/defined-properties.js";

const REMEMBERED_MARKS = 20_000;

export class NestedCollections {
  readonly #store: Pick<ReturningStore, "read" | "put">;
  readonly #stored = new Bounded<true>(REMEMBERED_MARKS);
  readonly #writing = new Map<string, Promise<Why | undefined>>();
  /** The marks that each attempt of a transaction function has written. */
  readonly #drafted = new WeakMap<object, Set<string>>();

  constructor(store: Pick<ReturningStore, "read" | "put">) {
    this.#store = store;
  }

  /** The mark that a write to the collection with this prefix must store, unless it is known to be stored. */
  missingMark(prefix: Key): string | undefined {
    const name = typeof prefix === "string" ? prefix.slice(0, -1) : "";
    const mark = name.includes("/") ? collectionMark(name) : undefined;
    return mark && !this.#stored.get(mark) ? mark : undefined;
  }

  /** Resolves with the reason if the mark could not be stored. Concurrent calls share a write, which can have another caller's deadline. */
  async mark(mark: string, deadlineMs: number | undefined): Promise<Why | undefined> {
    const earlier = this.#writing.get(mark);
    if (earlier && !(await earlier)) return undefined;
    return this.#writing.getOrInsertComputed(mark, () =>
      this.#write(mark, deadlineMs).finally(() => this.#writing.delete(mark)),
    );
  }

  async #write(mark: string, deadlineMs: number | undefined): Promise<Why | undefined> {
    const result = await this.#store.put(mark, true, compact({ deadlineMs }));
    if (result.outcome !== "committed") return result.why;
    this.#stored.set(mark, true);
    return undefined;
  }

  markIn(t: Pick<Transaction, "put" | "afterCommit">, prefix: Key): void {
    const mark = this.missingMark(prefix);
    if (!mark || this.#drafted.get(t)?.has(mark)) return;
    t.put(mark, true);
    t.afterCommit(() => this.#stored.set(mark, true));
    this.#drafted.getOrInsert(t, new Set()).add(mark);
  }

  /** The keys among these that belong to a collection below this prefix. It reads nothing unless an id has a slash. */
  async among(prefix: Key, keys: readonly Key[], options?: ReadOptions, t?: object): Promise<Set<Key>> {
    const marks = keys.map((key) => marksBetween(prefix, key));
    const drafted = t && this.#drafted.get(t);
    const found = new Set(marks.flat().filter((mark) => this.#stored.get(mark) || drafted?.has(mark)));
    const isFound = (mark: string): boolean => found.has(mark);
    const unknown = [...new Set(marks.filter((some) => !some.some(isFound)).flat())];
    while (unknown.length > 0) {
      for (const { key, value } of await this.#store.read(unknown.splice(0, LIMITS.readKeys), options)) {
        if (value === undefined) continue;
        found.add(key as string);
        this.#stored.set(key as string, true);
      }
    }
    return new Set(keys.filter((_, index) => marks[index]?.some(isFound)));
  }
}

/** The marks of all collections below the prefix that could hold this key. */
function marksBetween(prefix: Key, key: Key): string[] {
  if (typeof key !== "string") return [];
  const marks: string[] = [];
  for (let end = key.indexOf("/", prefix.length); end >= 0 && end < key.length - 1; end = key.indexOf("/", end + 1)) {
    const mark = collectionMark(key.slice(0, end));
    if (mark) marks.push(mark);
  }
  return marks;
}

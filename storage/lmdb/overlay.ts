/** Reads rows that wait for their place together with those that are in it: one row for each key, in order. */

import { partitionPoint } from "../../actors/collections/partition-point.js";
import { compareKeys, type RangeQuery } from "../../actors/data/key-order.js";
import type { Entry, Key, KeyRange, Stored } from "../../actors/transaction.js";

/** Rows that are durable but not in their place; `undefined` deletes. */
export interface Waiting<Row = Uint8Array> {
  has(key: Key): boolean;
  get(key: Key): Row | undefined;
  /** The keys of a range in order, also those that are to be deleted. */
  keysIn(range: KeyRange, reverse: boolean): Iterator<Key>;
}

/** The first entries of a range. `placed` are those in their place, from the same end. */
export function overlaid<Row>(
  placed: Iterable<{ key: Key; value: Stored }>,
  waiting: Waiting<Row>,
  { range, limit, reverse }: RangeQuery,
  open: (key: Key, row: Row) => Stored,
): Entry[] {
  const found: Entry[] = [];
  const sign = reverse ? -1 : 1;
  const above = waiting.keysIn(range, reverse);
  let next = above.next();
  const takeNext = () => {
    const row = waiting.get(next.value);
    if (row) found.push({ key: next.value, stored: open(next.value, row) });
    next = above.next();
  };
  for (const { key, value } of placed) {
    while (!next.done && found.length < limit && sign * compareKeys(next.value, key) < 0) takeNext();
    if (found.length >= limit) return found;
    if (!next.done && next.value === key) takeNext();
    else found.push({ key, stored: value });
  }
  while (!next.done && found.length < limit) takeNext();
  return found;
}

/** The length of the lists into which keys are inserted. */
const CHUNK = 512;
/** When more than this share of all keys is new, all are sorted again instead. */
const REBUILT_FROM = 1 / 8;

/** A sorted set of keys. It is sorted only when it is read, so that adding costs nothing. */
export class SortedKeys {
  /** Each list is sorted, none is empty, and each comes before the next one. */
  #chunks: Key[][] = [];
  #size = 0;
  #fresh: Key[];

  constructor(keys: Iterable<Key> = []) {
    this.#fresh = [...keys];
  }

  /** Adds a key that is not in the set. */
  add(key: Key): void {
    this.#fresh.push(key);
  }

  /** The keys of a range, in order or in reverse. None may be added meanwhile. */
  *within(range: KeyRange, reverse: boolean): Generator<Key, undefined> {
    this.#settle();
    const { start, end } = range;
    const first = start === undefined ? 0 : Math.max(0, this.#chunkOf(start));
    const last = end === undefined ? this.#chunks.length - 1 : Math.max(0, this.#chunkOf(end));
    const step = reverse ? -1 : 1;
    for (let index = reverse ? last : first; index >= first && index <= last; index += step) {
      const chunk = this.#chunks[index] ?? [];
      const begin = start === undefined ? 0 : firstFrom(chunk, start);
      const beyond = end === undefined ? chunk.length : firstFrom(chunk, end);
      const part = chunk.slice(begin, beyond);
      yield* reverse ? part.reverse() : part;
    }
    return undefined;
  }

  #settle(): void {
    const fresh = this.#fresh;
    if (fresh.length === 0) return;
    this.#fresh = [];
    this.#size += fresh.length;
    if (fresh.length > this.#size * REBUILT_FROM) this.#rebuild([...this.#chunks.flat(), ...fresh]);
    else for (const key of fresh) this.#insert(key);
  }

  #rebuild(keys: Key[]): void {
    keys.sort(compareKeys);
    this.#chunks = [];
    for (let index = 0; index < keys.length; index += CHUNK) this.#chunks.push(keys.slice(index, index + CHUNK));
  }

  #insert(key: Key): void {
    const index = Math.max(0, this.#chunkOf(key));
    const chunk = this.#chunks[index] ?? [];
    chunk.splice(firstFrom(chunk, key), 0, key);
    if (chunk.length > 2 * CHUNK) this.#chunks.splice(index, 1, chunk.slice(0, CHUNK), chunk.slice(CHUNK));
  }

  /** The last list that begins with this key or an earlier one; -1 when all begin later. */
  #chunkOf(key: Key): number {
    return partitionPoint(this.#chunks, ([first = key]) => compareKeys(first, key) <= 0) - 1;
  }
}

/** The index of the first key that is not before this one. */
function firstFrom(chunk: readonly Key[], key: Key): number {
  return partitionPoint(chunk, (other) => compareKeys(other, key) < 0);
}

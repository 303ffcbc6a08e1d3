/**
 * Keys that transactions have lost to others of late: the one memory that a program has of them. Functions and plain writes take
 * turns at a hot key. One that is lost again and again is contested: a program that counts votes itself can take it again in the
 * moment in which it frees it, and others would never get it. So a coordinator leads all transactions there, and others come in
 * between (VOTE5).
 */

import { isWithin } from "../../actors/data/key-order.js";
import type { Begin } from "../../actors/message.js";
import type { Key, KeyRange, Millis } from "../../actors/transaction.js";
import { ServiceTime } from "../async/deadline.js";
import { Bounded } from "../support/bounded-map.js";

type Asked = Pick<Begin, "operations" | "checks">;
/** When a key was lost first and last, until when functions take turns there, and until when its writes join no batch. */
type Heat = { first: Millis; last: Millis; hotUntil: Millis; aloneUntil: Millis };

/** A loss is remembered for longer than a turn takes, and than a program pauses before it tries again. */
const REMEMBERED_MS = 2000;
const REMEMBERED_MOST = 10_000;
/** Transactions that begin together lose a key once. It is contested if it is lost again later. */
const BURST_MS = 50;
const NEVER: Heat = { first: 0, last: Number.NEGATIVE_INFINITY, hotUntil: 0, aloneUntil: 0 };

const memories = new WeakMap<object, HotKeys>();

export class HotKeys {
  /** How long this process holds a turn. */
  readonly turnTime = new ServiceTime();
  readonly #now: () => Millis;
  readonly #keys = new Bounded<Heat>(REMEMBERED_MOST);
  /** By their bounds: many functions may lose the same one at once. */
  readonly #ranges = new Map<string, { range: KeyRange; until: Millis }>();

  constructor(now = () => performance.now()) {
    this.#now = now;
  }

  /** The memory of the program that takes these turns. */
  static of(turns: object): HotKeys {
    return memories.getOrInsertComputed(turns, () => new HotKeys());
  }

  /** Whether no key was ever lost. */
  get isEmpty(): boolean {
    return this.#keys.isEmpty;
  }

  has(key: Key): boolean {
    const { hotUntil } = this.#heatOf(key);
    return hotUntil > 0 && hotUntil > this.#now();
  }

  add(key: Key): void {
    this.#set(key, { hotUntil: this.#now() + REMEMBERED_MS });
  }

  /** For a key whose next write is likely to fail or to wait, and would take its batch with it. */
  keepOutOfBatches(key: Key): void {
    this.#set(key, { aloneUntil: this.#now() + REMEMBERED_MS });
  }

  isOutOfBatches(key: Key): boolean {
    const { aloneUntil } = this.#heatOf(key);
    return aloneUntil > 0 && aloneUntil > this.#now();
  }

  /** Cools a key at which a turn has met no rival: the next transaction need not take turns. */
  remove(key: Key): void {
    if (this.has(key)) this.#set(key, { hotUntil: 0 });
  }

  /** Takes note of a transaction that has lost a key, or has read one that changed since. Next it may be another of its keys. */
  note({ operations, checks }: Asked, key: Key | undefined): void {
    const last = this.#now();
    const named = [...operations, ...checks].flatMap((one) => ("key" in one ? [one.key] : []));
    const ranges: KeyRange[] = checks.flatMap((check) => ("range" in check ? [check.range] : []));
    for (const one of named) {
      const before = this.#heatOf(one);
      this.#set(one, { last, first: last < before.last + REMEMBERED_MS ? before.first : last });
    }
    // A new constraint binds keys that it does not name.
    if (key !== undefined && !named.includes(key) && !ranges.some((range) => isWithin(key, range))) ranges.push({});
    for (const range of ranges) {
      this.#ranges.set(JSON.stringify([range.start, range.end]), { range, until: last + REMEMBERED_MS });
    }
    if (key !== undefined) this.add(key);
  }

  /** Whether a transaction is on anything that is contested. */
  isContested({ operations, checks }: Asked): boolean {
    if (this.#keys.isEmpty && this.#ranges.size === 0) return false;
    const now = this.#now();
    for (const [bounds, { until }] of this.#ranges) if (now >= until) this.#ranges.delete(bounds);
    const ranges = [...this.#ranges.values()];
    const isMet = (key: Key) => {
      const { first, last } = this.#heatOf(key);
      const isLostAgain = last >= first + BURST_MS && now < last + REMEMBERED_MS;
      return isLostAgain || ranges.some(({ range }) => isWithin(key, range));
    };
    return [...operations, ...checks].some((one) => "key" in one && isMet(one.key));
  }

  #heatOf(key: Key): Heat {
    return this.#keys.get(key) ?? NEVER;
  }

  #set(key: Key, heat: Partial<Heat>): void {
    this.#keys.set(key, { ...this.#heatOf(key), ...heat });
  }
}

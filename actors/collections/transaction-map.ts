/**
 * Holds something for each of tens of thousands of transactions, oldest first. Each look at one large map reads memory that no
 * cache has. So there are small ones by age: ids carry their time as a rule, and a comparison tells that one is new.
 */

import type { TxnId } from "../transaction.js";
import { partitionPoint } from "./partition-point.js";

/** Entries of one part. Its map then fits into the cache of a processor. */
const PART = 2048;

/** `least`: no id in it is lower. `most`: no id in it, or in an older part, is higher. */
type Part<Value> = { map: Map<TxnId, Value>; least: TxnId; most: TxnId };

export class TransactionMap<Value extends object | number | true> {
  /** Oldest first. */
  readonly #parts: Part<Value>[] = [];
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(txn: TxnId): Value | undefined {
    return this.#partOf(txn)?.map.get(txn);
  }

  has(txn: TxnId): boolean {
    return this.#partOf(txn) !== undefined;
  }

  /** One that is known keeps its place. */
  set(txn: TxnId, value: Value): void {
    const known = this.#partOf(txn);
    if (known) known.map.set(txn, value);
    else this.#add(txn, value);
  }

  /** Returns what it was. */
  remove(txn: TxnId): Value | undefined {
    const part = this.#partOf(txn);
    const known = part?.map.get(txn);
    if (!part || known === undefined) return undefined;
    part.map.delete(txn);
    this.#size -= 1;
    if (part.map.size === 0) this.#parts.splice(this.#parts.indexOf(part), 1);
    return known;
  }

  /** Lets the oldest go, many at once, as long as so many are left. */
  trim(left: number): void {
    for (let [oldest] = this.#parts; oldest && this.#size - oldest.map.size >= left; [oldest] = this.#parts) {
      this.#parts.shift();
      this.#size -= oldest.map.size;
    }
  }

  *keys(): Iterable<TxnId> {
    for (const { map } of this.#parts) yield* map.keys();
  }

  *values(): Iterable<Value> {
    for (const { map } of this.#parts) yield* map.values();
  }

  #add(txn: TxnId, value: Value): void {
    let part = this.#parts.at(-1);
    if (!part || part.map.size >= PART) {
      part = { map: new Map(), least: txn, most: part?.most ?? txn };
      this.#parts.push(part);
    }
    part.map.set(txn, value);
    if (txn < part.least) part.least = txn;
    if (txn > part.most) part.most = txn;
    this.#size += 1;
  }

  /** Looks at one part as a rule: the newest one, or the first that reaches so far. */
  #partOf(txn: TxnId): Part<Value> | undefined {
    const newest = this.#parts.at(-1);
    if (!newest || txn > newest.most) return undefined;
    if (newest.map.has(txn)) return newest;
    // From the oldest part on that may hold this id.
    for (
      let index = partitionPoint(this.#parts, ({ most }) => most < txn);
      index < this.#parts.length - 1;
      index += 1
    ) {
      const part = this.#parts[index] as Part<Value>;
      if (txn >= part.least && part.map.has(txn)) return part;
    }
    return undefined;
  }
}

/**
 * Locks on keys and ranges. A transaction gets all of its keys at once, or none. One that has to wait for another
 * (`waits/pending-votes.ts`) holds no lock meanwhile: so there is no deadlock.
 */

import { PassingMap } from "./collections/passing-map.js";
import { isWithin } from "./data/key-order.js";
import { assert } from "./protocol.js";
import type { Footprint, Key, KeyRange, TxnId } from "./transaction.js";

export type Conflict = { key: Key; winner: TxnId };

/** The locks of a transaction. `expires`: it is an expiry. */
export type HeldLocks = Footprint & { txn: TxnId; expires?: true };

type Lock = { writer: TxnId } | { readers: Set<TxnId> };

export class LockTable {
  readonly #locks = new PassingMap<Key, Lock>();
  readonly #ranges = new Map<TxnId, readonly KeyRange[]>();
  readonly #held = new PassingMap<TxnId, Footprint>();
  readonly #expiries = new Set<TxnId>();

  /** Locks every key of the footprint. There must be no conflict. */
  acquire(txn: TxnId, footprint: Footprint, expires = false): void {
    assert(!this.conflict(footprint), `${txn} takes a key that another transaction holds`);
    this.#held.set(txn, footprint);
    if (expires) this.#expiries.add(txn);
    for (const key of footprint.writes) this.#locks.set(key, { writer: txn });
    for (const key of footprint.reads) this.#share(key, txn);
    if (footprint.ranges.length > 0) this.#ranges.set(txn, footprint.ranges);
  }

  /** Releases all locks of `txn`. */
  release(txn: TxnId): void {
    const footprint = this.#held.get(txn);
    if (!footprint) return;
    this.#held.delete(txn);
    this.#expiries.delete(txn);
    for (const key of footprint.writes) this.#locks.delete(key);
    for (const key of footprint.reads) this.#unshare(key, txn);
    this.#ranges.delete(txn);
  }

  /** The transaction with an undecided write of this key. */
  writer(key: Key): TxnId | undefined {
    const lock = this.#locks.get(key);
    return lock && "writer" in lock ? lock.writer : undefined;
  }

  /** Whether `txn` has locked this key for reading. */
  isReader(txn: TxnId, key: Key): boolean {
    const lock = this.#locks.get(key);
    return lock !== undefined && "readers" in lock && lock.readers.has(txn);
  }

  /** A transaction with an undecided write in this range. `ignores` names the keys that do not count. */
  writerIn(range: KeyRange, ignores?: (key: Key) => boolean): Conflict | undefined {
    for (const [key, lock] of this.#locks) {
      if ("writer" in lock && isWithin(key, range) && !ignores?.(key)) return { key, winner: lock.writer };
    }
    return undefined;
  }

  /** The number of locked keys and ranges. */
  get size(): number {
    return this.#locks.size + this.#ranges.size;
  }

  /** All locks, by transaction. */
  list(): HeldLocks[] {
    return [...this.#held].map(([txn, held]) => ({ txn, ...held, ...(this.#expiries.has(txn) && { expires: true }) }));
  }

  /** Whether `txn` holds locks. */
  holds(txn: TxnId): boolean {
    return this.#held.has(txn);
  }

  /** Whether `txn` is an expiry that holds locks. */
  isExpiry(txn: TxnId): boolean {
    return this.#expiries.has(txn);
  }

  /** EXP1. Whether an expiry conflicts with this footprint. */
  meetsExpiry(footprint: () => Footprint): boolean {
    return this.#expiries.size > 0 && this.#expiries.has(this.conflict(footprint())?.winner ?? "");
  }

  /** The first arrival wins. This returns the first key of the footprint that an earlier transaction has locked. */
  conflict({ writes, reads, ranges }: Footprint): Conflict | undefined {
    for (const key of writes) {
      const winner = this.#holder(key);
      if (winner !== undefined) return { key, winner };
    }
    for (const key of reads) {
      const winner = this.writer(key);
      if (winner !== undefined) return { key, winner };
    }
    for (const range of ranges) {
      const conflict = this.writerIn(range);
      if (conflict) return conflict;
    }
    return undefined;
  }

  assertInvariants(): void {
    for (const [txn, { writes, reads, ranges }] of this.#held) {
      for (const key of writes) assert(this.writer(key) === txn, `${txn} has lost its write lock on ${key}`);
      for (const key of reads) assert(this.#readers(key)?.has(txn) === true, `${txn} has lost its read lock on ${key}`);
      assert(this.#ranges.has(txn) === ranges.length > 0, `${txn} has lost its range locks`);
      for (const range of ranges) this.#assertNoOtherWriter(txn, range);
    }
    for (const [key, lock] of this.#locks) {
      const holders = "writer" in lock ? [lock.writer] : [...lock.readers];
      assert(holders.length > 0 && holders.every((txn) => this.holds(txn)), `the lock on ${key} has no holder`);
    }
    for (const txn of this.#ranges.keys()) assert(this.holds(txn), `${txn} has ended, but still locks a range`);
  }

  #assertNoOtherWriter(txn: TxnId, range: KeyRange): void {
    for (const [key, lock] of this.#locks) {
      const isOther = "writer" in lock && lock.writer !== txn;
      assert(!isOther || !isWithin(key, range), `${key} is written within a range that ${txn} has locked`);
    }
  }

  #readers(key: Key): ReadonlySet<TxnId> | undefined {
    const lock = this.#locks.get(key);
    return lock && "readers" in lock ? lock.readers : undefined;
  }

  /** The transaction that holds this key, or a range with it, in any way. */
  #holder(key: Key): TxnId | undefined {
    const lock = this.#locks.get(key);
    if (lock) return "writer" in lock ? lock.writer : first(lock.readers);
    for (const [txn, ranges] of this.#ranges) {
      if (ranges.some((range) => isWithin(key, range))) return txn;
    }
    return undefined;
  }

  #share(key: Key, txn: TxnId): void {
    const lock = this.#locks.get(key);
    if (lock && "readers" in lock) lock.readers.add(txn);
    else this.#locks.set(key, { readers: new Set([txn]) });
  }

  #unshare(key: Key, txn: TxnId): void {
    const lock = this.#locks.get(key);
    if (!lock || !("readers" in lock)) return;
    lock.readers.delete(txn);
    if (lock.readers.size === 0) this.#locks.delete(key);
  }
}

function first(readers: Set<TxnId>): TxnId {
  for (const txn of readers) return txn;
  return "";
}

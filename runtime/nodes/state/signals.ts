/**
 * Shared memory in which a replica in a thread shows the program's other threads whether it serves, how often its data
 * has changed, and which keys may have an undecided write. Each incarnation has its own; that of a dead one says so for
 * ever.
 *
 * Keys are kept as a sketch: an array of counts, in which each locked key counts at a place that follows from its hash.
 * A zero is certain, anything else only likely.
 */

import { PassingMap } from "../../../actors/collections/passing-map.js";
import type { Node } from "../../../actors/node.js";
import type { TurnOutput } from "../../../actors/protocol.js";
import { type LogRecord, letsGo } from "../../../actors/record.js";
import type { Key, Millis, Position, TxnId } from "../../../actors/transaction.js";

const STATE = 0;
const CHANGES = 1;
const LOCKS = 2;
const SKETCH = 3;
const PLACES = 65_536;
/** Bytes of the frontier, the frame and the expiry, which stand before the cells and need more bits than they have. */
const LARGE_BYTES = 24;

const SERVING = 1;
const OVER = 2;

export class Signals {
  readonly shared: SharedArrayBuffer;
  readonly #cells: Int32Array;
  readonly #large: BigInt64Array;

  constructor(shared: SharedArrayBuffer = new SharedArrayBuffer(LARGE_BYTES + 4 * (SKETCH + PLACES))) {
    this.shared = shared;
    this.#cells = new Int32Array(shared, LARGE_BYTES);
    this.#large = new BigInt64Array(shared, 0, 3);
  }

  /** Says whether the replica serves. Once it has ended, this changes nothing. */
  serve(serves: boolean): void {
    const before = serves ? 0 : SERVING;
    Atomics.compareExchange(this.#cells, STATE, before, serves ? SERVING : 0);
  }

  /** To be called when the node has died. */
  end(): void {
    Atomics.store(this.#cells, STATE, OVER);
  }

  /** To be called when the latest commit can be read. */
  changed(): void {
    Atomics.add(this.#cells, CHANGES, 1);
  }

  /**
   * Says that all commits up to this position can be read, and that no other one will come at or below it. They stand in
   * the store, or wait for it on disk up to this frame.
   */
  reach(frontier: Position, frame: number): void {
    Atomics.store(this.#large, 1, BigInt(frame));
    Atomics.store(this.#large, 0, BigInt(frontier));
  }

  lock(places: readonly number[]): void {
    for (const place of places) Atomics.add(this.#cells, place, 1);
    Atomics.add(this.#cells, LOCKS, places.length);
  }

  unlock(places: readonly number[]): void {
    for (const place of places) Atomics.sub(this.#cells, place, 1);
    Atomics.sub(this.#cells, LOCKS, places.length);
  }

  get isServing(): boolean {
    return Atomics.load(this.#cells, STATE) === SERVING;
  }

  /** How often the data has changed. It wraps around. */
  get changes(): number {
    return Atomics.load(this.#cells, CHANGES);
  }

  get frontier(): Position {
    return Number(Atomics.load(this.#large, 0));
  }

  get frame(): number {
    return Number(Atomics.load(this.#large, 1));
  }

  /** EXP4. The latest expiry that the replica has found passed, or 0. */
  get expiredUpTo(): Millis {
    return Number(Atomics.load(this.#large, 2));
  }

  set expiredUpTo(at: Millis) {
    Atomics.store(this.#large, 2, BigInt(Math.ceil(at)));
  }

  get isQuiet(): boolean {
    return Atomics.load(this.#cells, LOCKS) === 0;
  }

  /** Whether the keys at these places have certainly no undecided write. */
  areFree(places: readonly number[]): boolean {
    return places.every((place) => Atomics.load(this.#cells, place) === 0);
  }
}

/** The place of a key in the sketch. */
export function placeOf(key: Key): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < key.length; index += 1) hash = Math.imul(hash ^ key.charCodeAt(index), 0x01000193);
  return SKETCH + ((hash ^ (hash >>> 16)) & (PLACES - 1));
}

/** Keeps the signals of a replica. As its locks do, they follow from its records. */
export class SignalWriter {
  readonly #signals: Signals;
  readonly #held = new PassingMap<TxnId, readonly number[]>();
  #released: (readonly number[])[] = [];
  #changed = false;
  #expiredUpTo: Millis = 0;

  constructor(signals: Signals) {
    this.#signals = signals;
  }

  /**
   * To be called before a turn takes effect: a key has to count as undecided before the promise of it can leave, and before a
   * write of it can be read that was never promised (ONE1). Else one thread could read it, and another one still the old value.
   */
  before({ records, writes }: Pick<TurnOutput, "records" | "writes">): void {
    const wasPromised = (record: LogRecord) => !letsGo(record) || this.#held.has(record.txn);
    const isNews = writes.length > 0 && !records.every(({ record }) => wasPromised(record));
    for (const { record } of records) this.note(record);
    if (!isNews) return;
    const places = writes.map(({ key }) => placeOf(key));
    this.#signals.lock(places);
    this.#released.push(places);
  }

  /** Takes in a record of a turn, or of the log. */
  note(record: LogRecord): void {
    if (record.kind === "prepared") {
      this.#release(record.txn);
      const places = record.writes.map(({ key }) => placeOf(key));
      this.#signals.lock(places);
      this.#held.set(record.txn, places);
    } else if (letsGo(record)) this.#release(record.txn);
  }

  /**
   * To be called after a turn. Other threads read what is on disk: only when all that has taken effect is there, up to
   * this frame, is a released key free. They read nothing while the replica `isHeld` for its witnesses (VOUCH1).
   */
  after(
    changed: boolean,
    frame: number | undefined,
    core: Pick<Node, "serves" | "positions" | "expiredUpTo">,
    isHeld = false,
  ): void {
    const { serves, positions, expiredUpTo } = core;
    if (expiredUpTo !== this.#expiredUpTo) this.#signals.expiredUpTo = expiredUpTo;
    this.#expiredUpTo = expiredUpTo;
    this.#changed ||= changed;
    if (frame !== undefined) this.#show(positions.frontier, frame);
    this.#signals.serve(serves && !isHeld);
  }

  #show(frontier: Position, frame: number): void {
    this.#signals.reach(frontier, frame);
    if (this.#changed) this.#signals.changed();
    for (const places of this.#released) this.#signals.unlock(places);
    this.#released = [];
    this.#changed = false;
  }

  #release(txn: TxnId): void {
    const places = this.#held.get(txn);
    if (!places) return;
    this.#held.delete(txn);
    this.#released.push(places);
  }
}

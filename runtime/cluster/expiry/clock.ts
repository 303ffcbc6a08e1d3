/**
 * The clock by which keys expire. Every read and every transaction carries its date, so the clocks of the nodes do not matter.
 *
 * It is the system's time of day, but it does not follow a step back: it stands still until the system's time has caught up, or
 * until all keys that have expired by it are removed. So an expired key never comes back, and a clock that was wrong by a year
 * does not stop all expiry for a year.
 */

import type { Millis } from "../../../actors/transaction.js";

export class ExpiryClock {
  /** Lets other threads read this clock with `dateIn`. */
  readonly shared: BigInt64Array = new BigInt64Array(new SharedArrayBuffer(BigInt64Array.BYTES_PER_ELEMENT));
  #latest: Millis = 0;

  now(): Millis {
    this.advanceTo(Date.now());
    return this.#latest;
  }

  /** Moves the clock to an expiry that a replica has already found passed, unless the clock is beyond it. */
  advanceTo(date: Millis): void {
    if (date > this.#latest) this.#set(date);
  }

  /** Goes back to the system's time if the clock still stands at `date`. No stored key may be due at that date. */
  release(date: Millis): void {
    if (this.#latest === date) this.#set(Date.now());
  }

  #set(date: Millis): void {
    this.#latest = date;
    Atomics.store(this.shared, 0, BigInt(Math.ceil(date)));
  }
}

/** Reads an `ExpiryClock` from any thread. */
export function dateIn(shared: BigInt64Array): Millis {
  return Math.max(Date.now(), Number(Atomics.load(shared, 0)));
}

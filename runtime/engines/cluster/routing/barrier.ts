/** Makes transactions wait for a moment while the cluster changes its members. */

import type { Millis } from "../../../../actors/transaction.js";

/** Transactions that may wait. More are refused at once. */
const MOST = 10_000;

export class Barrier {
  #shut: Promise<void> | undefined;
  #waiting = 0;
  #inside = 0;

  /** Whether all transactions that have passed are answered. */
  get isIdle(): boolean {
    return this.#inside === 0;
  }

  /** Makes new transactions wait until the returned function is called. */
  shut(): () => void {
    let open: () => void = () => undefined;
    this.#shut = new Promise((resolve) => {
      open = resolve;
    });
    return () => {
      this.#shut = undefined;
      open();
    };
  }

  /**
   * Lets a transaction pass, at once unless the barrier is shut. Returns the time that is left, or undefined: then it has not
   * passed. What belongs to one that has passed before does not wait.
   */
  pass(patienceMs: Millis, hasPassed = false): Millis | Promise<Millis | undefined> {
    if (this.#shut && !hasPassed) return this.#wait(patienceMs);
    this.#inside += 1;
    return patienceMs;
  }

  /** To be called when a transaction that has passed is answered. */
  leave(): void {
    this.#inside -= 1;
  }

  async #wait(patienceMs: Millis): Promise<Millis | undefined> {
    if (this.#waiting >= MOST) return undefined;
    const until = performance.now() + patienceMs;
    this.#waiting += 1;
    try {
      while (this.#shut) {
        if (!(await isIn(this.#shut, until - performance.now()))) return undefined;
      }
    } finally {
      this.#waiting -= 1;
    }
    this.#inside += 1;
    return Math.max(1, Math.round(until - performance.now()));
  }
}

/** Whether the barrier opens within this time. */
async function isIn(opened: Promise<void>, withinMs: Millis): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<boolean>((resolve) => {
    timer = setTimeout(() => resolve(false), Math.max(0, withinMs));
  });
  const found = await Promise.race([opened.then(() => true), late]);
  clearTimeout(timer);
  return found;
}

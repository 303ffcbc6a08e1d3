/** Makes transactions wait for a moment while the cluster changes its members. */

import type { Millis } from "../../../../actors/transaction.js";
import { Deadline, TIMED_OUT, within } from "../../../async/deadline.js";
import { deferred } from "../../../async/deferred.js";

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
    const { promise, resolve: open } = deferred();
    this.#shut = promise;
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
    const deadline = new Deadline(patienceMs);
    this.#waiting += 1;
    try {
      while (this.#shut) {
        if ((await within(deadline.leftMs, this.#shut)) === TIMED_OUT) return undefined;
      }
    } finally {
      this.#waiting -= 1;
    }
    this.#inside += 1;
    return deadline.deadlineMs;
  }
}

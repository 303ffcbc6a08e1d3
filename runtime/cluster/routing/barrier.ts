/** Makes transactions wait for a moment while the cluster changes its members. */

import { type Deadline, TIMED_OUT, within } from "../../async/deadline.js";
import { deferred } from "../../async/deferred.js";

/** Transactions that may wait. More are refused at once. */
const MOST = 10_000;

export class Barrier {
  #shut: Promise<void> | undefined;
  #holders = 0;
  #open: (() => void) | undefined;
  #waiting = 0;
  #inside = 0;

  /** Whether all transactions that have passed are answered. */
  get isIdle(): boolean {
    return this.#inside === 0;
  }

  /** Makes new transactions wait until the returned function is called, and that of every other caller too. */
  shut(): () => void {
    if (this.#holders === 0) ({ promise: this.#shut, resolve: this.#open } = deferred());
    this.#holders += 1;
    return () => {
      this.#holders -= 1;
      if (this.#holders > 0) return;
      this.#shut = undefined;
      this.#open?.();
    };
  }

  /** Returns whether the transaction has passed. It waits only while the barrier is shut, and never if it has passed before. */
  pass(deadline: Deadline, hasPassed: boolean): true | Promise<boolean> {
    if (this.#shut && !hasPassed) return this.#wait(deadline);
    this.#inside += 1;
    return true;
  }

  /** To be called when a transaction that has passed is answered. */
  leave(): void {
    this.#inside -= 1;
  }

  async #wait(deadline: Deadline): Promise<boolean> {
    if (this.#waiting >= MOST) return false;
    this.#waiting += 1;
    try {
      while (this.#shut) {
        if ((await within(deadline.patienceMs(), this.#shut)) === TIMED_OUT) return false;
      }
    } finally {
      this.#waiting -= 1;
    }
    this.#inside += 1;
    return true;
  }
}

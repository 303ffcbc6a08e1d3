/**
 * Spreads a burst of reads over the turns of the event loop. A server reads keys and traces synchronously. Without pauses it would build
 * every response of a burst before it sent the first, and would meanwhile answer no write and no health check.
 */

import { AyesError } from "../../api/errors.js";

/** The time for reads in one turn. It also bounds the memory of the responses that have not been sent. */
const BUDGET_MS = 10;
const MAX_WAITING = 10_000;

export class ReadPacer {
  #waiting: (() => void)[] = [];
  #spentMs = 0;
  #isScheduled = false;

  /** Rejects with `overloaded` if too many reads wait, or if this one cannot start within `withinMs`. */
  run<T>(read: () => Promise<T>, withinMs: number): Promise<T> {
    if (this.#waiting.length === 0 && this.#spentMs < BUDGET_MS) return this.#start(read);
    if (this.#waiting.length >= MAX_WAITING)
      return Promise.reject(overloaded(`the server has reached its limit of ${MAX_WAITING} waiting reads`));
    const until = performance.now() + withinMs;
    return new Promise((resolve, reject) => {
      this.#waiting.push(() => {
        if (performance.now() < until) resolve(this.#start(read));
        else reject(overloaded(`the server was busy with earlier reads for ${withinMs} ms`));
      });
    });
  }

  async #start<T>(read: () => Promise<T>): Promise<T> {
    const startedAt = performance.now();
    this.#schedule();
    try {
      return read();
    } finally {
      this.#spentMs += performance.now() - startedAt;
    }
  }

  #schedule(): void {
    if (!this.#isScheduled) setImmediate(() => this.#nextTurn());
    this.#isScheduled = true;
  }

  #nextTurn(): void {
    [this.#isScheduled, this.#spentMs] = [false, 0];
    let started = 0;
    while (started < this.#waiting.length && this.#spentMs < BUDGET_MS) this.#waiting[started++]?.();
    this.#waiting.splice(0, started);
  }
}

function overloaded(detail: string): AyesError {
  return new AyesError("overloaded", detail);
}

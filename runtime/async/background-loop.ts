/**
 * Runs work in the background, one round after the other. A wake-up during a round leads to another round, so none is
 * lost.
 */

import type { Millis } from "../../actors/transaction.js";

/** The longest time that a timer can wait. */
const LONGEST_MS = 2 ** 31 - 1;
const NEVER = Number.POSITIVE_INFINITY;

export class Rounds {
  readonly #work: () => Promise<Millis | undefined>;
  /** When the next round begins, by a clock that never jumps. */
  #at: Millis = NEVER;
  #timer: NodeJS.Timeout | undefined;
  #running: Promise<void> | undefined;
  #closed = false;

  /** `work` is one round. It resolves with how long the next one can wait, or with nothing if that needs a wake-up. */
  constructor(work: () => Promise<Millis | undefined>) {
    this.#work = work;
  }

  /** Begins a round after this time, unless one is due earlier. */
  wake(afterMs: Millis): void {
    this.#at = Math.min(this.#at, performance.now() + afterMs);
    if (!this.#running) this.#arm();
  }

  /** Begins no more rounds. Resolves when the current one has ended. */
  async close(): Promise<void> {
    this.#closed = true;
    clearTimeout(this.#timer);
    await this.#running;
  }

  #arm(): void {
    clearTimeout(this.#timer);
    if (this.#closed || this.#at === NEVER) return;
    const waitMs = Math.min(Math.max(0, this.#at - performance.now()), LONGEST_MS);
    this.#timer = setTimeout(() => this.#begin(), waitMs).unref();
  }

  #begin(): void {
    // Reset before the work begins: a later wake-up may be about something that the work has not seen.
    this.#at = NEVER;
    this.#running = this.#work().then((afterMs) => {
      this.#running = undefined;
      if (afterMs === undefined) this.#arm();
      else this.wake(afterMs);
    });
  }
}

/** A background loop of a worker: it polls when its time has come or it is woken, and backs off after a failure. */

import { setImmediate } from "node:timers/promises";
import type { Semaphore } from "../../../async/semaphore.js";
import { Bell } from "../../../async/wake-up.js";
import type { LoopHealth } from "../../../diagnostics/outages.js";

/** Timers cannot wait arbitrarily long. */
const LONGEST_SLEEP_MS = 60 * 60 * 1000;

type Parts = {
  /** Resolves with the time until the next poll, which may be infinite. */
  poll(): Promise<number>;
  polls: Semaphore;
  health: LoopHealth;
  /** Receives each failure, with the time since the first failure. A poll that times out is therefore not the last one. */
  onFailure?: (error: unknown, failingMs: number) => void;
};

export class PollLoop {
  readonly #parts: Parts;
  readonly #bell = new Bell();
  /** When the next poll is due, by `performance.now()`. */
  #dueAt = 0;
  /** A wake-up does not end a backoff: on a busy queue, each notification would cause another failing request. */
  #backoffUntil = 0;
  #failingSince: number | undefined;
  #isClosed = false;
  /** When the poll in progress began, by `performance.now()`. */
  pollingSince: number | undefined;
  /** Resolves after `close`, when the last poll has ended. Until then, the loop keeps the process alive. */
  readonly ended: Promise<void>;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.ended = this.#run();
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get failure(): LoopHealth["failure"] {
    return this.#parts.health.failure;
  }

  /** Polls after this time at the latest. A wake-up during a poll leads to another poll. */
  wake(afterMs = 0): void {
    const dueAt = performance.now() + afterMs;
    if (dueAt >= this.#dueAt) return;
    this.#dueAt = dueAt;
    this.#bell.ring();
  }

  close(): void {
    this.#isClosed = true;
    this.#bell.ring();
  }

  async #run(): Promise<void> {
    while (!this.#isClosed) {
      const waitMs = Math.max(this.#dueAt, this.#backoffUntil) - performance.now();
      if (waitMs > 0) await this.#bell.wait(Math.min(Math.ceil(waitMs), LONGEST_SLEEP_MS));
      else {
        // Handlers that end in this turn free their slots first, so that one claim fills them all.
        await setImmediate();
        this.pollingSince = performance.now();
        await this.#parts.polls.run(() => this.#poll());
        this.pollingSince = undefined;
      }
    }
    this.#parts.health.reset();
  }

  async #poll(): Promise<void> {
    if (this.#isClosed) return;
    const { poll, health, onFailure } = this.#parts;
    const startedAt = performance.now();
    this.#dueAt = Number.POSITIVE_INFINITY;
    try {
      this.wake(await poll());
      health.reset();
      this.#failingSince = undefined;
    } catch (error) {
      this.#dueAt = 0;
      this.#backoffUntil = performance.now() + health.failed(error, startedAt);
      this.#failingSince ??= performance.now();
      onFailure?.(error, performance.now() - this.#failingSince);
    }
  }
}

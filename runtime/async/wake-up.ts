/** Sleeps that can end early: on a wake-up, or on an abort signal. */

import { setTimeout as sleep } from "node:timers/promises";

/** Any number of callers wait for the next wake-up. A wake-up while nobody waits has no effect. */
export class Waiters {
  readonly #waiting = new Set<() => void>();

  get size(): number {
    return this.#waiting.size;
  }

  /** Resolves at the next wake-up, or after `ms`. The timer keeps the process alive. */
  wait(ms?: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        clearTimeout(timer);
        this.#waiting.delete(wake);
        resolve();
      };
      const timer = ms === undefined ? undefined : setTimeout(wake, Math.max(0, ms));
      this.#waiting.add(wake);
    });
  }

  wakeAll(): void {
    for (const wake of this.#waiting) wake();
  }
}

/** Lets one loop sleep between its rounds. A ring while the loop is awake counts for its next sleep. */
export class Bell {
  readonly #sleeper = new Waiters();
  #isRung = false;

  ring(): void {
    this.#isRung = true;
    this.#sleeper.wakeAll();
  }

  async wait(ms: number): Promise<void> {
    if (!this.#isRung) await this.#sleeper.wait(ms);
    this.#isRung = false;
  }
}

/** Resolves after `ms`, or as soon as `signal` is aborted, which may have happened before the call. */
export function sleepUnlessAborted(ms: number, signal: AbortSignal): Promise<void> {
  return sleep(Math.max(0, ms), undefined, { signal }).catch(() => undefined);
}

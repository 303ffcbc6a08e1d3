/**
 * Finds waiting jobs whose due time was written by a process with a clock that was ahead. Nobody can tell which of two clocks is
 * wrong. So a stored time is overruled only after this process has measured the whole wait on its monotonic clock.
 */

import type { Store } from "../api/store.js";
import { SCHEDULE } from "./keys/layout.js";
import type { Waiting } from "./transitions.js";

/** Clocks that differ by less than this count as equal. */
const TOLERANCE_MS = 1000;

export class ClockCheck {
  readonly #store: Pick<Store, "read">;
  readonly #queue: string;
  /** For each suspicious row of the latest poll, by version and key: when it is due at the latest, by `performance.now()`. */
  #limits = new Map<string, number>();

  constructor(store: Pick<Store, "read">, queue: string) {
    this.#store = store;
    this.#queue = queue;
  }

  /** Returns the time at which each of these delayed jobs is due, by the clock of this process. */
  async dueTimes(jobs: readonly Waiting[], now: number): Promise<number[]> {
    const monotonic = performance.now();
    const limits = new Map<string, number>();
    const times: number[] = [];
    for (const job of jobs) {
      const { dueAt = 0, delayedAt = 0 } = job.row;
      const name = job.version + job.key;
      let limit = this.#limits.get(name);
      if (limit === undefined && dueAt > now) {
        if (job.id === SCHEDULE) limit = monotonic + (await this.#longestScheduleWait());
        else if (delayedAt > now + TOLERANCE_MS) limit = monotonic + dueAt - delayedAt;
      }
      if (limit !== undefined) limits.set(name, limit);
      times.push(limit === undefined ? dueAt : Math.min(dueAt, now + limit - monotonic));
    }
    this.#limits = limits;
    return times;
  }

  async #longestScheduleWait(): Promise<number> {
    // The import is dynamic because the module loads the cron library.
    return (await import("./schedule.js")).longestWait(this.#store, this.#queue);
  }
}

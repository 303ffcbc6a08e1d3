/**
 * Finds waiting jobs whose due time was written by a process with a clock that was ahead. Nobody can tell which of two clocks is
 * wrong. So a stored time is overruled only after this process has measured the whole wait on its monotonic clock.
 */

import type { JobRow } from "./layout.js";

/** Clocks that differ by less than this count as equal. */
const TOLERANCE_MS = 1000;

export class ClockCheck {
  /** For each suspicious row of the latest poll, by version and key: when it is due at the latest, by `performance.now()`. */
  #limits = new Map<string, number>();

  /** Returns the time at which each of these delayed jobs is due, by the clock of this process. */
  dueTimes(jobs: readonly { key: string; version: string; row: JobRow }[], now: number): number[] {
    const monotonic = performance.now();
    const earlier = this.#limits;
    this.#limits = new Map();
    return jobs.map(({ key, version, row: { dueAt = 0, delayedAt = 0 } }) => {
      const isSuspicious = delayedAt > now + TOLERANCE_MS;
      const limit = earlier.get(version + key) ?? (isSuspicious ? monotonic + dueAt - delayedAt : undefined);
      if (limit === undefined) return dueAt;
      this.#limits.set(version + key, limit);
      return Math.min(dueAt, now + limit - monotonic);
    });
  }
}

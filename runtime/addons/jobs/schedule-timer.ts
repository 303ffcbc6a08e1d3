/**
 * Fires the schedules of one queue when they are due. A stored time may come from a process whose clock was ahead. Nobody can tell
 * which of two clocks is wrong, so such a time is overruled only after this process has measured the wait on its monotonic clock.
 */

import type { KeyAccess } from "./job-store.js";
import { inOwnTrace } from "./observability/spans.js";
import { readSchedules, type StoredSchedule } from "./schedule-keys.js";

/** The schedules are read again after this time even without a notification, because notifications can be lost. */
const REREAD_MS = 10 * 60_000;
/** The longest sleep before the wall clock is consulted again. It can jump, for example when the machine wakes up. */
const CLOCK_CHECK_MS = 30_000;

/** `overruledAt` is by `performance.now()`. */
type Known = StoredSchedule & { overruledAt: number };

export class ScheduleTimer {
  readonly #keys: KeyAccess;
  readonly #queue: string;
  #known: readonly Known[] = [];
  #rereadAt = 0;

  constructor(keys: KeyAccess, queue: string) {
    this.#keys = keys;
    this.#queue = queue;
  }

  invalidate(): void {
    this.#rereadAt = 0;
  }

  /** Sends the jobs of all schedules that are due. Resolves with the time until it should be called again. */
  async fire(): Promise<number> {
    if (performance.now() >= this.#rereadAt) await this.#read();
    const due = this.#known.filter((schedule) => waitOf(schedule) <= 0);
    if (due.length === 0) return Math.min(CLOCK_CHECK_MS, ...this.#known.map(waitOf));
    this.invalidate();
    const { fire } = await import("./schedule.js");
    for (const schedule of due) await inOwnTrace(() => fire(this.#keys, schedule));
    return 0;
  }

  async #read(): Promise<void> {
    this.#rereadAt = performance.now() + REREAD_MS;
    const stored = await readSchedules(this.#keys, this.#queue).catch((error: unknown) => {
      this.invalidate();
      throw error;
    });
    // The import is dynamic because the module loads the cron library.
    const cron = stored.length > 0 ? await import("./schedule.js") : undefined;
    const earlier = this.#known;
    this.#known = stored.map((schedule) => {
      const same = earlier.find(({ name, version }) => name === schedule.name && version === schedule.version);
      return same ?? { ...schedule, overruledAt: performance.now() + (cron?.longestWait(schedule.plan) ?? 0) };
    });
  }
}

function waitOf({ plan, overruledAt }: Known): number {
  return Math.min(plan.dueAt - Date.now(), overruledAt - performance.now());
}

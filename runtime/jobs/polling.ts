/**
 * Finds jobs of a queue that are due. Many may wait, so it reads only the first few, and begins where it found the last ones: an
 * index may still go through what is gone.
 */

import type { Entry } from "../api/reads.js";
import type { Store } from "../api/store.js";
import { ClockCheck } from "./clock-check.js";
import { idIn, type JobRow, laterOf, readyOf, SCHEDULE } from "./keys/layout.js";
import type { Waiting } from "./transitions.js";

/** Between two looks from the front, for jobs whose news were lost. */
const FRONT_MS = 1000;

export class Queue {
  readonly #store: Pick<Store, "snapshot" | "read" | "transaction">;
  readonly #name: string;
  readonly #clockCheck: ClockCheck;
  /** No job that is ready comes before it, unless its news are late. */
  #from: string;
  #frontAt = performance.now();

  constructor(store: Pick<Store, "snapshot" | "read" | "transaction">, name: string) {
    this.#store = store;
    this.#name = name;
    this.#clockCheck = new ClockCheck(store, name);
    this.#from = readyOf(name).start;
  }

  /** Begins with a new job, if that stands before the last ones; without one at the front. */
  beginAt(key = readyOf(this.#name).start): void {
    if (key < this.#from) this.#from = key;
  }

  /** Up to `limit` jobs that are due, those first that have waited longest, and when the next one is. */
  async look(limit: number): Promise<{ due: Waiting[]; nextAt: number }> {
    if (performance.now() - this.#frontAt >= FRONT_MS) {
      this.#frontAt = performance.now();
      this.beginAt();
    }
    const [ready, later] = [{ ...readyOf(this.#name), start: this.#from }, laterOf(this.#name)];
    const { pages } = await this.#store.snapshot({ scans: [ready, later].map((range) => ({ ...range, limit })) });
    const [first = [], then = []] = pages.map(({ entries }) => entries.map(jobIn));
    if (first[0]) this.#from = first[0].key;
    const now = Date.now();
    const times = await this.#clockCheck.dueTimes(then, now);
    const isDue = (_: Waiting, index: number): boolean => (times[index] ?? 0) <= now;
    const due = [...first, ...then.filter(isDue)].sort((left, right) => sinceOf(left) - sinceOf(right));
    const plan = due.find(({ id }) => id === SCHEDULE);
    if (plan) {
      // It loads a library.
      await (await import("./schedule.js")).begin(this.#store, this.#name, plan);
      return this.look(limit);
    }
    return { due: due.slice(0, limit), nextAt: Math.min(...times.filter((time) => time > now)) };
  }
}

function sinceOf({ row: { dueAt, sentAt } }: Waiting): number {
  return dueAt ?? sentAt;
}

function jobIn({ key, value, version }: Entry): Waiting {
  return { key: String(key), version, id: idIn(key), row: value as JobRow };
}

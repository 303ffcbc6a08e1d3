/** Counts durations in fixed spans, as Prometheus wants them: so cheap that it is always on. */

import type { Millis } from "../../actors/transaction.js";

/** The upper bounds of the spans. Longer durations are counted last. */
export const BOUNDS_MS = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000] as const;

/** How many took how long, and how long all of them together. */
export type Durations = { counts: number[]; sumMs: Millis };

export class Buckets {
  readonly #counts = new Array<number>(BOUNDS_MS.length + 1).fill(0);
  #sumMs = 0;

  add(ms: Millis): void {
    let place = 0;
    while (place < BOUNDS_MS.length && ms > (BOUNDS_MS[place] as number)) place += 1;
    this.#counts[place] = (this.#counts[place] ?? 0) + 1;
    this.#sumMs += ms;
  }

  /** Those of another one together with these. */
  with({ counts, sumMs }: Durations): Durations {
    return { counts: this.#counts.map((count, place) => count + (counts[place] ?? 0)), sumMs: this.#sumMs + sumMs };
  }

  get durations(): Durations {
    return { counts: [...this.#counts], sumMs: this.#sumMs };
  }
}

/** Counts durations in fixed spans, as Prometheus wants them: so cheap that it is always on. */

import type { Millis } from "../../actors/transaction.js";

/** The upper bounds of the spans. Longer durations are counted last. */
export const BOUNDS_MS = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000] as const;

/** The count in each bucket, and the sum of all durations. `boundsMs` is absent for `BOUNDS_MS`. */
export type Durations = { counts: number[]; sumMs: Millis; boundsMs?: readonly number[] };

export class Buckets {
  readonly #boundsMs: readonly number[];
  readonly #counts: number[];
  #sumMs = 0;

  constructor(boundsMs: readonly number[] = BOUNDS_MS) {
    this.#boundsMs = boundsMs;
    this.#counts = new Array<number>(boundsMs.length + 1).fill(0);
  }

  add(ms: Millis): void {
    const bounds = this.#boundsMs;
    let place = 0;
    while (place < bounds.length && ms > (bounds[place] as number)) place += 1;
    this.#counts[place] = (this.#counts[place] ?? 0) + 1;
    this.#sumMs += ms;
  }

  /** Those of another one together with these. */
  with({ counts, sumMs }: Durations): Durations {
    return { counts: this.#counts.map((count, place) => count + (counts[place] ?? 0)), sumMs: this.#sumMs + sumMs };
  }

  get durations(): Durations {
    const boundsMs = this.#boundsMs;
    return { counts: [...this.#counts], sumMs: this.#sumMs, ...(boundsMs !== BOUNDS_MS && { boundsMs }) };
  }
}

/** The recent claims of a queue, for `rateLimit`. It stays small because older times are rounded up, which never allows a claim early. */

import type { RateLimit } from "../../../api/jobs.js";

/** A time is rounded up by less than its age divided by this. */
const PRECISION = 32;

type Entry = [at: number, count: number];
/** `windowMs` is the longest window of any worker, since each applies its own limit to the shared log. */
type Stored = { windowMs: number; entries: Entry[] };

export class ClaimLog {
  readonly #limit: RateLimit;
  readonly #now: number;
  readonly #windowMs: number;
  /** Oldest first. */
  #entries: Entry[];

  constructor(text: string | undefined, limit: RateLimit, now: number) {
    const { windowMs, entries }: Stored = text === undefined ? { windowMs: 0, entries: [] } : JSON.parse(text);
    this.#limit = limit;
    this.#now = now;
    this.#entries = entries.filter(([at]) => at >= now - windowMs);
    this.#windowMs = Math.max(limit.perMs, this.#entries.length > 0 ? windowMs : 0);
  }

  /** How many claims the limit allows now. */
  get room(): number {
    const counted = this.#entries.filter(([at]) => at >= this.#now - this.#limit.perMs);
    return Math.max(0, this.#limit.max - counted.reduce((sum, [, count]) => sum + count, 0));
  }

  /** How long until the limit allows a claim. */
  get waitMs(): number {
    let newer = 0;
    for (const [at, count] of this.#entries.toReversed()) {
      newer += count;
      if (newer >= this.#limit.max) return Math.max(0, at + this.#limit.perMs + 1 - this.#now);
    }
    return 0;
  }

  /** Records claims, and returns the text to store. */
  add(claims: number): string {
    const counts = new Map<number, number>();
    for (const [at, count] of [...this.#entries, [this.#now, claims] as const]) {
      // The steps are powers of two, so rounding a time again and again moves it no further than rounding it once.
      const step = 2 ** Math.floor(Math.log2(Math.max(1, (this.#now - at) / PRECISION)));
      const rounded = Math.ceil(at / step) * step;
      counts.set(rounded, (counts.get(rounded) ?? 0) + count);
    }
    this.#entries = [...counts].sort(([one], [other]) => one - other);
    return JSON.stringify({ windowMs: this.#windowMs, entries: this.#entries } satisfies Stored);
  }
}

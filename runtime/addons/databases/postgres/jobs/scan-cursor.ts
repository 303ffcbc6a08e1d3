/**
 * Lets claims skip the dead entries at the front of a queue's index. They stay until the next vacuum, and as long as any transaction in the
 * database is open. A job can appear behind the cursor, for example when its transaction commits late, so claims still scan from the
 * front in 2% of the time. Without the cursor, a transaction that is open for two minutes slows empty jobs to a tenth of their rate.
 */

/** A claim uses the cursor only if several scans from the front in a row have taken longer than this. */
const SLOW_MS = 0.5;
const SAMPLES = 3;
const PAUSE_FACTOR = 50;
const MAX_PAUSE_MS = 15_000;
/** The cursor stays this far behind the clock, because a job becomes visible a little later than it is due. */
const COMMIT_MS = 250;
const MAX_PRIORITIES = 16;

/** The position of a ready job in the index. */
export type Position = { rank: number; dueAt: number; number: number };

export class ScanCursor {
  /** Where the scan starts within each rank. */
  readonly #starts = new Map<number, Position>();
  #frontScansMs: number[] = [];
  #frontScanAt = 0;

  /** Sorted by rank. Undefined if the next claim scans from the front. */
  get starts(): Position[] | undefined {
    if (performance.now() >= this.#frontScanAt) return undefined;
    return [...this.#starts.values()].sort((one, other) => one.rank - other.rank);
  }

  noteFrontScan(tookMs: number): void {
    this.#frontScansMs = [...this.#frontScansMs.slice(1 - SAMPLES), tookMs];
    const costMs = this.#frontScansMs.length < SAMPLES ? 0 : Math.min(...this.#frontScansMs);
    this.#frontScanAt = costMs > SLOW_MS ? performance.now() + Math.min(MAX_PAUSE_MS, costMs * PAUSE_FACTOR) : 0;
  }

  /** `claimed` is in the order of the index. `isExhausted` says that the scan has reached the end of the queue. */
  advance(claimed: readonly Position[], isExhausted: boolean, now: number): void {
    const last = claimed.at(-1);
    const recent = (rank: number) => ({ rank, dueAt: now - COMMIT_MS, number: 0 });
    for (const rank of new Set([...this.#starts.keys(), ...claimed.map((job) => job.rank)])) {
      if (!this.#starts.has(rank) && this.#starts.size >= MAX_PRIORITIES) continue;
      if (isExhausted || (last && rank < last.rank)) this.#starts.set(rank, recent(rank));
      else if (rank === last?.rank) this.#starts.set(rank, last.dueAt < now - COMMIT_MS ? last : recent(rank));
    }
  }
}

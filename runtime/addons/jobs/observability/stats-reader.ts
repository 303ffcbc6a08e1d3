/** Reads the statistics of all queues, and limits what that costs when the queues are long. */

import type { Store } from "../../../api/store.js";
import { SingleFlight } from "../../../async/single-flight.js";
import type { QueueStats } from "../job-store.js";
import { pausedQueues } from "../pausing.js";
import { NO_STATS, RECENT_MS, sortedByQueue, withSchedules } from "../queue-status.js";

/** With fewer unfinished or recent jobs and fewer queues than this, each call counts them again. */
const MANY_JOBS = 50_000;
const MANY_QUEUES = 500;
/** Otherwise a result is reused for this many times as long as it took, so that counting keeps a connection busy for 2% of the time. */
const REST_FACTOR = 50;
const MAX_REST_MS = 60_000;

export class StatsReader {
  readonly #count: () => Promise<QueueStats[]>;
  readonly #keys: Pick<Store, "snapshot">;
  readonly #reading = new SingleFlight<QueueStats[]>();
  #last: QueueStats[] = [];
  #validUntil = 0;
  #changedAt = 0;

  constructor(count: () => Promise<QueueStats[]>, keys: Pick<Store, "snapshot">) {
    this.#count = count;
    this.#keys = keys;
  }

  /** The pauses are always current, and a paused queue is listed even if it has no jobs. */
  async read(): Promise<QueueStats[]> {
    const counting = performance.now() < this.#validUntil ? this.#last : this.#reading.run(() => this.#refresh());
    const [queues, paused] = await Promise.all([counting, pausedQueues(this.#keys)]);
    if (paused.size === 0) return queues;
    const byName = new Map(queues.map((stats) => [stats.queue, stats]));
    for (const [queue, pausedAt] of paused) byName.set(queue, { queue, ...NO_STATS, ...byName.get(queue), pausedAt });
    return sortedByQueue(byName.values());
  }

  /** An operator who has changed many jobs expects to see the effect. */
  invalidate(): void {
    this.#validUntil = 0;
    this.#changedAt = performance.now();
  }

  async #refresh(): Promise<QueueStats[]> {
    const startedAt = performance.now();
    this.#last = await withSchedules(this.#count(), this.#keys, NO_STATS);
    const now = performance.now();
    const jobs = this.#last.reduce((sum, stats) => sum + countedIn(stats), 0);
    if ((jobs >= MANY_JOBS || this.#last.length >= MANY_QUEUES) && startedAt > this.#changedAt)
      this.#validUntil = now + Math.min(MAX_REST_MS, (now - startedAt) * REST_FACTOR);
    return this.#last;
  }
}

function countedIn({ waiting, running, failed, recent }: QueueStats): number {
  return waiting + running + failed + (recent.donePerMinute * RECENT_MS) / 60_000;
}

/** Reads the statistics of all queues, and limits what that costs when the queues are long. */

import type { Store } from "../../api/store.js";
import { SingleFlight } from "../../async/single-flight.js";
import type { QueueStats } from "../job-store.js";
import { NO_STATS, withSchedules } from "../queue-status.js";

/** With fewer unfinished jobs than this, each call counts them again. */
const MANY_JOBS = 50_000;
/** Otherwise a result is reused for this many times as long as it took, so that counting keeps a connection busy for 2% of the time. */
const REST_FACTOR = 50;
const MAX_REST_MS = 60_000;

export class StatsReader {
  readonly #count: () => Promise<QueueStats[]>;
  readonly #keys: Pick<Store, "snapshot">;
  readonly #reading = new SingleFlight<QueueStats[]>();
  #last: QueueStats[] = [];
  #validUntil = 0;

  constructor(count: () => Promise<QueueStats[]>, keys: Pick<Store, "snapshot">) {
    this.#count = count;
    this.#keys = keys;
  }

  async read(): Promise<QueueStats[]> {
    return performance.now() < this.#validUntil ? this.#last : this.#reading.run(() => this.#refresh());
  }

  async #refresh(): Promise<QueueStats[]> {
    const startedAt = performance.now();
    this.#last = await withSchedules(this.#count(), this.#keys, NO_STATS);
    const now = performance.now();
    const jobs = this.#last.reduce((sum, { waiting, running, failed }) => sum + waiting + running + failed, 0);
    if (jobs >= MANY_JOBS) this.#validUntil = now + Math.min(MAX_REST_MS, (now - startedAt) * REST_FACTOR);
    return this.#last;
  }
}

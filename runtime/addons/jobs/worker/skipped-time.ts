/** The option `skipDelays` of a drain. Time skips from one due time to the next, so that jobs and steps keep their order. */

import { LIMITS } from "../../../api/limits.js";
import type { JobRecord, JobStore, KeyAccess } from "../job-store.js";
import { sagasOf } from "../sagas/inspection.js";
import type { Sagas } from "../sagas/sagas.js";

type Parts = { keys: KeyAccess; store: JobStore; sagas: Sagas };

const NEVER = Number.POSITIVE_INFINITY;

export class SkippedTime {
  /** The sleeps and timeouts of this drain count as ended up to this time. */
  until = 0;
  readonly #parts: Parts;
  readonly #queue: string;
  /** The end of each delay, in skipped time. It is `NEVER` once it was skipped, because a job can still be blocked by its group. */
  readonly #ends = new Map<string, number>();

  constructor(parts: Parts, queue: string) {
    this.#parts = parts;
    this.#queue = queue;
  }

  /** Makes the next jobs due. Resolves with false if no job is waiting for a time. */
  async skip(): Promise<boolean> {
    const { store, sagas } = this.#parts;
    const jobs = await store.reader.list(this.#queue, "waiting", {
      limit: LIMITS.pageEntries,
      offset: 0,
      isSummary: true,
    });
    await this.#noteEnds(jobs.filter((job) => !this.#ends.has(delayOf(job))));
    const next = Math.min(...jobs.map((job) => this.#ends.get(delayOf(job)) ?? NEVER));
    if (next === NEVER) return false;
    this.until = Math.max(this.until, next);
    for (const job of jobs.filter((one) => this.#ends.get(delayOf(one)) === next)) {
      await sagas.operations.wake(this.#queue, job.id);
      this.#ends.set(delayOf(job), NEVER);
    }
    return true;
  }

  /** The times of steps include the skipped time already. The due time of a job is by the real clock. */
  async #noteEnds(jobs: readonly JobRecord[]): Promise<void> {
    const sagas = await sagasOf(this.#parts, jobs, false);
    const skippedMs = Math.max(0, this.until - Date.now());
    for (const [index, job] of jobs.entries()) {
      const ends = sagas[index]?.waitingFor?.map(({ until = NEVER }) => until) ?? [(job.dueAt ?? 0) + skippedMs];
      this.#ends.set(delayOf(job), Math.min(...ends));
    }
  }
}

function delayOf({ id, startedAt, dueAt }: JobRecord): string {
  return `${startedAt} ${dueAt} ${id}`;
}

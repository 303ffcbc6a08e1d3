/** Moves waiting and failed jobs from hidden keys into the job table. Earlier releases, imports and roles without the table write such keys. */

import { AyesError, asAyesError } from "../../api/errors.js";
import { isRefusal, type LoopHealth, type Outages } from "../../diagnostics/outages.js";
import { draftOf } from "../job-draft.js";
import type { KeyAccess } from "../job-store.js";
import { commit, isTooLarge } from "../key-requests.js";
import { findUnfinished, takeJobs } from "../keys/transfer.js";
import { QueueMap } from "../queue-map.js";

/** A job needs up to four reads, and a transaction function can make 1,000. */
const MAX_BATCH_SIZE = 200;
const FIRST_BATCH_SIZE = 8;
const BATCH_BYTES = 2 * 2 ** 20;

type QueueState = {
  mayHaveJobs: boolean;
  /** Whether the key jobs from before `beganAt`, the time of the first batch, have been adopted. */
  isCaughtUp: boolean;
  beganAt?: number;
  batchSize: number;
  /** By `performance.now()`. */
  retryAt: number;
  health: LoopHealth;
};

export class Adoption {
  readonly #keys: KeyAccess;
  readonly #outages: Outages;
  readonly #queues = new QueueMap<QueueState>();

  constructor(keys: KeyAccess, outages: Outages) {
    this.#keys = keys;
    this.#outages = outages;
  }

  /** Notes that a queue may have jobs as keys. */
  note(queue: string): void {
    this.#stateOf(queue).mayHaveJobs = true;
  }

  isNeeded(queue: string): boolean {
    const { mayHaveJobs, retryAt } = this.#stateOf(queue);
    return mayHaveJobs && performance.now() >= retryAt;
  }

  /**
   * Adopts one batch. Resolves with whether the caller may claim jobs of the table. At the start it may not until all key jobs are
   * adopted, because they are older and may come first in their groups. That wait ends at a job that was sent meanwhile, because an
   * earlier release that keeps sending would make it last forever.
   */
  async step(queue: string): Promise<boolean> {
    const state = this.#stateOf(queue);
    const startedAt = performance.now();
    state.mayHaveJobs = false;
    try {
      if (await this.#adopt(queue, state)) state.mayHaveJobs = true;
      else state.isCaughtUp = true;
      state.health.reset();
      return state.isCaughtUp;
    } catch (error) {
      state.mayHaveJobs = true;
      if (!state.isCaughtUp && !isRefusal(asAyesError(error))) throw error;
      // A job that the table refuses must not stop the other jobs of its queue.
      state.retryAt = performance.now() + state.health.failed(error, startedAt);
      return true;
    }
  }

  /** Resolves with false if there was no job to adopt. The size of the data is known only afterwards, so the batches start small. */
  async #adopt(queue: string, state: QueueState): Promise<boolean> {
    state.beganAt ??= Date.now();
    const { batchSize, beganAt } = state;
    const found = await findUnfinished(this.#keys, queue, batchSize, ["failed"]);
    if (found.length === 0) return false;
    // This size is for the next batch if this one fails.
    state.batchSize = Math.ceil(batchSize / 8);
    try {
      const averageBytes = await commit(this.#keys, async (t) => {
        const jobs = await takeJobs(t, queue, found, batchSize);
        const bytes = jobs.reduce((sum, { data }) => sum + data.length, 1);
        if (bytes > 4 * BATCH_BYTES) throw new AyesError("too-large");
        for (const job of jobs) draftOf(t).add({ kind: "adopt", job });
        state.isCaughtUp ||= jobs.some(({ sentAt }) => sentAt > beganAt && sentAt <= Date.now());
        return bytes / Math.max(1, jobs.length);
      });
      state.batchSize = Math.ceil(Math.min(MAX_BATCH_SIZE, 4 * batchSize, BATCH_BYTES / averageBytes));
    } catch (error) {
      if (batchSize === 1 || !isTooLarge(error)) throw error;
    }
    return true;
  }

  #stateOf(queue: string): QueueState {
    return this.#queues.of(queue, () => {
      const health = this.#outages.loop(
        `jobs of queue ${queue} that are stored as keys cannot be moved to the job table`,
      );
      return { mayHaveJobs: true, isCaughtUp: false, batchSize: FIRST_BATCH_SIZE, retryAt: 0, health };
    });
  }
}

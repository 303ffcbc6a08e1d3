/** Ends leases. Jobs that no other job waits for need no reads, so many of them share a commit. */

import { AyesError, asAyesError } from "../../../api/errors.js";
import type { KeyCheck } from "../../../api/store.js";
import { eachOf } from "../../../async/each-of.js";
import { Semaphore } from "../../../async/semaphore.js";
import { isRefusal } from "../../../diagnostics/outages.js";
import { needsNotice } from "../failure-notices.js";
import type { Ending, KeyAccess } from "../job-store.js";
import { BATCH_SIZE, chunksOf, commit } from "../key-requests.js";
import { variantsOf } from "../policy.js";
import { historyWrites } from "./history.js";
import { dataKey, runningKey } from "./layout.js";
import { del, type KeyWrite, type LeasedJob, requeueWrites } from "./rows.js";
import { Transitions } from "./transitions.js";

/** The most commits in progress, for all queues together. */
const CONCURRENCY = 16;

/** `writes` is set if they are right for as long as the job's row has not changed. */
type Planned = { ending: Ending; writes: KeyWrite[] | undefined; isHeld: boolean };

export class Completion {
  readonly #keys: KeyAccess;
  readonly #commits = new Semaphore(CONCURRENCY);

  constructor(keys: KeyAccess) {
    this.#keys = keys;
  }

  async finish(endings: readonly Ending[]): Promise<boolean[]> {
    const planned = endings.map((ending): Planned => ({ ending, writes: blindWrites(ending), isHeld: true }));
    const blind = planned.filter(({ writes }) => writes);
    const batches = [...chunksOf(blind, BATCH_SIZE), ...planned.filter(({ writes }) => !writes).map((one) => [one])];
    await eachOf(batches, CONCURRENCY, (batch) => this.#finishAll(batch));
    return planned.map(({ isHeld }) => isHeld);
  }

  async #finishAll(batch: readonly Planned[]): Promise<void> {
    const [first] = batch;
    if (!first || (first.writes && (await this.#commits.run(() => this.#commitBlindly(batch))))) return;
    if (batch.length === 1) {
      first.isHeld = await this.#commits.run(() => this.#finishOne(first.ending));
      return;
    }
    // The batch is too large for the engine, or one job has changed, which says nothing about the others.
    const half = batch.length >> 1;
    await eachOf([batch.slice(0, half), batch.slice(half)], 2, (part) => this.#finishAll(part));
  }

  /** Resolves with false if the commit met a conflict or was refused. */
  async #commitBlindly(batch: readonly Planned[]): Promise<boolean> {
    const checks = batch.map(({ ending }): KeyCheck => {
      const { queue, id, version } = ending.job as LeasedJob;
      return { key: runningKey(queue, id), is: "version", version };
    });
    try {
      const writes = batch.flatMap(({ writes = [] }) => writes);
      const result = await this.#keys.transact(writes, { checks });
      if (result.outcome === "committed") return true;
      throw AyesError.ofResult(result);
    } catch (thrown) {
      const error = asAyesError(thrown);
      if (error.kind === "conflict" || isRefusal(error)) return false;
      throw error;
    }
  }

  async #finishOne(ending: Ending): Promise<boolean> {
    let refusal: unknown;
    for (const variant of variantsOf(ending)) {
      try {
        return await commit(this.#keys, async (t) => {
          const transitions = new Transitions(t, this.#keys);
          const isHeld = await transitions.finish(variant);
          transitions.end();
          return isHeld;
        });
      } catch (error) {
        if (!isRefusal(asAyesError(error))) throw error;
        refusal = error;
      }
    }
    throw refusal;
  }
}

function blindWrites(ending: Ending): KeyWrite[] | undefined {
  const job = ending.job as LeasedJob;
  const { queue, id, row, data } = job;
  if (row.isCancelled || row.isReplaced || needsNotice(ending)) return undefined;
  const release = del(runningKey(queue, id));
  if (ending.kind !== "done") return [release, ...requeueWrites(job, ending)];
  if (row.group !== undefined || data === undefined) return undefined;
  const history = historyWrites(job, { state: "done", keepMs: ending.keepMs, data, result: ending.result });
  return [release, ...(row.data === undefined ? [del(dataKey(queue, id))] : []), ...history];
}

/** Runs the internal jobs that a claim has found. They take a few commits, so they get no slot and no heartbeat. */

import { eachOf } from "../../async/each-of.js";
import { decodeValue } from "../../encoding/values.js";
import { reportOf } from "../../support/thrown-values.js";
import type { Claim, ClaimedJob, JobStore, KeyAccess } from "../job-store.js";
import { DEFAULT_POLICY, failureOf } from "../policy.js";
import type { JobReports } from "../reports.js";
import { deliver } from "./events.js";
import { internalKindOf, type JobEvent } from "./layout.js";
import { type Expiry, expireAll } from "./transitions.js";

const CONCURRENCY = 8;

export class InternalJobs {
  readonly #keys: KeyAccess;
  readonly #store: JobStore;
  readonly #reports: JobReports;
  readonly #running = new Map<Promise<void>, string>();

  constructor(keys: KeyAccess, store: JobStore, reports: JobReports) {
    this.#keys = keys;
    this.#store = store;
    this.#reports = reports;
  }

  get isBusy(): boolean {
    return this.#running.size > 0;
  }

  /** Returns the other jobs without waiting, because their leases need heartbeats. The next claim of the queue waits instead. */
  startIn(claim: Claim, queue: string): Claim {
    const internal = claim.jobs.filter(({ id }) => internalKindOf(id));
    if (internal.length === 0) return claim;
    const running = eachOf(internal, CONCURRENCY, (job) => this.#run(job)).then(
      () => void this.#running.delete(running),
    );
    this.#running.set(running, queue);
    return { ...claim, jobs: claim.jobs.filter((job) => !internal.includes(job)), nextMs: 0 };
  }

  async ended(queue?: string): Promise<void> {
    for (const [running, its] of [...this.#running]) if (queue === undefined || its === queue) await running;
  }

  async #run(job: ClaimedJob): Promise<void> {
    try {
      const data = decodeValue(job.data ?? "null");
      if (internalKindOf(job.id) === "event") await deliver(this.#keys, this.#store, job.queue, data as JobEvent);
      else await expireAll(this.#keys, data as Expiry);
      await this.#store.writer.finish([{ kind: "done", job, keepMs: 0, result: undefined }]);
    } catch (error) {
      const failure = failureOf(job, reportOf(error), DEFAULT_POLICY);
      const [isRecorded = false] = await this.#store.writer.finish([failure]).catch(() => []);
      this.#reports.failed(failure, isRecorded);
    }
  }
}

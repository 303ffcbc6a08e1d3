/** Runs the internal jobs that a claim has found. They take a few commits, so they get no slot and no heartbeat. */

import { eachOf } from "../../../async/each-of.js";
import { decodeValue } from "../../../encoding/values.js";
import { reportOf } from "../../../support/thrown-values.js";
import type { Claim, ClaimedJob, JobStore, KeyAccess } from "../job-store.js";
import { DEFAULT_POLICY, failureOf } from "../policy.js";
import type { JobReports } from "../reports.js";
import type { Events } from "./events.js";
import { type Expiry, expireAll } from "./expiry.js";
import { internalKindOf, type JobEvent, type JobName } from "./layout.js";
import { type Orphans, orphansIn } from "./old-sagas.js";
import type { Sagas } from "./sagas.js";

const CONCURRENCY = 8;

type Parts = { keys: KeyAccess; store: JobStore; sagas: Sagas; events: Events; reports: JobReports };

export class InternalJobs {
  readonly #parts: Parts;
  readonly #running = new Map<Promise<void>, string>();

  constructor(parts: Parts) {
    this.#parts = parts;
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

  async #perform({ queue, id, data: encoded = "null", sentAt }: ClaimedJob): Promise<void> {
    const { keys, sagas, events, reports } = this.#parts;
    const [kind, data] = [internalKindOf(id), decodeValue(encoded)];
    if (kind === "expire") return expireAll(keys, queue, data as Expiry);
    const cancel = (child: JobName): Promise<unknown> =>
      sagas.operations.cancel(child.queue, child.id, DEFAULT_POLICY.keepMs);
    if (kind === "cancel") return eachOf(orphansIn(data as Orphans), CONCURRENCY, cancel);
    const event = data as JobEvent;
    const isDelivered = await events.deliver(queue, event, sentAt);
    if (!isDelivered && !event.parentRun) reports.droppedEvent(queue, event.id, event.name);
  }

  async #run(job: ClaimedJob): Promise<void> {
    const { store, sagas, reports } = this.#parts;
    try {
      const delay = await sagas.commits.refusalOf(job, 0);
      if (!delay) await this.#perform(job);
      await store.writer.finish([delay ?? { kind: "done", job, keepMs: 0, result: undefined }]);
    } catch (error) {
      const failure = failureOf(job, reportOf(error), DEFAULT_POLICY);
      const [isRecorded = false] = await store.writer.finish([failure]).catch(() => []);
      reports.failed(failure, isRecorded);
    }
  }
}

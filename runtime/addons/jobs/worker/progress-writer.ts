/** Coalesces the calls of `job.progress()` in one attempt. The first value is written at once, and then the latest value at intervals. */

import type { Value } from "../../../api/operations.js";
import { within } from "../../../async/deadline.js";
import { deferred } from "../../../async/deferred.js";
import { isInside } from "../../../async/nesting.js";
import type { LoopHealth } from "../../../diagnostics/outages.js";
import type { ClaimedJob, JobStore, KeyAccess } from "../job-store.js";
import type { Policy } from "../policy.js";
import { checkProgress, deleteProgress, writeProgress } from "../progress.js";
import type { JobReports } from "../reports.js";

const INTERVAL_MS = 250;
/** A job waits no longer than this for a write, which may itself be waiting for a connection that the handler holds. */
const MAX_WAIT_MS = 2000;

type Context = { keys: KeyAccess; store: JobStore; reports: JobReports };

export class ProgressWriter {
  readonly #store: (value: Value) => Promise<void>;
  readonly #deleteIfRemoved: () => Promise<void>;
  readonly #health: LoopHealth;
  #unwritten: Value | undefined;
  #writing: Promise<void> | undefined;
  #rest = deferred();
  #hasEnded = false;

  constructor({ keys, store, reports }: Context, job: ClaimedJob, policy: Policy) {
    this.#store = (value) => writeProgress(keys, job, value, policy);
    this.#deleteIfRemoved = async () => {
      const [current] = await store.reader.get(job.queue, [job.id]);
      if (current?.sentAt !== job.sentAt) await deleteProgress(keys, [job]);
    };
    this.#health = reports.outages.loop(`the progress of a job of queue ${job.queue} cannot be stored`);
  }

  async report(value: unknown): Promise<void> {
    this.#unwritten = checkProgress(value);
    if (this.#writing) return;
    const first = this.#write();
    this.#writing = this.#continueAfter(first);
    // A transaction function may hold the only connection, or the lock of the file.
    if (!isInside()) await within(MAX_WAIT_MS, first);
  }

  /** Writes the last value without further delay. */
  async end(): Promise<void> {
    this.#hasEnded = true;
    this.#rest.resolve();
    if (this.#writing) await within(MAX_WAIT_MS, this.#writing);
  }

  /** A handler can report progress after its job was removed. If this deletion fails, the key still expires. */
  async cleanUp(): Promise<void> {
    await within(MAX_WAIT_MS, this.#deleteIfRemoved()).catch(() => undefined);
  }

  async #continueAfter(first: Promise<number>): Promise<void> {
    for (let restMs = await first; ; restMs = await this.#write()) {
      this.#rest = deferred();
      if (!this.#hasEnded) await within(restMs, this.#rest.promise);
      if (this.#unwritten === undefined) break;
    }
    this.#writing = undefined;
    this.#health.reset();
  }

  /** Resolves with the time until the next write. A failed write is repeated while the attempt lasts. */
  async #write(): Promise<number> {
    const [value = null, startedAt] = [this.#unwritten, performance.now()];
    this.#unwritten = undefined;
    try {
      await this.#store(value);
      this.#health.reset();
      return INTERVAL_MS;
    } catch (error) {
      if (this.#unwritten === undefined && !this.#hasEnded) this.#unwritten = value;
      return this.#health.failed(error, startedAt);
    }
  }
}

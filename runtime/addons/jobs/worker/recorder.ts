/** Records how attempts have ended. Endings that arrive while a write is in flight share the next one, and a failed write is retried. */

import { setTimeout as sleep } from "node:timers/promises";
import { asAyesError } from "../../../api/errors.js";
import { type Backoff, backoffMs } from "../../../async/backoff.js";
import type { Semaphore } from "../../../async/semaphore.js";
import { isRefusal, type LoopHealth } from "../../../diagnostics/outages.js";
import type { Ending } from "../job-store.js";
import type { Sagas } from "../sagas/sagas.js";

const BACKOFF: Backoff = { firstMs: 50, maxMs: 5000 };
/** A worker that has to end gives up a write after this time, and leaves the job's lease to expire. */
const PATIENCE_MS = 30_000;
/** Later endings do not wait for a write that takes longer than this. */
const SLOW_WRITE_MS = 250;

/** `fenced`: the job was cancelled or its lease was lost. `unknown`: either that, or a try whose answer was lost has recorded it. */
export type Recorded = "recorded" | "fenced" | "unknown" | "failed";
type Entry = { ending: Ending; resolve(recorded: Recorded): void };

export class Recorder {
  /** Is set for a drain and for a worker that is closing. Any other worker retries for as long as an outage lasts. */
  mayGiveUp = false;
  readonly #sagas: Sagas;
  readonly #writes: Semaphore;
  readonly #health: LoopHealth;
  #waiting: Entry[] = [];
  /** The write that the waiting endings wait for. */
  #inFlight: readonly Entry[] | undefined;

  constructor(sagas: Sagas, writes: Semaphore, health: LoopHealth) {
    this.#sagas = sagas;
    this.#writes = writes;
    this.#health = health;
  }

  record(ending: Ending): Promise<Recorded> {
    // Other jobs may end in the same turn of the event loop.
    if (this.#waiting.length === 0) setImmediate(() => this.flush());
    return new Promise((resolve) => this.#waiting.push({ ending, resolve }));
  }

  /** Starts the next write now, unless one is in flight. */
  flush(): void {
    const batch = this.#waiting;
    if (this.#inFlight || batch.length === 0) return;
    this.#waiting = [];
    this.#inFlight = batch;
    const next = (): void => {
      clearTimeout(timer);
      if (this.#inFlight !== batch) return;
      this.#inFlight = undefined;
      this.flush();
    };
    const timer = setTimeout(next, SLOW_WRITE_MS);
    void this.#write(batch, performance.now(), 0).then(next);
  }

  async #write(batch: readonly Entry[], startedAt: number, failures: number): Promise<void> {
    try {
      const held = await this.#writes.run(() => this.#sagas.finish(batch.map(({ ending }) => ending)));
      this.#health.reset();
      const otherwise = failures === 0 ? "fenced" : "unknown";
      for (const [index, { resolve }] of batch.entries()) resolve(held[index] ? "recorded" : otherwise);
    } catch (error) {
      await this.#retry(batch, startedAt, failures + 1, error);
    }
  }

  async #retry(batch: readonly Entry[], startedAt: number, failures: number, thrown: unknown): Promise<void> {
    const error = asAyesError(thrown);
    // A refusal can be about one job, which must not take the others along.
    if (isRefusal(error) && batch.length > 1) {
      const halves = [batch.slice(0, batch.length >> 1), batch.slice(batch.length >> 1)];
      await Promise.all(halves.map((half) => this.#write(half, startedAt, 1)));
      return;
    }
    this.#health.failed(error, startedAt);
    const delayMs = backoffMs(BACKOFF, failures);
    const isOverdue = this.mayGiveUp && performance.now() + delayMs >= startedAt + PATIENCE_MS;
    if ((error.kind === "request" && isRefusal(error)) || error.code === "closed" || isOverdue) {
      for (const { resolve } of batch) resolve("failed");
      return;
    }
    await sleep(delayMs);
    await this.#write(batch, startedAt, failures);
  }
}

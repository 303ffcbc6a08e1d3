/** This program as other workers see it: while it has jobs, it gives signs of life, a key that changes every two seconds. */

import { AyesError } from "../api/errors.js";
import type { Store } from "../api/store.js";
import type { LoopHealth, Outages } from "../diagnostics/outages.js";
import { newProgram } from "../encoding/ids.js";
import { signKey } from "./keys/layout.js";

/** Between two signs, and between two looks for them. */
export const SIGN_MS = 2000;
/** After it a sign is removed. */
const KEPT_MS = 60_000;
/** Further heartbeats would only pile up behind those that wait for a connection. */
const MAX_PENDING = 4;

export class Program {
  readonly name = newProgram();
  readonly #store: Pick<Store, "transact">;
  /** The jobs that it has, by the version of their rows and their ids. */
  readonly #jobs = new Set<string>();
  #timer: NodeJS.Timeout | undefined;
  #count = 0;
  readonly #health: LoopHealth;
  /** The heartbeats that have no answer yet. */
  #pending = 0;

  constructor(store: Pick<Store, "transact">, outages: Outages) {
    this.#store = store;
    this.#health = outages.loop("the heartbeat of this process cannot be written, so other workers may claim its jobs");
  }

  begin(job: string): void {
    this.#jobs.add(job);
    if (this.#timer !== undefined) return;
    this.#timer = setInterval(() => this.#sign(), SIGN_MS).unref();
    this.#sign();
  }

  end(job: string): void {
    this.#jobs.delete(job);
  }

  has(job: string): boolean {
    return this.#jobs.has(job);
  }

  /** One that is lost is followed by others. The timer outlasts the jobs: else each that follows a pause would cost a sign. */
  #sign(): void {
    if (this.#jobs.size === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
      this.#health.reset();
    } else if (this.#pending < MAX_PENDING) void this.#write();
  }

  /** A failed heartbeat gets no backoff, because the leases of running jobs depend on the next one. */
  async #write(): Promise<void> {
    this.#count += 1;
    const sign = { op: "put", key: signKey(this.name), value: this.#count, ttlMs: KEPT_MS } as const;
    const startedAt = performance.now();
    this.#pending += 1;
    try {
      const result = await this.#store.transact([sign], { deadlineMs: SIGN_MS });
      if (result.outcome === "committed") this.#health.reset();
      else this.#health.failed(AyesError.ofResult(result), startedAt);
    } catch (error) {
      this.#health.failed(error, startedAt);
    } finally {
      this.#pending -= 1;
    }
  }
}

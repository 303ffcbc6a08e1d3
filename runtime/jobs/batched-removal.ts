/** Removes jobs that are done, those that end while an earlier removal is under way in one transaction. */

import { setImmediate } from "node:timers/promises";
import type { KeyOperation, Store } from "../api/store.js";
import type { LoopHealth } from "../diagnostics/outages.js";
import { finish } from "./completion.js";
import { dataKey, runningKey } from "./keys/layout.js";
import type { Taken } from "./transitions.js";

/** Jobs that are taken or removed in one transaction, unless that is too much for a store. */
export const TOGETHER = 100;

type Ended = { job: Taken; resolve(): void; reject(error: unknown): void };

export class Removal {
  readonly #store: Pick<Store, "transact" | "transaction">;
  readonly #health: LoopHealth;
  #waiting: Ended[] = [];
  #isBusy = false;

  constructor(store: Pick<Store, "transact" | "transaction">, health: LoopHealth) {
    this.#store = store;
    this.#health = health;
  }

  /** Resolves when the job is gone, or another worker has it. Rejects when the write keeps failing. */
  remove(job: Taken): Promise<unknown> {
    // Others of its group may wait for it.
    if (job.row.group !== undefined) return finish(this.#store, job, { health: this.#health });
    return new Promise<void>((resolve, reject) => {
      this.#waiting.push({ job, resolve, reject });
      if (!this.#isBusy) void this.#go();
    });
  }

  async #go(): Promise<void> {
    this.#isBusy = true;
    // Others may end in the same turn.
    await setImmediate();
    while (this.#waiting.length > 0) await this.#end(this.#waiting.splice(0, TOGETHER));
    this.#isBusy = false;
  }

  async #end(some: readonly Ended[]): Promise<void> {
    const [first] = some;
    if (await this.#removed(some.map(({ job }) => job))) {
      this.#health.reset();
      for (const { resolve } of some) resolve();
    } else if (first && some.length === 1) {
      finish(this.#store, first.job, { health: this.#health }).then(first.resolve, first.reject);
    } else {
      // They are too many for this store, or one of them is lost, which says nothing of the others.
      const half = some.length >> 1;
      await Promise.all([this.#end(some.slice(0, half)), this.#end(some.slice(half))]);
    }
  }

  async #removed(jobs: readonly Taken[]): Promise<boolean> {
    const keys = jobs.flatMap(({ queue, id, row }) => {
      return [runningKey(queue, id), ...(row.data === undefined ? [dataKey(queue, id)] : [])];
    });
    const checks = jobs.map(({ queue, id, version }) => {
      return { key: runningKey(queue, id), is: "version", version } as const;
    });
    const operations = keys.map((key): KeyOperation => ({ op: "del", key }));
    return this.#store.transact(operations, { checks }).then(
      ({ outcome }) => outcome === "committed",
      () => false,
    );
  }
}

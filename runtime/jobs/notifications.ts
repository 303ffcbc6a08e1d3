/** One watch for all workers of a program: it tells them of jobs that come to their queues, and that others take some. */

import { setTimeout as sleep } from "node:timers/promises";
import { asAyesError } from "../api/errors.js";
import type { Store } from "../api/store.js";
import type { Watch, WatchEvent } from "../api/watches.js";
import type { LoopHealth, Outages } from "../diagnostics/outages.js";
import { hiddenKey } from "../encoding/hidden-keys.js";
import { allOf } from "./keys/layout.js";

export type Hearer = {
  readonly queue: string;
  /** There may be new jobs: the first of them, or any if it is not known. */
  come(first?: string): void;
  /** Some jobs wait no more. */
  go(): void;
};

const PAUSE_MS = 1000;

export class News {
  readonly #store: Pick<Store, "watch">;
  readonly #hearers = new Set<Hearer>();
  #watch: Watch | undefined;
  #listening: Promise<void> | undefined;
  readonly #health: LoopHealth;

  constructor(store: Pick<Store, "watch">, outages: Outages) {
    this.#store = store;
    this.#health = outages.loop("workers are not notified of new jobs, and find them only by polling");
  }

  add(hearer: Hearer): void {
    this.#hearers.add(hearer);
    this.#listening ??= this.#listen();
  }

  async remove(hearer: Hearer): Promise<void> {
    this.#hearers.delete(hearer);
    if (this.#hearers.size > 0) return;
    await this.#watch?.return();
  }

  /** Workers look by themselves, too: so it may lose some news, and begin again when the watch ends. */
  async #listen(): Promise<void> {
    while (this.#hearers.size > 0) {
      this.#watch = this.#store.watch({ prefix: hiddenKey(["waiting"]) });
      const backoffMs = await this.#hear(this.#watch).then(
        () => 0,
        // A watch that has fallen behind is no outage: the next watch starts at the present.
        (error: unknown) => (asAyesError(error).code === "watch-too-old" ? 0 : this.#health.failed(error)),
      );
      if (this.#hearers.size > 0) await sleep(Math.max(PAUSE_MS, backoffMs), undefined, { ref: false });
    }
    this.#health.reset();
    this.#listening = undefined;
  }

  async #hear(watch: Watch): Promise<void> {
    await watch.started;
    for (const hearer of this.#hearers) hearer.come();
    for await (const { changes } of watch) {
      this.#health.reset();
      this.#tell(changes);
    }
  }

  #tell(changes: WatchEvent["changes"]): void {
    for (const hearer of this.#hearers) {
      const prefix = allOf("waiting", hearer.queue);
      const own = changes.filter(({ key }) => String(key).startsWith(prefix));
      const [first] = own.flatMap(({ key, value }) => (value === undefined ? [] : String(key))).sort();
      if (first !== undefined) hearer.come(first);
      else if (own.length > 0) hearer.go();
    }
  }
}

/** One watch of the waiting keys, which notifies all workers of a process. */

import { setTimeout as sleep } from "node:timers/promises";
import { asAyesError } from "../../api/errors.js";
import type { Watch, WatchEvent } from "../../api/watches.js";
import type { LoopHealth, Outages } from "../../diagnostics/outages.js";
import { hiddenKey, hiddenParts } from "../../encoding/hidden-keys.js";
import type { KeyAccess, QueueListener } from "../job-store.js";
import { SCHEDULE } from "./layout.js";

const RESTART_MS = 1000;

/** Keeps the state of a queue current before its listeners are called. */
export type QueueObserver = {
  /** A job waits under this key. Without a key, any job may be new. */
  added(queue: string, key?: string): void;
  /** A job waits no more, so it may have been claimed. Returns whether the listeners must be told. */
  removed(queue: string): boolean;
};

type QueueEvent = keyof QueueListener;

export class Notifications {
  readonly #keys: Pick<KeyAccess, "watch">;
  readonly #observer: QueueObserver;
  readonly #health: LoopHealth;
  readonly #listeners = new Map<string, Set<QueueListener>>();
  #watch: Watch | undefined;
  #isRunning = false;

  constructor(keys: Pick<KeyAccess, "watch">, outages: Outages, observer: QueueObserver) {
    this.#keys = keys;
    this.#observer = observer;
    this.#health = outages.loop("workers are not notified of new jobs, and find them only by polling");
  }

  has(queue: string): boolean {
    return this.#listeners.has(queue);
  }

  subscribe(queue: string, listener: QueueListener): () => void {
    const listeners = this.#listeners.get(queue) ?? new Set();
    this.#listeners.set(queue, listeners.add(listener));
    this.#observer.added(queue);
    queueMicrotask(() => listeners.has(listener) && reportAll(listener));
    if (!this.#isRunning) void this.#run();
    return () => {
      if (listeners.delete(listener) && listeners.size === 0) this.#listeners.delete(queue);
      if (this.#listeners.size === 0) void this.close();
    };
  }

  async close(): Promise<void> {
    this.#listeners.clear();
    await this.#watch?.return();
  }

  /** Workers also poll, so the watch may miss changes when it is restarted. */
  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#listeners.size > 0) {
      const backoffMs = await this.#follow().then(
        () => 0,
        // A watch that has fallen behind is no outage: the next watch starts at the present.
        (error: unknown) =>
          Math.max(RESTART_MS, asAyesError(error).code === "watch-too-old" ? 0 : this.#health.failed(error)),
      );
      if (this.#listeners.size > 0) await sleep(backoffMs, undefined, { ref: backoffMs === 0 });
    }
    this.#health.reset();
    this.#isRunning = false;
  }

  async #follow(): Promise<void> {
    const watch = this.#keys.watch({ prefix: hiddenKey(["waiting"]) });
    this.#watch = watch;
    await watch.started;
    for (const [queue, listeners] of this.#listeners) {
      this.#observer.added(queue);
      for (const listener of listeners) reportAll(listener);
    }
    for await (const { changes } of watch) {
      this.#health.reset();
      this.#report(changes);
    }
  }

  #report(changes: WatchEvent["changes"]): void {
    for (const [queue, events] of this.#eventsOf(changes)) {
      for (const listener of this.#listeners.get(queue) ?? []) for (const event of events) listener[event]();
    }
  }

  #eventsOf(changes: WatchEvent["changes"]): Map<string, Set<QueueEvent>> {
    const events = new Map<string, Set<QueueEvent>>();
    for (const { key, value } of changes) {
      const parts = hiddenParts(String(key));
      const queue = String(parts[1]);
      if (!this.#listeners.has(queue)) continue;
      const event = eventOf(parts, value !== undefined);
      if (event === "ready") this.#observer.added(queue, String(key));
      if (event === "leases" && !this.#observer.removed(queue)) continue;
      events.set(queue, (events.get(queue) ?? new Set()).add(event));
    }
    return events;
  }
}

function eventOf(parts: readonly unknown[], isPut: boolean): QueueEvent {
  if (parts[2] === "cancellation") return "cancelled";
  if (parts[2] === "schedule" || parts.at(-1) === SCHEDULE) return "schedules";
  return isPut ? "ready" : "leases";
}

function reportAll(listener: QueueListener): void {
  listener.ready();
  listener.leases();
  listener.cancelled();
  listener.schedules();
}

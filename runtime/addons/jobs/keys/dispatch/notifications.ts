/** One watch of the waiting keys, which reports the events of all queues that have subscribers. */

import { setTimeout as sleep } from "node:timers/promises";
import { asAyesError } from "../../../../api/errors.js";
import type { Watch, WatchEvent } from "../../../../api/watches.js";
import type { LoopHealth, Outages } from "../../../../diagnostics/outages.js";
import { hiddenKey, hiddenParts } from "../../../../encoding/hidden-keys.js";
import type { KeyAccess, QueueListener } from "../../job-store.js";
import { SCHEDULE } from "../layout.js";

const RESTART_MS = 1000;

/** `claimed`: a job waits no more, so some process may have claimed it. */
export type QueueEvent = keyof QueueListener | "claimed";
export type Subscriber = (event: QueueEvent) => void;

/** What a subscriber gets at first, and whenever events may have been missed. */
export const INITIAL_EVENTS: readonly QueueEvent[] = ["ready", "leases", "cancelled", "schedules"];
export const NOT_NOTIFIED = "workers are not notified of new jobs, and find them only by polling";

/** Is called before `ready` is reported, with the key under which a job waits. Without a key, any job may be new. */
type OnAdded = (queue: string, key?: string) => void;

export class Notifications {
  readonly #keys: Pick<KeyAccess, "watch">;
  readonly #onAdded: OnAdded;
  readonly #health: LoopHealth;
  readonly #listeners = new Map<string, Subscriber>();
  #watch: Watch | undefined;
  #isRunning = false;

  constructor(keys: Pick<KeyAccess, "watch">, outages: Outages, onAdded: OnAdded) {
    this.#keys = keys;
    this.#onAdded = onAdded;
    this.#health = outages.loop(NOT_NOTIFIED);
  }

  /** A queue has one listener. */
  add(queue: string, listener: Subscriber): void {
    this.#listeners.set(queue, listener);
    this.#onAdded(queue);
    if (!this.#isRunning) void this.#run();
  }

  remove(queue: string): void {
    this.#listeners.delete(queue);
    if (this.#listeners.size === 0) void this.close();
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
    for (const [queue, listener] of this.#listeners) {
      this.#onAdded(queue);
      for (const event of INITIAL_EVENTS) listener(event);
    }
    for await (const { changes } of watch) {
      this.#health.reset();
      this.#report(changes);
    }
  }

  #report(changes: WatchEvent["changes"]): void {
    for (const [queue, events] of this.#eventsOf(changes)) {
      for (const event of events) this.#listeners.get(queue)?.(event);
    }
  }

  #eventsOf(changes: WatchEvent["changes"]): Map<string, Set<QueueEvent>> {
    const events = new Map<string, Set<QueueEvent>>();
    for (const { key, value } of changes) {
      const parts = hiddenParts(String(key));
      const queue = String(parts[1]);
      if (!this.#listeners.has(queue)) continue;
      const event = eventOf(parts, value !== undefined);
      if (event === "ready") this.#onAdded(queue, String(key));
      events.set(queue, (events.get(queue) ?? new Set()).add(event));
    }
    return events;
  }
}

function eventOf(parts: readonly unknown[], isPut: boolean): QueueEvent {
  if (parts[2] === "cancellation") return "cancelled";
  if (parts[2] === "schedule" || parts.at(-1) === SCHEDULE) return "schedules";
  return isPut ? "ready" : "claimed";
}

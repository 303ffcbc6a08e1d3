/** The listeners of this process. One poll serves all their queues, and notifications make it faster where the database has them. */

import { Rounds } from "../../../../async/background-loop.js";
import type { LoopHealth, Outages } from "../../../../diagnostics/outages.js";
import type { Fragment } from "../../../../participants/sql-branch/fragment.js";
import type { QueueListener } from "../../job-store.js";
import type { KeysToTable } from "../../migrations/keys-to-table.js";
import type { Cleanup } from "../cleanup.js";
import type { JobDatabase } from "../job-database.js";
import type { TableLeases } from "../leases.js";
import type { Reserve } from "../reserve.js";
import { Notifications } from "./notifications.js";
import { Poll, type QueueState } from "./poll.js";

const POLL_MS = 1250;
/** For a local file, and without notifications for `ACTIVE_MS` after the last job. */
const FAST_POLL_MS = 200;
const ACTIVE_MS = 2000;
/** A claim that has stalled becomes visible with expired leases. Its worker gets this long to renew them or to hand the jobs back. */
const RESCUE_DELAY_MS = 1000;

type Parts = {
  database: JobDatabase;
  reserve: Reserve;
  leases: TableLeases;
  cleanup: Cleanup;
  migration: Pick<KeysToTable, "wake">;
  outages: Outages;
};
type Subscribed = { listeners: Set<QueueListener>; schedules?: string };

export class Subscriptions {
  readonly notifications: Notifications;
  readonly #parts: Parts;
  readonly #queues = new Map<string, Subscribed>();
  readonly #poll = new Poll();
  readonly #rounds = new Rounds(() => this.#round());
  readonly #health: LoopHealth;
  #activeUntil = 0;

  constructor(parts: Parts) {
    const { database, outages } = parts;
    const health = outages.loop("other processes cannot be notified of new jobs, so these jobs start a second later");
    this.#parts = parts;
    this.#health = outages.loop("the job queues cannot be polled");
    this.notifications = new Notifications(database, (event, queue) => this.report(event, queue), health);
  }

  get failure(): LoopHealth["failure"] {
    return this.#health.failure;
  }

  has(queue: string): boolean {
    return this.#queues.has(queue);
  }

  add(queue: string, given: QueueListener): () => void {
    // The same listener may subscribe twice.
    const listener = { ...given };
    const subscribed = this.#queues.getOrInsert(queue, { listeners: new Set() });
    subscribed.listeners.add(listener);
    this.#parts.reserve.isSubscribed = true;
    if (subscribed.listeners.size === 1) this.#rounds.wake(0);
    queueMicrotask(() => {
      for (const event of ["ready", "leases", "cancelled", "schedules"] as const)
        if (subscribed.listeners.has(listener)) listener[event]();
    });
    return () => {
      if (!subscribed.listeners.delete(listener) || subscribed.listeners.size > 0) return;
      this.#queues.delete(queue);
      if (this.#queues.size === 0) this.#stop();
    };
  }

  /** Reports an event to the listeners of a queue in this process, or without a queue to all. */
  report(event: keyof QueueListener, queue?: string): void {
    for (const subscribed of queue === undefined ? this.#queues.values() : [this.#queues.get(queue)]) {
      for (const listener of subscribed?.listeners ?? []) listener[event]();
    }
  }

  /** Is called when jobs were claimed, because more are likely to follow. */
  noteActivity(): void {
    const now = performance.now();
    if (now > this.#activeUntil && !this.notifications.isListening) this.#rounds.wake(FAST_POLL_MS);
    this.#activeUntil = now + ACTIVE_MS;
  }

  async close(): Promise<void> {
    this.#queues.clear();
    this.#stop();
    await Promise.all([this.#rounds.close(), this.notifications.close()]);
  }

  #stop(): void {
    this.notifications.stopListening();
    this.#parts.reserve.isSubscribed = false;
    this.#health.reset();
  }

  async #round(): Promise<number | undefined> {
    const { database, reserve, leases, cleanup } = this.#parts;
    const startedAt = performance.now();
    try {
      if (this.#queues.size === 0) return undefined;
      const { sql, adapter } = await database.open();
      if (this.#queues.size === 0) return undefined;
      const read = (query: Fragment) => leases.watch(database.read(() => query, reserve.ask));
      const states = await this.#poll.run(sql, [...this.#queues.keys()], read);
      if (this.#queues.size === 0) return undefined;
      this.#health.reset();
      this.notifications.listen();
      const isFast = adapter.jobs.isLocal || (startedAt < this.#activeUntil && !this.notifications.isListening);
      const nextMs = isFast ? FAST_POLL_MS : POLL_MS;
      for (const state of states) this.#take(state, nextMs);
      cleanup.sweepIfDue();
      return nextMs;
    } catch (error) {
      return this.#queues.size === 0 ? undefined : this.#health.failed(error, startedAt);
    }
  }

  #take(
    { queue, hasReady, pendingMs, hasExpired, needsCleanup, hasKeyJobs, schedules }: QueueState,
    nextMs: number,
  ): void {
    const subscribed = this.#queues.get(queue);
    if (!subscribed) return;
    // The claim tells the worker when a job becomes due before the next poll.
    if (hasReady || pendingMs <= 2 * nextMs) this.report("ready", queue);
    if (hasExpired) {
      this.#parts.leases.lost.noteExpiry(queue);
      setTimeout(() => this.report("leases", queue), RESCUE_DELAY_MS).unref();
    }
    if (needsCleanup) this.#parts.cleanup.request(queue);
    if (hasKeyJobs) this.#parts.migration.wake();
    // A schedule may have changed between the start of the subscription and its first poll.
    if (schedules !== subscribed.schedules) this.report("schedules", queue);
    subscribed.schedules = schedules;
  }
}

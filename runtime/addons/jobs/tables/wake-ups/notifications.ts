/** Tells other processes about new and cancelled jobs, where the database passes that on. A notification that is lost costs a poll. */

import { randomBytes } from "node:crypto";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import { Rounds } from "../../../../async/background-loop.js";
import type { LoopHealth } from "../../../../diagnostics/outages.js";
import { isPoolClosed } from "../../../../participants/branch-errors.js";
import type { Listening } from "../../../databases/adapter.js";
import type { ApplicationTransaction, EndListener } from "../../../databases/connections.js";
import { isUploadQueue } from "../../validation.js";
import type { JobDatabase } from "../job-database.js";

/** The first event is sent at once. Later ones wait this long, and share a notification. */
const COALESCE_MS = 5;
/**
 * That wait grows with the sends that the last notification has covered. Above 250 sends a second, the
 * notifications would otherwise take a noticeable share of the throughput.
 */
const UNDER_LOAD = { msPerSend: 4, maxMs: 25 };
/** With names of 64 characters, so many events fit into one payload. */
const MAX_EVENTS = 90;
/** How long to do without notifications where the library or a pooler does not pass them on. */
const RETRY_LISTEN_MS = 60_000;
/** When a job whose commit we cannot see is first announced, how often at most, and for how long. */
const UNSEEN = { firstMs: 3, everyMs: 40, untilMs: 600 };

export type QueueEvent = "ready" | "cancelled";
/** Without a queue, notifications may have been lost. */
type Hear = (event: QueueEvent, queue?: string) => void;

export class Notifications {
  readonly #database: JobDatabase;
  readonly #hear: Hear;
  readonly #health: LoopHealth;
  /** Lets this process recognize its own notifications. */
  readonly #sender = randomBytes(6).toString("hex");
  readonly #outgoing = new Set<string>();
  #sending: Promise<void> | undefined;
  #quietUntil = Number.NEGATIVE_INFINITY;
  /** The sends since the last notification. */
  #sends = 0;
  /** One for each queue, so that the sends of a transaction share it. */
  readonly #endListeners = new Map<string, EndListener>();
  /** The queues that have got a job whose commit we cannot see, with the time of the latest one. */
  readonly #unseen = new Map<string, number>();
  readonly #announcing = new Rounds(async () => this.#announceUnseen());
  #nextUnseenAt = Number.POSITIVE_INFINITY;
  #announcedAt = Number.NEGATIVE_INFINITY;
  /** Present from the start of an attempt to listen. */
  #listener: { listening?: Listening | undefined; retryAt: number } | undefined;

  constructor(database: JobDatabase, hear: Hear, health: LoopHealth) {
    this.#database = database;
    this.#hear = hear;
    this.#health = health;
  }

  get isListening(): boolean {
    return this.#listener?.listening?.isOver === false;
  }

  /** Reports an event in all processes. It follows the commit, because PostgreSQL runs commits that notify one at a time. */
  announce(event: QueueEvent, queue: string): void {
    this.#hear(event, queue);
    // Nothing listens for the queues of uploads.
    if (!this.#database.home?.adapter.connections.notify || isUploadQueue(queue)) return;
    this.#outgoing.add(`${event}:${queue}`);
    this.#sending ??= this.#send();
  }

  /** Is called before committed sends are announced. */
  noteSends(count: number): void {
    this.#sends += count;
  }

  /** Announces the jobs that were sent in a transaction of the application, when that transaction has committed. */
  announceAfter(transaction: ApplicationTransaction, queue: string): void {
    const listener: EndListener =
      this.#endListeners.get(queue) ??
      ((end) => {
        if (end === "unknown") this.#announceRepeatedly(queue);
        if (end !== "committed") return;
        this.noteSends(1);
        this.announce("ready", queue);
      });
    this.#endListeners.set(queue, listener);
    if (!transaction.onEnd?.(listener)) this.#announceRepeatedly(queue);
  }

  /** The delays grow, and the poll finds a job that commits even later. */
  #announceRepeatedly(queue: string): void {
    const now = performance.now();
    this.#unseen.set(queue, now);
    const at = Math.max(now + UNSEEN.firstMs, this.#announcedAt + UNSEEN.everyMs);
    if (at >= this.#nextUnseenAt) return;
    this.#nextUnseenAt = at;
    this.#announcing.wake(at - now);
  }

  /** Starts to listen, unless it does or has tried lately. */
  listen(): void {
    const connections = this.#database.home?.adapter.connections;
    if (!connections?.listen || this.isListening || performance.now() < (this.#listener?.retryAt ?? 0)) return;
    const listener: { listening?: Listening | undefined; retryAt: number } = { retryAt: Number.POSITIVE_INFINITY };
    this.#listener = listener;
    const take = (listening: Listening | undefined): void => {
      if (this.#listener !== listener) return listening?.close();
      Object.assign(listener, { listening, retryAt: listening ? 0 : performance.now() + RETRY_LISTEN_MS });
      // A job may have been sent since the last claim.
      if (listening) this.#hear("ready");
    };
    // The poll reports a database that is unavailable, and tries again.
    connections.listen(this.#receive).then(take, () => Object.assign(listener, { retryAt: 0 }));
  }

  stopListening(): void {
    this.#listener?.listening?.close();
    this.#listener = undefined;
  }

  async close(): Promise<void> {
    this.stopListening();
    void this.#announcing.close();
    for (const queue of this.#unseen.keys()) this.announce("ready", queue);
    this.#unseen.clear();
    await this.#sending;
    this.#health.reset();
  }

  readonly #receive = (payload?: string): void => {
    const [sender, ...events] = payload?.split(" ") ?? [];
    if (sender === this.#sender) return;
    for (const [event, queue] of events.map((text) => text.split(":"))) {
      if ((event === "ready" || event === "cancelled") && queue) this.#hear(event, queue);
    }
  };

  async #send(): Promise<void> {
    // The other events of the same commit go along. The application releases its connection first, so the pool need not open another.
    await setImmediate();
    while (this.#outgoing.size > 0) {
      const restMs = this.#quietUntil - performance.now();
      if (restMs > 0) await sleep(restMs);
      const events = [...this.#outgoing].slice(0, MAX_EVENTS);
      for (const event of events) this.#outgoing.delete(event);
      const [sentAt, { msPerSend, maxMs }] = [performance.now(), UNDER_LOAD];
      this.#quietUntil = sentAt + Math.max(COALESCE_MS, Math.min(maxMs, msPerSend * this.#sends));
      this.#sends = 0;
      try {
        await this.#database.home?.adapter.connections.notify?.([this.#sender, ...events].join(" "));
        this.#health.reset();
      } catch (error) {
        this.#outgoing.clear();
        this.#noteFailure(error, sentAt);
      }
    }
    this.#sending = undefined;
  }

  /** An application may close its pool right after its last commit. */
  #noteFailure(error: unknown, startedAt: number): void {
    const member = this.#database.home?.member;
    if (member && !isPoolClosed(error)) this.#health.failed(this.#database.explain(member, error), startedAt);
  }

  #announceUnseen(): number | undefined {
    const now = performance.now();
    let youngestMs = Number.POSITIVE_INFINITY;
    for (const [queue, sentAt] of this.#unseen) {
      this.announce("ready", queue);
      if (now - sentAt >= UNSEEN.untilMs) this.#unseen.delete(queue);
      else youngestMs = Math.min(youngestMs, now - sentAt);
    }
    const nextMs = Math.max(UNSEEN.everyMs, 2 * youngestMs);
    this.#announcedAt = now;
    this.#nextUnseenAt = now + nextMs;
    return this.#unseen.size > 0 ? nextMs : undefined;
  }
}

/** Implements `watch`: asks for page after page of changes, also over lost connections and crashes. */

import { setTimeout as sleep } from "node:timers/promises";
import { AyesError, isTransient } from "../api/errors.js";
import type { ChangesPage, ChangesQuery, Watch, WatchEvent, WatchOptions } from "../api/watches.js";
import type { Backoff } from "../async/backoff.js";
import { backoffMs } from "../async/backoff.js";
import type { WatchQuery } from "../validation/watches.js";

type Poll = (query: ChangesQuery) => Promise<ChangesPage>;

const POLL_BACKOFF: Backoff = { firstMs: 20, maxMs: 1000 };
/** The deadline of a call after an interruption: a short one, since any answer shows that the cluster is back. */
const PROBE_MS = 1000;
const DONE: IteratorResult<WatchEvent> = { done: true, value: undefined };

export class Watcher implements Watch {
  readonly started: Promise<string>;
  readonly #options: WatchQuery;
  readonly #poll: Poll;
  readonly #onInterruption: WatchOptions["onInterruption"];
  #interrupted = false;
  #events: readonly WatchEvent[] = [];
  /** How many of `#events` were taken. */
  #taken = 0;
  /** The position after which the next page begins. */
  #since: string | undefined;
  /** The number of callers that wait for an event, and the last of them. */
  #waiting = 0;
  #last: Promise<unknown> = Promise.resolve();
  #stopped = false;
  /** Ends the wait of the watch. */
  #interrupt: (() => void) | undefined;

  constructor(options: WatchQuery, poll: Poll, onInterruption?: WatchOptions["onInterruption"]) {
    this.#options = options;
    this.#poll = poll;
    this.#onInterruption = onInterruption;
    this.started = this.#start();
    // A program that only iterates gets the error there.
    this.started.catch(() => {});
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** The fast path: most events are at hand. */
  next(): Promise<IteratorResult<WatchEvent>> {
    const event = this.#waiting === 0 ? this.#take() : undefined;
    return event ? Promise.resolve({ done: false, value: event }) : this.#queue();
  }

  /** Ends the watch, also for callers that wait. */
  async return(): Promise<IteratorResult<WatchEvent>> {
    this.#stopped = true;
    this.#interrupt?.();
    return DONE;
  }

  async #start(): Promise<string> {
    const { since, ...options } = this.#options;
    if (since !== undefined) return since;
    const page = await this.#patiently(options);
    if (page) return page.position;
    throw new AyesError("closed", "the watch was closed before it started");
  }

  #take(): WatchEvent | undefined {
    const event = this.#stopped ? undefined : this.#events[this.#taken];
    if (event) this.#taken += 1;
    return event;
  }

  /** Answers calls in their order. */
  async #queue(): Promise<IteratorResult<WatchEvent>> {
    const before = this.#last;
    const turn = before.then(() => this.#fetch());
    this.#last = turn.catch(() => {});
    this.#waiting += 1;
    try {
      const value = await turn;
      return value ? { done: false, value } : DONE;
    } catch (error) {
      this.#stopped = true;
      throw error;
    } finally {
      this.#waiting -= 1;
    }
  }

  /** The next event; undefined when the watch is over. Every round waits for a page, and a page for its deadline. */
  async #fetch(): Promise<WatchEvent | undefined> {
    while (!this.#stopped) {
      const event = this.#take();
      if (event) return event;
      this.#since ??= await this.#begin();
      const query = { ...this.#options, since: this.#since };
      const page = this.#since === undefined ? undefined : await this.#patiently(query);
      if (!page) this.#stopped = true;
      else {
        this.#events = page.events;
        this.#taken = 0;
        this.#since = page.position;
      }
    }
    return undefined;
  }

  #begin(): Promise<string | undefined> {
    return this.started.catch((error: AyesError) => {
      if (error.code === "closed") return undefined;
      throw error;
    });
  }

  /** Undefined when the watch is over. */
  async #patiently(query: ChangesQuery): Promise<ChangesPage | undefined> {
    for (let failures = 1; !this.#stopped; failures += 1) {
      try {
        const asked = this.#interrupted ? { ...query, deadlineMs: PROBE_MS } : query;
        const page = await this.#unlessStopped(this.#poll(asked));
        this.#tell(undefined);
        return page;
      } catch (error) {
        if (error instanceof AyesError && error.code === "closed") return undefined;
        if (!isPassing(error)) throw error;
        this.#tell(error);
        await this.#unlessStopped(sleep(backoffMs(POLL_BACKOFF, failures)));
      }
    }
    return undefined;
  }

  /** Calls `onInterruption` when an interruption begins, with its reason, and when it ends. */
  #tell(why: AyesError | undefined): void {
    const isInterrupted = why !== undefined;
    if (isInterrupted === this.#interrupted || this.#stopped) return;
    this.#interrupted = isInterrupted;
    this.#onInterruption?.(why);
  }

  #unlessStopped<T>(work: Promise<T>): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      this.#interrupt = () => resolve(undefined);
      work.then(resolve, reject);
    });
  }
}

/**
 * Whether the watch goes on after this error. A connection that cannot be made again has its reason in `cause`: another
 * cluster or version at its address ends the watch.
 */
function isPassing(error: unknown): error is AyesError {
  if (!(error instanceof AyesError) || !isTransient(error.why, "minutes")) return false;
  return error.cause === undefined || isPassing(error.cause);
}

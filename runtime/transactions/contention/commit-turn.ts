/**
 * Lets the retry of a serializable transaction commit while no other function of this process does. PostgreSQL locks a whole index page
 * for a read, so the reads of a commit conflict with the writes of unrelated commits. They can fail the transaction only if such a commit
 * comes between them and its own.
 */

import { reasonOf, type Why } from "../../api/errors.js";
import { within } from "../../async/deadline.js";
import { KeyedQueue } from "../../async/keyed-queue.js";
import { TURN_MS } from "../../cluster/key-queues/turn-service.js";
import type { Engine } from "../../engines/engine.js";

const COMMITS = ["commits"];

/** An engine gets its queue with its first serialization failure, so other applications pay nothing for it. */
const queues = new WeakMap<Engine, KeyedQueue>();

export class CommitTurn {
  readonly #engine: Engine;
  /** Whether the function has had a serialization failure. The commits of all other functions share their turns. */
  #isAlone = false;
  #readsAhead = false;
  #leave: (() => void) | undefined;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /**
   * Whether the next attempt fetches its keys before the function runs. It does so only directly after a serialization failure, because a
   * function that first waits for a lock would otherwise read outdated values in every attempt.
   */
  get readsAhead(): boolean {
    return this.#readsAhead;
  }

  /** Takes the reason for a retry. */
  note(why: Why): void {
    this.#readsAhead = reasonOf(why) === "not-serializable";
    if (!this.#readsAhead) return;
    this.#isAlone = true;
    if (!queues.has(this.#engine)) queues.set(this.#engine, new KeyedQueue());
  }

  /** The function may have locked rows for which the holder of the turn waits, so both the wait and the turn are limited. */
  take(patienceMs: number): Promise<unknown> | undefined {
    const place = queues.get(this.#engine)?.enter(this.#isAlone ? COMMITS : [], this.#isAlone ? [] : COMMITS);
    if (!place) return undefined;
    const timer = setTimeout(place.leave, TURN_MS).unref();
    this.#leave = () => {
      clearTimeout(timer);
      place.leave();
    };
    return place.turn && within(Math.min(patienceMs, TURN_MS), place.turn);
  }

  end(): void {
    this.#leave?.();
  }
}

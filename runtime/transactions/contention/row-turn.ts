/**
 * Lets the retries of a function that has lost a conflict on rows run one after the other. A database does not name the row, so the calls of
 * one function share a queue. A first run waits for nobody.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { within } from "../../async/deadline.js";
import { KeyedQueue } from "../../async/keyed-queue.js";
import { TURN_MS } from "../../cluster/key-queues/turn-service.js";

/** `name` is that of the function. */
export type RowQueue = { readonly store: object; readonly name: string };

const queues = new WeakMap<object, KeyedQueue>();

export class RowTurn {
  readonly #queue: RowQueue;
  #leave: (() => void) | undefined;

  constructor(queue: RowQueue) {
    this.#queue = queue;
  }

  /** The function keeps a turn that it has, and only pauses. After half of its patience it runs without one, because its rivals may want other rows. */
  async take(pauseMs: number, patienceMs: number): Promise<void> {
    if (this.#leave) return sleep(pauseMs);
    const { store, name } = this.#queue;
    const place = queues.getOrInsertComputed(store, () => new KeyedQueue()).enter([name], []);
    let timer: NodeJS.Timeout | undefined;
    const leave = (): void => {
      clearTimeout(timer);
      place.leave();
      this.#leave = undefined;
    };
    this.#leave = leave;
    if (place.turn) await within(patienceMs / 2, place.turn);
    if (this.#leave === leave) timer = setTimeout(leave, TURN_MS).unref();
  }

  end(): void {
    this.#leave?.();
  }
}

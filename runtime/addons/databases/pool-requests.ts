/**
 * Counts the requests that a pool has not answered. A pool cannot withdraw a request whose caller has timed out, so its queue would grow
 * throughout an outage. Beyond the limit, callers wait here, where a timeout leaves nothing behind.
 */

import { within } from "../../async/deadline.js";
import { deferred } from "../../async/deferred.js";

const MAX_PENDING = 256;

export class PoolRequests {
  /** The numbers of the requests that may be in the pool's queue, oldest first. */
  readonly #pending = new Set<number>();
  readonly #waiting = new Set<() => void>();
  #last = 0;
  /** The callers that have been given room, and have not sent their requests yet. */
  #admitted = 0;

  get #isFull(): boolean {
    return this.#pending.size + this.#admitted >= MAX_PENDING;
  }

  /**
   * Counts the request until it settles, and returns it. A pool serves its queue in order, so an answer also shows that the earlier
   * requests have left the queue. They may hang on a dead connection, and must not keep others from the working connections.
   */
  track<Answer>(request: Promise<Answer>): Promise<Answer> {
    const number = ++this.#last;
    this.#pending.add(number);
    const settle = (first: number): void => {
      for (const other of this.#pending) {
        if (other > number) break;
        if (other >= first) this.#pending.delete(other);
      }
      this.#admit();
    };
    request.then(
      () => settle(0),
      () => settle(number),
    );
    return request;
  }

  /** Calls `send` at once if there is room, and otherwise in the order of the callers. `send` must `track` its request. */
  whenRoom<Answer>(withinMs: number, send: () => Promise<Answer>, timedOut: () => Error): Promise<Answer> {
    return this.#isFull ? this.#later(withinMs, send, timedOut) : send();
  }

  async #later<Answer>(withinMs: number, send: () => Promise<Answer>, timedOut: () => Error): Promise<Answer> {
    const room = deferred();
    this.#waiting.add(room.resolve);
    await within(withinMs, room.promise);
    if (this.#waiting.delete(room.resolve)) throw timedOut();
    this.#admitted -= 1;
    try {
      return send();
    } finally {
      this.#admit();
    }
  }

  #admit(): void {
    for (const resolve of this.#waiting) {
      if (this.#isFull) return;
      this.#waiting.delete(resolve);
      this.#admitted += 1;
      resolve();
    }
  }
}

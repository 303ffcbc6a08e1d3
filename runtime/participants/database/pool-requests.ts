/**
 * Counts the requests that a pool has not answered. A pool cannot withdraw a request whose caller has timed out, so its queue would grow
 * throughout an outage. Beyond the limit, callers wait here, where a timeout leaves nothing behind.
 */

import { TIMED_OUT, within } from "../../async/deadline.js";
import { deferred } from "../../async/deferred.js";

const MAX_PENDING = 256;

export class PoolRequests {
  #pending = 0;
  #room = deferred();

  get isFull(): boolean {
    return this.#pending >= MAX_PENDING;
  }

  /** Counts the request until it settles, and returns it. */
  track<Answer>(request: Promise<Answer>): Promise<Answer> {
    this.#pending += 1;
    if (this.#pending === MAX_PENDING) this.#room = deferred();
    request.then(this.#settle, this.#settle);
    return request;
  }

  /** Resolves with false after `withinMs`. All callers that wait continue together, in their order. */
  async awaitRoom(withinMs: number): Promise<boolean> {
    return (await within(withinMs, this.#room.promise)) !== TIMED_OUT;
  }

  readonly #settle = (): void => {
    this.#pending -= 1;
    if (this.#pending === MAX_PENDING - 1) this.#room.resolve();
  };
}

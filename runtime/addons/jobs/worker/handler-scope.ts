/** Tells whether code runs on behalf of a job handler, so that a `close()` in a handler does not wait for that handler. */

import { AsyncLocalStorage } from "node:async_hooks";
import { deferred } from "../../../async/deferred.js";

const storage = new AsyncLocalStorage<HandlerScope>();

export class HandlerScope {
  #isActive = false;
  readonly #closing = deferred();
  /** Resolves when the handler calls `close()` on a worker or on the store. */
  readonly closing: Promise<void> = this.#closing.promise;

  /** Call this at the start of a `close()`. Returns whether a handler that is still running has called it. */
  static noteClose(): boolean {
    const scope = storage.getStore();
    if (scope === undefined || !scope.#isActive) return false;
    scope.#closing.resolve();
    return true;
  }

  enter<T>(handler: () => T): T {
    this.#isActive = true;
    return storage.run(this, handler);
  }

  leave(): void {
    this.#isActive = false;
  }
}

/** Counts the unfinished writes of an application, so that `close` can refuse new calls while it finishes the earlier ones. */

import { within } from "../async/deadline.js";
import { type Deferred, deferred } from "../async/deferred.js";
import { isInside } from "../async/nesting.js";
import { isAfterCommit } from "./after-commit.js";

export class OpenCalls {
  #count = 0;
  /** Holds from the time at which `close` begins to wait until the engine closes, which then refuses all calls itself. */
  isClosing = false;
  /** The calls for which `close` does not wait: that of an `afterCommit` callback which has called `close`. */
  #spared = 0;
  #finished: Deferred<void> | undefined;

  /** A call from a transaction function or from its `afterCommit` belongs to an earlier call. */
  get refusesCall(): boolean {
    return this.isClosing && !isInside() && !isAfterCommit();
  }

  /** Counts a call until it has ended, and passes its result through `report`. */
  track<T>(running: Promise<T>, report: (result: T) => unknown = (result) => result): Promise<unknown> {
    this.#count += 1;
    return running.then((result) => {
      this.#end();
      return report(result);
    }, this.#fail);
  }

  readonly #fail = (error: unknown): never => {
    this.#end();
    throw error;
  };

  #end(): void {
    this.#count -= 1;
    if (this.#count <= this.#spared) this.#finished?.resolve();
  }

  /** Resolves when all counted calls have ended, or after this time. Returns undefined if there are none. */
  close(withinMs: number): Promise<unknown> | undefined {
    this.isClosing = true;
    if (isAfterCommit()) this.#spared = 1;
    if (this.#count <= this.#spared) return undefined;
    this.#finished ??= deferred();
    return within(withinMs, this.#finished.promise);
  }
}

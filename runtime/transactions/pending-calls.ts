/**
 * Keeps a forgotten `await` from committing half a transaction. As in IndexedDB, an attempt commits only when none of its calls is
 * pending, and the callbacks of the last ones have run. Code that waits for anything else, such as a timer, cannot be seen.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { AyesError } from "../api/errors.js";
import { onUnhandledRejection } from "../async/nesting.js";
import { type NoticingPromise, noticing } from "../async/noticing-promise.js";
import type { Branches } from "../participants/branches.js";

export class PendingCalls {
  /** A call that ends with a write has a name. */
  readonly #pending = new Map<Promise<unknown>, string | undefined>();
  readonly #failedWrites: NoticingPromise<unknown>[] = [];
  #hasSettled = false;

  /** Tracks a call, and marks its promise as handled. */
  readonly track = <T>(call: Promise<T>, name?: string): Promise<T> => {
    const end = (): void => void this.#pending.delete(call);
    this.#pending.set(call, name);
    call.then(end, end);
    return call;
  };

  /** Tracks a call that ends with a write. Its failure fails the attempt, unless the function has listened for it. */
  write<T>(name: string, call: Promise<T>): Promise<T> {
    return noticing(this.track(call, name), this.#failedWrites);
  }

  /** A write that is pending when the function returns is refused, because it would overwrite the function's later writes. */
  requireWritten(): void {
    for (const name of this.#pending.values()) if (name !== undefined) throw returnedBefore(name);
  }

  /** Waits only once, and not while a write is pending, which `requireWritten` may still have to refuse. */
  settle(branches: Branches | undefined): Promise<void> | undefined {
    if (this.#hasSettled || [...this.#pending.values()].some(Boolean)) return undefined;
    this.#hasSettled = true;
    return this.#wait(branches);
  }

  /** Waits for the calls and statements, and for those that their callbacks begin. Rejects with an error that nobody has handled. */
  async #wait(branches: Branches | undefined): Promise<void> {
    const pending = (): Promise<unknown>[] => [...this.#pending.keys(), ...(branches?.pending ?? [])];
    const unhandled: unknown[] = [];
    let calls = pending();
    do {
      if (calls.length > 0) {
        onUnhandledRejection((error) => unhandled.push(error));
        await Promise.allSettled(calls);
      }
      // Callbacks can pass through any number of promises, and Node reports their rejections after all of those.
      await nextTurn();
      calls = pending();
    } while (calls.length > 0 && unhandled.length === 0);
    if (unhandled.length > 0) throw unhandled[0];
    for (const write of [...this.#failedWrites, ...(branches?.failedStatements ?? [])]) if (!write.isHeard) await write;
  }
}

export function returnedBefore(call: string): AyesError {
  const detail = `the transaction function returned before ${call}() had finished. Nothing was written. Await the call`;
  return new AyesError("invalid", detail);
}

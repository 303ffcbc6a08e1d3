/**
 * Keeps a forgotten `await` from committing half a transaction. As in IndexedDB, an attempt commits only when none of its calls is
 * pending, and the callbacks of the last ones have run. Code that waits for anything else, such as a timer, cannot be seen.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { AyesError } from "../api/errors.js";
import { currentScope, Scope } from "../async/nesting.js";
import { type NoticingPromise, noticing } from "../async/noticing-promise.js";
import type { Branches } from "../participants/branches.js";

type OnWrite = (isPending: () => boolean) => void;

export class PendingCalls {
  /** A call that ends with a write has a name. */
  readonly #pending = new Map<Promise<unknown>, string | undefined>();
  readonly #failedWrites: NoticingPromise<unknown>[] = [];
  #hasSettled = false;
  /** How often the function has used `t`. */
  uses = 0;
  readonly #onWrite: OnWrite | undefined;

  constructor(onWrite?: OnWrite) {
    this.#onWrite = onWrite;
  }

  get isBusy(): boolean {
    return this.#pending.size > 0;
  }

  /** Tracks a call, and marks its promise as handled. */
  readonly track = <T>(call: Promise<T>, name?: string): Promise<T> => {
    const end = (): void => void this.#pending.delete(call);
    this.#pending.set(call, name);
    call.then(end, end);
    return call;
  };

  /** Tracks a call that ends with a write. Its failure fails the attempt, unless the function has listened for it. */
  write<T>(name: string, call: Promise<T>): Promise<T> {
    this.#onWrite?.(() => this.#pending.has(call));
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
    const scope = currentScope() ?? new Scope();
    const pending = (): Promise<unknown>[] => [...this.#pending.keys(), ...(branches?.pending ?? [])];
    const uses = (): number => this.uses + (branches?.uses ?? 0);
    // A function that has awaited everything gives up no turn of the event loop, in which other requests would meet its locks.
    if (pending().length === 0) {
      const usesAtReturn = uses();
      scope.hasReturned = true;
      // A library passes a statement through promises before it sends it.
      await afterMicrotasks();
      scope.hasReturned = uses() === usesAtReturn && pending().length === 0;
    }
    if (!scope.hasReturned) {
      scope.watchRejections();
      do {
        await Promise.allSettled(pending());
        // Callbacks can pass through any number of promises, and Node reports their rejections after all of those.
        await nextTurn();
        if (scope.rejections.length > 0) throw scope.rejections[0];
      } while (pending().length > 0);
    }
    for (const write of [...this.#failedWrites, ...(branches?.failedStatements ?? [])]) if (!write.isHeard) await write;
  }
}

/** A tick that a microtask has queued runs when no microtask is left. The immediate is for fake timers, which can hold ticks back. */
function afterMicrotasks(): Promise<void> {
  return new Promise((resolve) => {
    const immediate = setImmediate(resolve);
    process.nextTick(() => {
      clearImmediate(immediate);
      resolve();
    });
  });
}

export function returnedBefore(call: string): AyesError {
  const detail = `the transaction function returned before ${call}() had finished. Nothing was written. Await the call`;
  return new AyesError("invalid", detail);
}

export function isOver(): AyesError {
  return new AyesError(
    "invalid",
    "the transaction has already ended, because its function returned or its deadline passed. Use `t` only inside the transaction function, and await every call",
  );
}

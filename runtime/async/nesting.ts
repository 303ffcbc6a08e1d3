/** Knows which run of a transaction function the current code belongs to, and refuses a transaction function within another one. */

import { AsyncLocalStorage } from "node:async_hooks";
import { AyesError } from "../api/errors.js";
import { observeDomain, observeRejections } from "./rejections.js";

const inside = new AsyncLocalStorage<Scope | undefined>();
/** The public call that a transaction function is making, such as `app.get`. */
const calls = new AsyncLocalStorage<string>();
const running = new Set<Scope>();
/** The scopes that watch their unhandled rejections. They share one observation of the process. */
const watching = new Set<Scope>();
let stopObserving: (() => void) | undefined;

/** The code of one run of a function. Timers and queues that it starts stay in its scope, and are free once that has ended. */
export class Scope {
  /** Is called when this run has decided the outcome of its transaction. It is never called for a run that is discarded. */
  onFinal: (() => void) | undefined;
  /** The id of the transaction if it can have several participants, and whether a job was inserted through the handle of one of them. */
  txn: string | undefined;
  hasInsertedJobs = false;
  /** Is set when the function has returned with nothing pending. Code that it has deferred is then no longer nested in it. */
  hasReturned = false;
  /** The unhandled rejections of its code since `watchRejections`. */
  readonly rejections: unknown[] = [];
  #leaveDomain: (() => void) | undefined;

  run<T>(work: () => T): T {
    running.add(this);
    return inside.run(this, work);
  }

  watchRejections(): void {
    if (!running.has(this) || watching.has(this)) return;
    watching.add(this);
    stopObserving ??= observeRejections(noteRejection);
    this.#leaveDomain = observeDomain(noteRejection);
  }

  end(): void {
    running.delete(this);
    this.#leaveDomain?.();
    if (watching.delete(this) && watching.size === 0) {
      stopObserving?.();
      stopObserving = undefined;
    }
  }
}

export function currentScope(): Scope | undefined {
  const scope = inside.getStore();
  return scope && running.has(scope) ? scope : undefined;
}

/** If the observation ends, every watching scope gets the error, because its own rejections would go unnoticed. */
function noteRejection(error: unknown, isLast = false): void {
  const current = currentScope();
  for (const scope of watching) if (isLast || scope === current) scope.rejections.push(error);
  if (isLast) stopObserving = undefined;
}

export function isInside(): boolean {
  return currentScope()?.hasReturned === false;
}

/** Runs work that has its own transactions, although a transaction function may have started it. */
export function outsideScope<T>(work: () => T): T {
  return currentScope() ? inside.run(undefined, () => calls.exit(work)) : work();
}

/** Runs a public call. Inside a transaction function, its errors can then name it. */
export function asCall<T>(name: string, work: () => T): T {
  return isInside() ? calls.run(name, work) : work();
}

export function currentCall(): string | undefined {
  return calls.getStore();
}

/** The advice for a call that a transaction function may not make. */
export const WAY_OUT =
  "use the function's argument `t`, or make the call in t.afterCommit(). If the call is no part of the transaction, wrap it in app.outside(() => ...)";

export function requireOutside(): void {
  if (!isInside()) return;
  const detail = `transactions cannot be nested, and ${currentCall() ?? "transaction"}() was called inside a transaction function. It has written nothing`;
  throw new AyesError("invalid", detail, { next: WAY_OUT });
}

/** Knows which run of a transaction function the current code belongs to, and refuses a transaction function within another one. */

import { AsyncLocalStorage } from "node:async_hooks";
import { AyesError } from "../api/errors.js";

const inside = new AsyncLocalStorage<Scope>();
const running = new Set<Scope>();
const rejectionListeners = new Map<Scope | undefined, (error: unknown) => void>();

/** The code of one run of a function. Timers and queues that it starts stay in its scope, and are free once that has ended. */
export class Scope {
  /** Is called when this run has decided the outcome of its transaction. It is never called for a run that is discarded. */
  onFinal: (() => void) | undefined;
  /** The id of the transaction if it can have several participants, and whether a job was inserted through the handle of one of them. */
  txn: string | undefined;
  hasInsertedJobs = false;

  run<T>(work: () => T): T {
    running.add(this);
    return inside.run(this, work);
  }

  end(): void {
    running.delete(this);
    if (rejectionListeners.delete(this) && rejectionListeners.size === 0)
      process.off("unhandledRejection", reportRejection).off("uncaughtExceptionMonitor", reportRejection);
    // Turn off the hooks of Node 20 and 22, which make each promise of the whole program two to three times as slow.
    if (running.size === 0) inside.disable();
  }
}

export function currentScope(): Scope | undefined {
  const scope = inside.getStore();
  return scope && running.has(scope) ? scope : undefined;
}

/** Reports the unhandled rejections of the current scope until it ends. The process treats them as it would without Ayes. */
export function onUnhandledRejection(listener: (error: unknown) => void): void {
  const scope = currentScope();
  if (!scope) return;
  if (rejectionListeners.size === 0) {
    // A first listener for rejections would keep Node from raising them as exceptions.
    if (process.listenerCount("unhandledRejection") > 0) process.on("unhandledRejection", reportRejection);
    else process.on("uncaughtExceptionMonitor", reportRejection);
  }
  rejectionListeners.set(scope, listener);
}

/** Node emits both events in the context of the rejected promise. */
function reportRejection(error: unknown): void {
  rejectionListeners.get(currentScope())?.(error);
}

export function isInside(): boolean {
  return currentScope() !== undefined;
}

export function requireOutside(): void {
  if (!isInside()) return;
  throw new AyesError(
    "invalid",
    "transactions cannot be nested. Inside a transaction function, use the methods of its argument `t`",
  );
}

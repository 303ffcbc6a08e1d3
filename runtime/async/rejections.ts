/**
 * Observes unhandled rejections without changing what the process does with them. A listener would change it: Node raises a rejection
 * only if the event has no listener, and Vitest ignores the rejection if the event has two.
 */

import { type EventEmitter, errorMonitor } from "node:events";
import { runInThisContext } from "node:vm";

/** Is called in the asynchronous context of the rejected promise. `isLast` says that later rejections will not be reported. */
export type RejectionObserver = (error: unknown, isLast?: boolean) => void;

type WebEvents = Partial<Record<`${"add" | "remove"}EventListener`, (name: string, listener: WebListener) => void>>;
type WebListener = (event: { reason: unknown }) => void;

/** Returns a function that stops the observation. */
export function observeRejections(observe: RejectionObserver): () => void {
  if (process.versions.bun) return listenInBun(observe);
  // Jest gives a test a copy of `process`, which emits nothing.
  const real: EventEmitter = runInThisContext("process");
  const original = real.emit;
  const isOwn = Object.hasOwn(real, "emit");
  let isStopped = false;
  function emit(this: unknown, ...event: Parameters<typeof original>): boolean {
    const [name, error] = event;
    if (!isStopped && (name === "unhandledRejection" || name === "uncaughtExceptionMonitor")) observe(error);
    return original.apply(this, event);
  }
  real.emit = emit;
  // In Deno, a listener for the web's event can keep a rejection from `process`.
  const web = globalThis as WebEvents;
  const onWebEvent: WebListener = ({ reason }) => observe(reason);
  web.addEventListener?.("unhandledrejection", onWebEvent);
  return () => {
    isStopped = true;
    web.removeEventListener?.("unhandledrejection", onWebEvent);
    // Another library may have wrapped this wrapper since.
    if (real.emit !== emit) return;
    if (isOwn) real.emit = original;
    else Reflect.deleteProperty(real, "emit");
  };
}

/** A domain receives the rejections of its code in place of `process`. Returns undefined outside of a domain. */
export function observeDomain(observe: RejectionObserver): (() => void) | undefined {
  const domain: EventEmitter | undefined = Reflect.get(process, "domain")?.on(errorMonitor, observe);
  return domain && (() => void domain.off(errorMonitor, observe));
}

/** Bun calls the listeners without `process.emit`. If the application has none, the rejection is raised again, so that Bun treats it as usual. */
function listenInBun(observe: RejectionObserver): () => void {
  const listener = (error: unknown): void => {
    const isAlone = process.listenerCount("unhandledRejection") === 1;
    observe(error, isAlone);
    if (!isAlone) return;
    stop();
    void Promise.reject(error);
  };
  const stop = (): void => void process.off("unhandledRejection", listener);
  process.prependListener("unhandledRejection", listener);
  return stop;
}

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
type Emit = EventEmitter["emit"];
/** Returns true for an event of the process that no listener may receive, and that Node must regard as handled. */
type Claim = (event: string | symbol, details: readonly unknown[]) => boolean;
type Interception = { observers: Set<RejectionObserver>; claims?: Set<Claim>; restore(): void };

/** All copies of Ayes in a process share one wrapper. Separate wrappers would pile up whenever they end in the order of their start. */
const INTERCEPTION = Symbol.for("ayes.rejections.1");

/** Returns a function that stops the observation. */
export function observeRejections(observe: RejectionObserver): () => void {
  if (process.versions.bun) return listenInBun(observe);
  // Jest gives a test a copy of `process`, which emits nothing.
  const real: EventEmitter = runInThisContext("process");
  const { observers, restore }: Interception = Reflect.get(real, INTERCEPTION) ?? interceptEmit(real);
  observers.add(observe);
  // In Deno, a listener for the web's event can keep a rejection from `process`.
  const web = globalThis as WebEvents;
  const onWebEvent: WebListener = ({ reason }) => observe(reason);
  web.addEventListener?.("unhandledrejection", onWebEvent);
  return () => {
    web.removeEventListener?.("unhandledrejection", onWebEvent);
    if (observers.delete(observe) && observers.size === 0) restore();
  };
}

/** The interception lasts as long as the process. It has no effect in Bun, which calls the listeners without `process.emit`. */
export function interceptRejections(claim: Claim): void {
  if (process.versions.bun) return;
  observeRejections(() => undefined);
  (Reflect.get(runInThisContext("process"), INTERCEPTION) as Interception).claims?.add(claim);
}

/** Wraps `emit` with an accessor, because signal-exit assigns a function that bypasses every wrapper newer than its import. */
function interceptEmit(real: EventEmitter): Interception {
  const observers = new Set<RejectionObserver>();
  const claims = new Set<Claim>();
  const originals = new WeakMap<Emit, Emit>();
  const wrap = (original: Emit): Emit => {
    function emit(this: unknown, ...event: Parameters<Emit>): boolean {
      const [name, error] = event;
      for (const claim of claims) if (claim(name, event.slice(1))) return true;
      if (name === "unhandledRejection" || name === "uncaughtExceptionMonitor")
        for (const observe of observers) observe(error);
      return original.apply(this, event);
    }
    originals.set(emit, original);
    return emit;
  };
  let [wrapper, isOwn] = [wrap(real.emit), Object.hasOwn(real, "emit")];
  const get = (): Emit => wrapper;
  const set = (emit: Emit): void => {
    [wrapper, isOwn] = [originals.has(emit) ? emit : wrap(emit), true];
  };
  const restore = (): void => {
    Reflect.deleteProperty(real, INTERCEPTION);
    // Another library may have redefined the property since.
    if (Object.getOwnPropertyDescriptor(real, "emit")?.get !== get) return;
    Reflect.deleteProperty(real, "emit");
    if (isOwn) Reflect.set(real, "emit", originals.get(wrapper));
  };
  const interception = { observers, claims, restore };
  Object.defineProperty(real, "emit", { get, set, configurable: true, enumerable: true });
  Object.defineProperty(real, INTERCEPTION, { value: interception, configurable: true });
  return interception;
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

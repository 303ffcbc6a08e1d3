/**
 * The timers that the published library uses in place of the global ones and those of `node:timers/promises`; the bundler
 * substitutes them (cli/build/bundle.ts). Fake timers of Jest, Vitest and Sinon drop their pending callbacks when they are
 * uninstalled, and one lost callback would stop a connection, a heartbeat or a cluster for good.
 */

import { performance as nodePerformance } from "node:perf_hooks";
import timers from "node:timers";
import timersPromises from "node:timers/promises";

type Saved = readonly { methodName: string; original: unknown }[];
/** All three libraries use `@sinonjs/fake-timers`. It also patches Node's modules, and keeps the original functions here. */
type FakeClock = { timersModuleMethods?: Saved; timersPromisesModuleMethods?: Saved };

/** The fake clock, if one was installed before this module was loaded. */
const clock: FakeClock | undefined = [timers.setTimeout, timers.setImmediate, timers.setInterval]
  .map((timer) => (timer as { clock?: FakeClock }).clock)
  .find((found) => found !== undefined);

function originals<Module extends object>(module: Module, saved: Saved = []): Module {
  return { ...module, ...Object.fromEntries(saved.map(({ methodName, original }) => [methodName, original])) };
}

export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate, clearImmediate } = originals(
  timers,
  clock?.timersModuleMethods,
);

export const { setTimeout: promisedTimeout, setImmediate: promisedImmediate } = originals(
  timersPromises,
  clock?.timersPromisesModuleMethods,
);

/** A fake `now` is a property of the object itself, so the prototype still has the real one. Bun has none on the prototype. */
export const now: () => number = (Object.getPrototypeOf(nodePerformance).now ?? nodePerformance.now).bind(
  nodePerformance,
);

export function queueMicrotask(callback: () => void): void {
  void Promise.resolve().then(callback);
}

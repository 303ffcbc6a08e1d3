/** Signals that end a command: the first asks it to stop cleanly, a second stops it at once. */

import { sleepUnlessAborted } from "../../runtime/async/wake-up.js";

const CODES = { SIGINT: 130, SIGTERM: 143, SIGHUP: 129 } as const;
type StopSignal = keyof typeof CODES;
const ALL = Object.keys(CODES) as StopSignal[];

/** Calls `stop` on the first of these signals. Returns a function that stops listening. */
export function onStopSignal(stop: (code: number) => void, signals: readonly StopSignal[] = ALL): () => void {
  let isAsked = false;
  let isHurried = false;
  const listeners = signals.map((signal) => {
    const listener = () => {
      // A closed terminal sends several, and systemd sends one behind SIGTERM: that is no second request to stop.
      if (signal !== "SIGHUP") {
        if (isHurried) process.exit(CODES[signal]);
        isHurried = true;
      }
      if (isAsked) return;
      isAsked = true;
      stop(CODES[signal]);
    };
    process.on(signal, listener);
    return () => process.off(signal, listener);
  });
  return () => {
    for (const forget of listeners) forget();
  };
}

/** Linux does not apply a signal's default action to process 1, which a command is in a container. So this ends it instead. */
export function endOnUnhandledSignals(): void {
  if (process.pid !== 1) return;
  for (const signal of ["SIGINT", "SIGTERM"] as const)
    process.on(signal, () => process.listenerCount(signal) === 1 && process.exit(CODES[signal]));
}

/** Resolves with the exit code of the first signal. */
export function stopSignal(signals?: readonly StopSignal[]): Promise<number> {
  return new Promise((resolve) => onStopSignal(resolve, signals));
}

/** Notes the first signal, after which a command ends. */
export class Stopper {
  readonly #ending = new AbortController();
  readonly signal: AbortSignal = this.#ending.signal;
  /** The exit code for that signal; 0 before. */
  code = 0;
  /** Stops listening for signals. */
  readonly forget = onStopSignal((code) => {
    this.code = code;
    this.#ending.abort();
  });

  /** A signal has asked the command to end. */
  get asked(): boolean {
    return this.signal.aborted;
  }

  /** Waits, but not longer than until a signal, which may have come before. */
  pause(ms: number): Promise<void> {
    return sleepUnlessAborted(ms, this.signal);
  }
}

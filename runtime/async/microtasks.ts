/** Waits for the promise callbacks of the current turn of the event loop, without giving up that turn. */

/** A tick that a microtask has queued runs when no microtask is left. The immediate is for fake timers, which can hold ticks back. */
export function afterMicrotasks(): Promise<void> {
  return new Promise((resolve) => {
    const immediate = setImmediate(resolve);
    process.nextTick(() => {
      clearImmediate(immediate);
      resolve();
    });
  });
}

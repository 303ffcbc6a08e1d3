/** Runs the tasks that share a key one after the other, in the order of their arrival. Other tasks run concurrently. */

export class KeyedQueue {
  readonly #last = new Map<string, Promise<unknown>>();

  /** A task that has nothing to wait for starts before the call returns. */
  run<T>(keys: readonly string[], task: () => Promise<T>): Promise<T> {
    const earlier = keys.flatMap((key) => this.#last.get(key) ?? []);
    const ending = earlier.length === 0 ? task() : Promise.allSettled(earlier).then(task);
    const forget = (): void => {
      for (const key of keys) if (this.#last.get(key) === ending) this.#last.delete(key);
    };
    for (const key of keys) this.#last.set(key, ending);
    ending.then(forget, forget);
    return ending;
  }
}

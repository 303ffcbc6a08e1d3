/** Lets a crowd of callers share the runs of a read that has no arguments. No caller gets a result from before its call. */

/** Up to here each caller gets a run of its own, so that one slow run delays nobody else. */
const CONCURRENCY = 4;

export class SharedRuns<T> {
  readonly #read: () => Promise<T>;
  readonly #running = new Set<Promise<unknown>>();
  #next: Promise<T> | undefined;

  constructor(read: () => Promise<T>) {
    this.#read = read;
  }

  run(): Promise<T> {
    if (!this.#next && this.#running.size < CONCURRENCY) return this.#start();
    this.#next ??= Promise.race(this.#running).then(() => {
      this.#next = undefined;
      return this.#start();
    });
    return this.#next;
  }

  #start(): Promise<T> {
    const result = this.#read();
    const forget = (): boolean => this.#running.delete(ended);
    const ended: Promise<unknown> = result.then(forget, forget);
    this.#running.add(ended);
    return result;
  }
}

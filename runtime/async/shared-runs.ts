/**
 * Lets a crowd of callers share the runs of a read. Callers that come while several runs are in progress wait for one of them to
 * end, and then share the next run. So no caller gets a result from before its call.
 */

import { AyesError } from "../api/errors.js";

/** This many runs can be in progress, so that one slow run does not delay all later callers. */
const CONCURRENCY = 4;

/** `partOf` selects a caller's part of the result, by the range of its keys among the keys of the run. */
type Batching<T> = { maxKeys: number; partOf(result: T, start: number, end: number): T };
type Waiting<T, Key> = { keys: readonly Key[]; resolve(result: T): void; reject(error: unknown): void };

export class SharedRuns<T, Key = string> {
  readonly #read: (keys: readonly Key[]) => Promise<T>;
  readonly #batching: Batching<T> | undefined;
  readonly #waiting: Waiting<T, Key>[] = [];
  #running = 0;

  /** `read` gets the keys of all callers that share the run. Without `batching`, each caller gets the whole result. */
  constructor(read: (keys: readonly Key[]) => Promise<T>, batching?: Batching<T>) {
    this.#read = read;
    this.#batching = batching;
  }

  run(keys: readonly Key[] = []): Promise<T> {
    return new Promise((resolve, reject) => {
      // Calls that are made together also share a run.
      if (this.#waiting.push({ keys, resolve, reject }) === 1) queueMicrotask(() => this.#start());
    });
  }

  #start(): void {
    const maxKeys = this.#batching?.maxKeys ?? Number.POSITIVE_INFINITY;
    while (this.#running < CONCURRENCY && this.#waiting.length > 0) {
      let size = 0;
      const next = this.#waiting.findIndex(({ keys }, index) => {
        size += keys.length;
        return index > 0 && size > maxKeys;
      });
      this.#running += 1;
      void this.#answer(this.#waiting.splice(0, next < 0 ? this.#waiting.length : next)).finally(() => {
        this.#running -= 1;
        this.#start();
      });
    }
  }

  async #answer(callers: readonly Waiting<T, Key>[]): Promise<void> {
    const lastLeftOut = this.#waiting.at(-1);
    try {
      const result = await this.#read(callers.flatMap(({ keys }) => keys));
      let start = 0;
      for (const { keys, resolve } of callers) {
        resolve(this.#batching ? this.#batching.partOf(result, start, start + keys.length) : result);
        start += keys.length;
      }
    } catch (error) {
      // During an outage, each run takes a few keys and a whole timeout. So the callers that have waited as long fail with it.
      const isOutage = lastLeftOut && error instanceof AyesError && error.code === "unavailable";
      const leftOut = isOutage ? this.#waiting.splice(0, this.#waiting.indexOf(lastLeftOut) + 1) : [];
      for (const { reject } of [...callers, ...leftOut]) reject(error);
    }
  }
}

/** Keeps something for each queue name. Applications can make up names without end, so it drops the queues that are no longer used. */

/** Up to this many queues are kept for ever. */
const KEPT_QUEUES = 1000;
/** A queue is dropped after it has been unused for between one and two such periods. */
const SWEEP_MS = 5 * 60_000;

export class QueueMap<Value> {
  readonly #entries = new Map<string, { value: Value; isRecent: boolean }>();
  readonly #isBusy: (value: Value) => boolean;
  #sweptAt = performance.now();

  /** A busy value is never dropped. */
  constructor(isBusy: (value: Value) => boolean = () => false) {
    this.#isBusy = isBusy;
  }

  of(queue: string, create: () => Value): Value {
    let entry = this.#entries.get(queue);
    if (!entry) {
      if (this.#entries.size >= KEPT_QUEUES && performance.now() - this.#sweptAt >= SWEEP_MS) this.#sweep();
      entry = { value: create(), isRecent: true };
      this.#entries.set(queue, entry);
    }
    entry.isRecent = true;
    return entry.value;
  }

  entries(): [queue: string, value: Value][] {
    return [...this.#entries].map(([queue, { value }]) => [queue, value]);
  }

  #sweep(): void {
    this.#sweptAt = performance.now();
    for (const [queue, entry] of this.#entries) {
      const isBusy = this.#isBusy(entry.value);
      if (!entry.isRecent && !isBusy) this.#entries.delete(queue);
      entry.isRecent = isBusy;
    }
  }
}

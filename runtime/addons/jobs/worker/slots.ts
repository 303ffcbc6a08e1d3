/**
 * The slots in which a worker runs its handlers. While the handlers are quick, round trips to the database would leave the slots empty
 * most of the time. So the worker may then claim ahead, and those jobs wait here for a moment.
 */

/** Handlers count as quick below this average, once so many have run. After jobs were handed back, the average starts at its cap. */
const QUICK_MS = 30;
const MIN_SAMPLES = 16;
const CAP_MS = 100;
const SMOOTHING = 0.02;
/**
 * A claim ahead takes the jobs for `BATCH_MS`, within these bounds, and at most `GROWTH` times as many as the worker has run so far.
 * A worker holds at most two such claims.
 */
const BATCH_MS = 80;
const BATCH_BYTES = 2 * 2 ** 20;
const MAX_BATCH = 250;
const GROWTH = 4;
/** When jobs have been waiting for this long since the last claim ahead, they go back to the queue, where other workers can run them. */
export const MAX_WAIT_MS = 250;

export class Slots {
  readonly #concurrency: number;
  #busy = 0;
  #samples = 0;
  #averageMs = 0;
  #averageBytes = 0;
  readonly #waiting: ((hasSlot: boolean) => void)[] = [];
  #timer: NodeJS.Timeout | undefined;
  #isPaused = false;
  #isClosed = false;

  constructor(concurrency: number) {
    this.#concurrency = concurrency;
  }

  /** The jobs that run or wait for a slot. */
  get size(): number {
    return this.#busy + this.#waiting.length;
  }

  get isQuick(): boolean {
    return this.#samples >= MIN_SAMPLES && this.#averageMs < QUICK_MS;
  }

  /** How many jobs to claim. A claim ahead is made only when there is room for a whole batch. */
  room(isAhead: boolean): number {
    const concurrency = this.#concurrency;
    if (!isAhead) return Math.max(0, concurrency - this.size);
    const bounds = [
      (concurrency * BATCH_MS) / this.#averageMs,
      BATCH_BYTES / this.#averageBytes,
      GROWTH * this.#samples,
    ];
    const batch = Math.max(concurrency, Math.floor(Math.min(MAX_BATCH, ...bounds)));
    return this.size <= batch ? batch : 0;
  }

  /** Holds new jobs back until the worker has sent its next claim, so that the database works while the handlers run. */
  pause(): void {
    this.#isPaused = true;
    this.#timer?.refresh();
    const resume = (): void => {
      this.#isPaused = false;
      this.#fill();
    };
    setImmediate(() => setImmediate(resume));
  }

  /** Resolves with false if the job must go back to its queue. */
  take(): boolean | Promise<boolean> {
    if (!this.#isPaused && this.size < this.#concurrency && this.#waiting.length === 0) {
      this.#busy += 1;
      return true;
    }
    if (this.#isClosed) return false;
    this.#timer ??= setTimeout(() => this.#dismiss(), MAX_WAIT_MS);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  free(tookMs: number, bytes = 0): void {
    const weight = Math.max(SMOOTHING, 1 / ++this.#samples);
    this.#averageBytes += weight * (bytes - this.#averageBytes);
    this.#averageMs += weight * (Math.min(tookMs, CAP_MS) - this.#averageMs);
    this.#busy -= 1;
    if (!this.#isPaused) this.#fill();
  }

  /** From now on, no job waits for a slot. */
  close(): void {
    this.#isClosed = true;
    this.#dismiss();
  }

  #fill(): void {
    while (this.#busy < this.#concurrency && this.#waiting.length > 0) {
      this.#busy += 1;
      this.#waiting.shift()?.(true);
    }
    if (this.#waiting.length > 0) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #dismiss(): void {
    this.#averageMs = CAP_MS;
    for (const resolve of this.#waiting.splice(0)) resolve(false);
    this.#fill();
  }
}

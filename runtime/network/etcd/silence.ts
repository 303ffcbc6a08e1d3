/** Aborts one try of a request when its member has been silent for too long, or when its deadline has passed. */

export class SilenceTimer {
  readonly #stop = new AbortController();
  readonly signal: AbortSignal = this.#stop.signal;
  readonly silenceMs: number;
  readonly #until: number;
  #heardAt = performance.now();
  #timer: NodeJS.Timeout | undefined;
  isRunning = true;

  /** `until` is the deadline, by `performance.now()`. It can be infinite. */
  constructor(silenceMs: number, until: number) {
    this.silenceMs = silenceMs;
    this.#until = until;
    this.#wait();
  }

  /** Starts the silence again, because the request makes progress. */
  reset(): void {
    this.#heardAt = performance.now();
  }

  end(): void {
    this.isRunning = false;
    clearTimeout(this.#timer);
  }

  get #leftMs(): number {
    return Math.min(this.#heardAt + this.silenceMs, this.#until) - performance.now();
  }

  /** The check follows the next poll for input, so bytes that arrived while the event loop was blocked still count. */
  #wait(): void {
    this.#timer = setTimeout(() => setImmediate(() => this.#check()), Math.max(1, this.#leftMs));
  }

  #check(): void {
    if (!this.isRunning) return;
    if (this.#leftMs > 0) this.#wait();
    else this.#stop.abort();
  }
}

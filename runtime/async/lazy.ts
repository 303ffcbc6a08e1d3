/** Runs an asynchronous initialization on first use, and shares its result. After a failure, the next use runs it again. */

export class Lazy<T> {
  readonly #initialize: () => Promise<T>;
  #current: Promise<T> | undefined;

  constructor(initialize: () => Promise<T>) {
    this.#initialize = initialize;
  }

  /** The initialization that is running or has succeeded. Starts none. */
  get current(): Promise<T> | undefined {
    return this.#current;
  }

  get(): Promise<T> {
    this.#current ??= this.#initialize().catch((error: unknown) => {
      this.reset();
      throw error;
    });
    return this.#current;
  }

  reset(): void {
    this.#current = undefined;
  }
}

/** Lets concurrent callers share one run of an asynchronous function. */

export class SingleFlight<T = void> {
  /** The run in progress, if there is one. */
  running: Promise<T> | undefined;

  /** Starts `work`, unless a run is in progress. Returns the promise of that run. */
  run(work: () => Promise<T>): Promise<T> {
    this.running ??= work().finally(() => {
      this.running = undefined;
    });
    return this.running;
  }
}

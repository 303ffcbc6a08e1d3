/**
 * Lets the transactions of one process that send to the same group commit one after the other. Otherwise all of them would read the
 * same sequence number, and all but one would be retried. It is no lock: the commit still checks what was read.
 */

/** The next sender waits no longer than this for a commit, which may itself be waiting for a connection that the next sender holds. */
const TURN_MS = 1000;

export class SenderQueue {
  /** For each key, the end of the turn of its last sender. */
  readonly #last = new Map<string, Promise<void>>();

  /** Resolves when the earlier senders have left. `register` receives the function that ends the turn. */
  async enter(keys: readonly string[], register: (leave: () => void) => void): Promise<void> {
    // A sender queues for all its keys at once, so two senders never wait for each other.
    const earlier = Promise.all(keys.map((key) => this.#last.get(key)));
    let leave = (): void => undefined;
    const left = new Promise<void>((resolve) => {
      leave = resolve;
    });
    register(leave);
    const turn: Promise<void> = earlier.then(async () => {
      const timer = setTimeout(leave, TURN_MS).unref();
      await left;
      clearTimeout(timer);
      for (const key of keys) if (this.#last.get(key) === turn) this.#last.delete(key);
    });
    for (const key of keys) this.#last.set(key, turn);
    await earlier;
  }
}

/** Limits the chunks that a process has in flight in one direction, so that transfers leave room for keys and heartbeats. */

import { setImmediate } from "node:timers/promises";
import { AyesError, asAyesError, isTransient } from "../../api/errors.js";
import { Semaphore } from "../../async/semaphore.js";

/** One transfer alone keeps this many chunks in flight, so only concurrent transfers wait. */
const IN_FLIGHT = 4;

export class ChunkQueue {
  readonly #slots = new Semaphore(IN_FLIGHT);
  #transferred = 0;
  /** The latest failure during which no other chunk was transferred either. */
  #outage: { error: unknown } | undefined;
  #isClosed = false;

  /** The chunks that wait during an outage fail together. Otherwise each of them would wait for its own timeout in turn. */
  run<Answer>(transfer: () => Promise<Answer>): Promise<Answer> {
    const earlier = this.#outage;
    return this.#slots.run(async () => {
      // SQLite answers without a turn of the event loop.
      await setImmediate();
      if (this.#isClosed) throw new AyesError("closed");
      if (this.#outage && this.#outage !== earlier) throw this.#outage.error;
      const before = this.#transferred;
      try {
        const answer = await transfer();
        this.#transferred += 1;
        return answer;
      } catch (error) {
        if (this.#transferred === before && isTransient(asAyesError(error).why, "seconds")) this.#outage = { error };
        throw error;
      }
    });
  }

  /** Refuses the chunks that still wait. */
  close(): void {
    this.#isClosed = true;
  }
}

/** The cursors and streams of a transaction. An open one occupies the connection, so a rollback would wait behind it with all locks held. */

import { AyesError } from "../../api/errors.js";
import { deferred } from "../../async/deferred.js";

/** A stream that its reader has just closed needs a round trip to end. Cutting it off could cost the connection. */
const GRACE_MS = 250;

/** Ends a stream by force. Its reader should get the error instead of a short result. */
type CutOff = (error: AyesError) => unknown;

export class OpenStreams {
  /** For each stream, the function that cuts it off, and a promise for its end. */
  readonly #open = new Map<() => Promise<void>, Promise<void>>();
  #cutOffAt = Number.POSITIVE_INFINITY;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** The error of the streams that were cut off. */
  error: AyesError | undefined;

  /** Returns a function to call when the stream has ended. */
  add(cutOff: CutOff): () => void {
    const { promise, resolve } = deferred();
    const end = (): void => {
      this.#open.delete(force);
      resolve();
    };
    const force = async (): Promise<void> => {
      this.error ??= new AyesError("invalid", "the stream was closed, because its transaction has ended", {
        next: "read the stream to its end inside the transaction function",
      });
      // Closing fails only with the connection, which the transaction's next statement reports.
      await Promise.resolve(cutOff(this.error)).then(end, end);
    };
    this.#open.set(force, promise);
    this.#schedule();
    return end;
  }

  /** Resolves when the open streams have ended. Is undefined if there is none. */
  get ending(): Promise<unknown> | undefined {
    return this.#open.size === 0 ? undefined : Promise.all(this.#open.values());
  }

  /** Cuts off the streams that are still open after this time. */
  endAfter(ms: number): void {
    this.#cutOffAt = Math.min(this.#cutOffAt, performance.now() + ms + GRACE_MS);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#open.size === 0 || !Number.isFinite(this.#cutOffAt)) return;
    clearTimeout(this.#timer);
    const forceAll = (): void => void Promise.allSettled([...this.#open.keys()].map((force) => force()));
    this.#timer = setTimeout(forceAll, Math.max(0, this.#cutOffAt - performance.now())).unref();
  }
}

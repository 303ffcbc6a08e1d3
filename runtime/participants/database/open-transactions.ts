/**
 * Keeps Ayes out of the transactions that an application has left open in its pool. Such a transaction stays as it would be without
 * Ayes, because a script may send BEGIN and COMMIT through the pool, and closing the connection would lose its rows.
 */

import { AyesError, because, sentences } from "../../api/errors.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { warnOnce } from "../../diagnostics/warnings.js";

/** A connection that a pool has lent. */
export type Lent = {
  /** The same object each time that the pool lends this connection. */
  readonly key: object;
  /** Releases the connection if it rejects. */
  isInTransaction(): boolean | Promise<boolean>;
  release(): void;
};

/** Call `releaseSkipped` after releasing the connection. A pool lends the last released connection first, as the script expects. */
export type Idle<Connection> = { connection: Connection; releaseSkipped(): void };

/** How long the skipped connections are held while no other arrives. Not every pool shows its size. */
const HOLD_MS = 5000;
export const FOUND = "a connection of the pool has an open transaction that Ayes did not begin";
export const END_IT = "end that transaction before you release its connection, or pass it to send() as `transaction`";

export class OpenTransactions {
  /** Receives each warning. The instance of Ayes that attaches the database replaces it with its log. */
  warn: (says: string) => void = (says) => warnOnce("AYES_CLIENT", says);
  readonly #reported = new WeakSet<object>();
  /** The skipped connections of all callers. */
  #heldCount = 0;

  /** Takes connections until one has no transaction. `poolSize` is NaN if the pool hides it. */
  async skip<Connection extends Lent>(take: () => Promise<Connection>, poolSize: number): Promise<Idle<Connection>> {
    const skipped: Connection[] = [];
    const releaseSkipped = (): void => {
      this.#heldCount -= skipped.length;
      for (const connection of skipped.splice(0).reverse()) connection.release();
    };
    let connection = await take();
    const until = performance.now() + HOLD_MS;
    try {
      while (await connection.isInTransaction()) {
        const { key } = connection;
        const isShared = skipped.some((other) => other.key === key);
        skipped.push(connection);
        this.#heldCount += 1;
        if (isShared || (poolSize > 0 && this.#heldCount >= poolSize))
          throw new AyesError("invalid", `${FOUND}, and the pool has no other. Nothing was written`, {
            next: END_IT,
            ...because("open-transaction"),
          });
        if (!this.#reported.has(key)) this.warn(sentences(`${FOUND}, so Ayes does not use that connection`, END_IT));
        this.#reported.add(key);
        connection = await takeUntil(take, until);
      }
    } catch (error) {
      releaseSkipped();
      throw error;
    }
    this.#reported.delete(connection.key);
    return { connection, releaseSkipped };
  }

  /** For a transaction that could not be left open. `why` continues the sentence. */
  reportRollback(why: string): void {
    this.warn(sentences(`${FOUND}. Ayes has rolled it back, because ${why}`, END_IT));
  }
}

async function takeUntil<Connection extends Lent>(take: () => Promise<Connection>, until: number): Promise<Connection> {
  if (performance.now() < until) {
    const taking = take();
    const taken = await within(until - performance.now(), taking);
    if (taken !== TIMED_OUT) return taken;
    taking.then((late) => late.release()).catch(() => undefined);
  }
  throw new AyesError("unavailable", `${FOUND}, and no other became free within ${HOLD_MS} ms`, { next: END_IT });
}

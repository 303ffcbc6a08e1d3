/**
 * Keeps Ayes out of the transactions that an application has left open in its pool. Such a transaction stays open, because a script
 * may send BEGIN and COMMIT through the pool, and closing the connection would lose its rows.
 *
 * Borrowing a connection restarts the pool's idle timer, and a check restarts the server's. So a connection that has sent nothing since
 * it was found gets no further check, and is closed after the pool's timeout. Both need a library that shows its socket.
 */

import { AyesError, because, sentences } from "../../api/errors.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { warnOnce } from "../../diagnostics/warnings.js";
import { PoolRequests } from "./pool-requests.js";

/** A connection that a pool has lent. */
export type Lent = {
  /** The same object each time that the pool lends this connection. */
  readonly key: object;
  /** Releases the connection if it rejects. */
  isInTransaction(): boolean | Promise<boolean>;
  release(): void;
  /** How many bytes the connection has ever sent. It is NaN or 0 if the socket does not count them. */
  bytesSent?(): number;
  /** Closes the connection if its pool would have done so after this idle time. Returns whether it has. */
  closeIfExpired?(idleMs: number): boolean;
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
  /** The requests for a connection of the same pool. */
  readonly requests: PoolRequests = new PoolRequests();
  readonly #reported = new WeakSet<object>();
  /** The connections with an open transaction, and since when each has sent nothing. */
  readonly #found = new WeakMap<object, { bytes: number; since: number }>();
  /** The skipped connections of all callers. */
  #heldCount = 0;

  /** Takes connections until one has no transaction. `poolSize` is NaN if the pool hides it. */
  async skip<Connection extends Lent>(take: () => Promise<Connection>, poolSize: number): Promise<Idle<Connection>> {
    const skipped: Connection[] = [];
    const releaseSkipped = (): void => {
      this.#heldCount -= skipped.length;
      for (const connection of skipped.splice(0).reverse()) connection.release();
    };
    const takeUnexpired = async (): Promise<Connection> => {
      const taken = await take();
      const idleMs = this.#idleMsOf(taken);
      return idleMs !== undefined && taken.closeIfExpired?.(idleMs) ? takeUnexpired() : taken;
    };
    let connection = await takeUnexpired();
    const until = performance.now() + HOLD_MS;
    try {
      while (this.#idleMsOf(connection) !== undefined || (await connection.isInTransaction())) {
        const { key } = connection;
        const isShared = skipped.some((other) => other.key === key);
        this.#note(connection);
        skipped.push(connection);
        this.#heldCount += 1;
        if (isShared || (poolSize > 0 && this.#heldCount >= poolSize))
          throw new AyesError("invalid", `${FOUND}, and the pool has no other. Nothing was written`, {
            next: END_IT,
            ...because("open-transaction"),
          });
        if (!this.#reported.has(key)) this.warn(sentences(`${FOUND}, so Ayes does not use that connection`, END_IT));
        this.#reported.add(key);
        connection = await takeUntil(takeUnexpired, until);
      }
    } catch (error) {
      releaseSkipped();
      throw error;
    }
    this.#reported.delete(connection.key);
    return { connection, releaseSkipped };
  }

  /** Undefined unless the connection was found with an open transaction, and has sent nothing since. */
  #idleMsOf(connection: Lent): number | undefined {
    const found = this.#found.get(connection.key);
    return found && found.bytes === connection.bytesSent?.() ? performance.now() - found.since : undefined;
  }

  #note(connection: Lent): void {
    if (this.#idleMsOf(connection) !== undefined) return;
    this.#found.set(connection.key, { bytes: connection.bytesSent?.() || Number.NaN, since: performance.now() });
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

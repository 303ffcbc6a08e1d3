/** Takes a connection of MariaDB or MySQL that has no transaction. The driver usually knows that from the server's last answer. */

import { propertyAt } from "../library-objects.js";
import type { Lent, OpenTransactions } from "../open-transactions.js";
import { AUTOCOMMIT, type DriverConnection, type DriverPool, IN_TRANSACTION } from "./drivers/pools.js";

/** `checked` rejects if the connection has failed before it was known to have no transaction. */
type Checked = { connection: DriverConnection; checked: Promise<boolean> };
type InTime = (work: Promise<boolean>) => Promise<boolean>;

export class IdleConnections {
  readonly #open: OpenTransactions;
  readonly #pool: DriverPool;
  #hasReported = false;

  constructor(open: OpenTransactions, pool: DriverPool) {
    this.#open = open;
    this.#pool = pool;
  }

  async take(connect: () => Promise<DriverConnection>, inTime: InTime): Promise<Checked> {
    const take = async (): Promise<Lent & Checked> => {
      const connection = await connect();
      const isIdle = ((connection.status() ?? 0) & (IN_TRANSACTION | AUTOCOMMIT)) === AUTOCOMMIT;
      const isInTransaction = (): Promise<boolean> => {
        if (!isIdle) lent.checked = inTime(this.#isLeftOpen(connection));
        return lent.checked.catch(() => false);
      };
      const { key, release } = connection;
      const bytesSent = (): number => Number(propertyAt(key, "stream", "bytesWritten"));
      const closeIfExpired = (idleMs: number): boolean => {
        const hasExpired = idleMs >= this.#pool.idleTimeoutMs();
        if (hasExpired) connection.destroy();
        return hasExpired;
      };
      const checked = Promise.resolve(false);
      const lent: Lent & Checked = { connection, checked, key, release, isInTransaction, bytesSent, closeIfExpired };
      return lent;
    };
    const { connection: lent, releaseSkipped } = await this.#open.skip(take, this.#pool.size);
    const thenSkipped =
      <Result>(leave: () => Result) =>
      (): Result => {
        const result = leave();
        releaseSkipped();
        return result;
      };
    const { connection, checked } = lent;
    return {
      connection: { ...connection, release: thenSkipped(connection.release), destroy: thenSkipped(connection.destroy) },
      checked,
    };
  }

  /**
   * Without `autocommit`, each query of the application leaves a transaction, and with a `completion_type` of CHAIN each COMMIT does.
   * Skipping those connections would exhaust the pool.
   */
  async #isLeftOpen(connection: DriverConnection): Promise<boolean> {
    await connection.ask("do 0");
    if (!((connection.status() ?? 0) & IN_TRANSACTION)) return false;
    // MySQL sets the flag for autocommit even in a session that has inherited the global value 0.
    const [[autocommit, completion] = []] = await connection.ask("select @@autocommit, @@completion_type limit 1");
    const hasAutocommit = Number(autocommit) === 1;
    if (hasAutocommit && String(completion) !== "CHAIN") return true;
    const why = hasAutocommit ? "completion_type makes each COMMIT begin one" : "the connection has no autocommit";
    if (!this.#hasReported) this.#open.reportRollback(why);
    this.#hasReported = true;
    await connection.ask("rollback and no chain no release");
    return false;
  }
}

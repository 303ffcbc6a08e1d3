/** The connections that jobs use in PostgreSQL. */

import type { Ask, Listening } from "../database/adapter.js";
import type { ApplicationTransaction, Connections, Reserved } from "../database/connections.js";
import type { OpenTransactions } from "../database/open-transactions.js";
import { ReservedConnection } from "../database/reserved-connection.js";
import { runEach } from "../database/statements.js";
import type { Database } from "./connection.js";
import { applicationTransaction } from "./drivers/application-transactions.js";
import { listen, notify } from "./notifications.js";

/** All schemas of a database share the channel. */
const JOBS_CHANNEL = "ayes_jobs";

export class PostgresConnections implements Connections {
  readonly #database: Database<unknown>;

  constructor(database: Database<unknown>) {
    this.#database = database;
  }

  get openTransactions(): OpenTransactions {
    return this.#database.openTransactions;
  }

  transactionOf(given: unknown): ApplicationTransaction {
    return applicationTransaction(given, this.#database.facts);
  }

  reserve(): Reserved | undefined {
    const { source } = this.#database.spares();
    if (!source) return undefined;
    const reserved = ReservedConnection.of(source);
    const ask: Ask = (statements) =>
      reserved.use(
        (spare) => runEach(statements, spare.run),
        () => runEach(statements, async (text) => (await this.#database.run(text)).rows),
      );
    return { ask, release: reserved.hold() };
  }

  /** No other process can use a database that has a single connection. */
  async notify(payload: string): Promise<void> {
    if (!this.#database.isSingle) await notify(this.#database, JOBS_CHANNEL, payload);
  }

  listen(hear: (payload?: string) => void): Promise<Listening | undefined> {
    return listen(this.#database, JOBS_CHANNEL, hear);
  }
}

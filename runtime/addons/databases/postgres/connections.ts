/** The connections that jobs use in PostgreSQL. */

import type { Ask } from "../../../participants/sql-branch/key-branch.js";
import type { Connections, Reserved } from "../connections.js";
import { ReservedConnection } from "../reserved-connection.js";
import { runEach } from "../statements.js";
import type { Database } from "./connection.js";
import { applicationTransaction } from "./drivers/application-transactions.js";
import { listen, notify } from "./notifications.js";

/** All schemas of a database share the channel. */
const JOBS_CHANNEL = "ayes_jobs";

export function connectionsTo(database: Database<unknown>): Connections {
  return {
    openTransactions: database.openTransactions,
    transactionOf: (given) => applicationTransaction(given, database.facts),
    reserve: () => reserve(database),
    /** No other process can use a database that has a single connection. */
    async notify(payload) {
      if (!database.isSingle) await notify(database, JOBS_CHANNEL, payload);
    },
    listen: (hear) => listen(database, JOBS_CHANNEL, hear),
  };
}

function reserve(database: Database<unknown>): Reserved | undefined {
  const { source } = database.spares();
  if (!source) return undefined;
  const reserved = ReservedConnection.of(source);
  const ask: Ask = (statements) =>
    reserved.use(
      (spare) => runEach(statements, spare.run),
      () => runEach(statements, async (text) => (await database.run(text)).rows),
    );
  return { ask, release: reserved.hold() };
}

/** The connections that jobs use in SQLite. */

import { libraryNameOf, notATransaction, notOpen, recognize } from "../database/application-transaction.js";
import type { Connections } from "../database/connections.js";
import { type KyselyRun, kyselyTransaction } from "../database/kysely-transaction.js";
import { objectAt, propertyAt } from "../database/library-objects.js";
import { runEach } from "../database/statements.js";
import { isIdle, rowsOf } from "./connection.js";
import type { SqliteDatabase } from "./drivers/opener.js";

export const SQLITE_CONNECTIONS: Connections = {
  transactionOf(given) {
    const name = recognize(given, "SQLite", ["SQLite", "Drizzle", "Kysely"]);
    if (name === "Kysely") {
      const use = kyselyTransaction(Object(given));
      return { ask: (statements) => use((run) => requireOpenIn(run).then(() => runEach(statements, run))) };
    }
    const db = (name === "Drizzle" ? objectAt(given, "session", "client") : given) as SqliteDatabase;
    if (libraryNameOf(db) !== "SQLite") throw notATransaction(name);
    const requireOpen = () => {
      if (!isInTransaction(db)) throw notOpen(name);
    };
    requireOpen();
    return {
      ask(statements) {
        requireOpen();
        return rowsOf(db, statements);
      },
    };
  },
  /** A heartbeat needs the write lock of the file, which no other connection would get sooner. */
  reserve: () => undefined,
};

/** `node:sqlite` has no such property before Node 22.16. */
function isInTransaction(db: SqliteDatabase): boolean {
  return Boolean(propertyAt(db, "inTransaction") ?? propertyAt(db, "isTransaction") ?? !isIdle(db));
}

/** Kysely hides the connection. SQLite refuses to set `synchronous` inside a transaction, even to the value that it has. */
async function requireOpenIn(run: KyselyRun): Promise<void> {
  const [[level] = []] = await runEach(["select synchronous from pragma_synchronous"], run);
  try {
    await run(`pragma synchronous = ${level}`);
  } catch (error) {
    if (String(propertyAt(error, "message")).includes("inside a transaction")) return;
    throw error;
  }
  throw notOpen("Kysely");
}

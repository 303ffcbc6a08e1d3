/** The connections that jobs use in SQLite. */

import { parametersOf, render } from "../../../participants/sql-branch/fragment.js";
import { clientNameOf, libraryNameOf, notOpen, recognize, unsupported } from "../application-transaction.js";
import type { ApplicationTransaction, Connections } from "../connections.js";
import { type KyselyRun, kyselyTransaction } from "../kysely-transaction.js";
import { objectAt, propertyAt } from "../library-objects.js";
import { runEach } from "../statements.js";
import { isIdle, rowsOf, type SqliteFile } from "./connection.js";
import { MARK_QUERIES, markIn, markOf, otherLibrary } from "./drivers/library-mark.js";
import type { SqliteDatabase } from "./drivers/opener.js";

export function connectionsTo(file: SqliteFile): Connections {
  return {
    transactionOf: (given) => transactionOf(given, file),
    /** A heartbeat needs the write lock of the file, which no other connection would get sooner. */
    reserve: () => undefined,
  };
}

function transactionOf(given: unknown, file: SqliteFile): ApplicationTransaction {
  const name = recognize(given, "SQLite", ["SQLite", "Drizzle", "Kysely"]);
  if (name === "Kysely") return inKysely(Object(given), file);
  const db = (name === "Drizzle" ? objectAt(given, "session", "client") : given) as SqliteDatabase;
  if (libraryNameOf(db) !== "SQLite")
    throw unsupported(`Drizzle over ${clientNameOf(db) ?? "an asynchronous driver"}`, "SQLite");
  const requireOpen = (): void => {
    if (!isInTransaction(db)) throw notOpen(name);
  };
  requireOpen();
  if (file.isOtherLibrary(markOf(db))) throw otherLibrary();
  return {
    ask(statements) {
      requireOpen();
      file.guard.requireWal();
      return rowsOf(db, statements);
    },
  };
}

function inKysely(trx: object, file: SqliteFile): ApplicationTransaction {
  const use = kyselyTransaction(trx);
  return {
    hold: () => use(async () => undefined),
    ask: (statements) =>
      use(async (run) => {
        await requireOpenIn(run);
        const answers = await Promise.all(MARK_QUERIES.map((text) => run(text)));
        if (file.isOtherLibrary(markIn(answers))) throw otherLibrary();
        file.guard.requireWal();
        return runEach(statements, (one) =>
          run(
            render(one, () => "?"),
            parametersOf(one),
          ),
        );
      }),
  };
}

/** A connection that the application opens itself may have neither property. */
function isInTransaction(db: SqliteDatabase): boolean {
  return Boolean(propertyAt(db, "inTransaction") ?? propertyAt(db, "isTransaction") ?? !isIdle(db));
}

/** Kysely hides the connection. SQLite refuses to set `synchronous` inside a transaction, even to the value that it has. */
async function requireOpenIn(run: KyselyRun): Promise<void> {
  const [[level] = []] = await runEach(["pragma synchronous"], (text) => run(String(text)));
  try {
    await run(`pragma synchronous = ${level}`);
  } catch (error) {
    if (String(propertyAt(error, "message")).includes("inside a transaction")) return;
    throw error;
  }
  throw notOpen("Kysely");
}

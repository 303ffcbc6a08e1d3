/** Runs our statements in a transaction that the application has begun. Errors keep the form that the library gives them. */

import type { Row } from "../../database/adapter.js";
import { kyselyRunner, type LibraryName, notATransaction, recognize } from "../../database/application-transaction.js";
import { call, hasAll, objectAt, propertyAt } from "../../database/library-objects.js";
import { FORM, rowsIn } from "./pools.js";

export type ApplicationConnection = {
  library: LibraryName;
  ask(text: string): Promise<readonly Row[]>;
  /** Asks the server, because the status that a driver remembers is out of date after a deadlock. */
  isInTransaction(): Promise<boolean>;
};

/** Flags in the status that the server sends with each answer. */
const [IN_TRANSACTION, AUTOCOMMIT] = [1, 2];

export function connectionOf(given: unknown): ApplicationConnection {
  const library = recognize(given, "MariaDB or MySQL", ["mysql2 or mariadb", "Drizzle", "Kysely"]);
  const object: object = Object(given);
  if (library === "Kysely") {
    const run = kyselyRunner(object);
    // Kysely hides the status, and itself refuses statements after the end.
    return { library, ask: async (text) => rowsIn(asLists(await run(text))), isInTransaction: async () => true };
  }
  const driver = library === "Drizzle" ? objectAt(object, "session", "client") : object;
  if (!hasAll(driver, ["beginTransaction"]) || hasAll(driver, ["getConnection"])) throw notATransaction(library);
  const send = library === "Drizzle" ? throughDrizzle(object) : throughDriver(driver);
  return {
    library,
    ask: async (text) => rowsIn(await send(text)),
    async isInTransaction() {
      const status = Number(propertyAt(await send("do 0"), "serverStatus") ?? propertyAt(driver, "info", "status"));
      return (status & (IN_TRANSACTION | AUTOCOMMIT)) !== AUTOCOMMIT;
    },
  };
}

function throughDrizzle(tx: object): (text: string) => Promise<unknown> {
  return async (text) => asLists(propertyAt(await call(tx, "execute", text), "0"));
}

function throughDriver(driver: object): (text: string) => Promise<unknown> {
  const isOfMariadb = propertyAt(driver, "info") !== undefined;
  // A connection of `mariadb/callback` differs only in the parameters of its methods.
  const hasCallbacks = hasAll(driver, ["promise"]) || Number(propertyAt(driver, "beginTransaction", "length")) > 0;
  return async (sql) => {
    if (!hasCallbacks) {
      const answer = await call(driver, "query", { ...FORM, sql });
      return isOfMariadb ? answer : propertyAt(answer, "0");
    }
    return new Promise((resolve, reject) => {
      call(driver, "query", { ...FORM, sql }, (error: unknown, result: unknown) =>
        error ? reject(error) : resolve(result),
      );
    });
  };
}

/** ORMs return each row as an object. A block of statements has a list of results, of which the first has the rows. */
function asLists(result: unknown): unknown {
  if (!Array.isArray(result)) return result;
  const rows: object[] = Array.isArray(result[0]) ? result[0] : result;
  return rows.map((row) => Object.values(row));
}

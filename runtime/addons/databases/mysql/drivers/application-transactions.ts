/** Runs our statements in a transaction that the application has begun. Errors keep the form that the library gives them. */

import type { Row } from "../../../../participants/sql-branch/key-branch.js";
import { type LibraryName, notATransaction, recognize, unsupported } from "../../application-transaction.js";
import { kyselyTransaction } from "../../kysely-transaction.js";
import { call, hasAll, objectAt, propertyAt } from "../../library-objects.js";
import { sequelizeTransaction } from "../../sequelize-transaction.js";
import { TransactionPin } from "../../transaction-pin.js";
import { throughKnex, throughTypeorm } from "./orm-transactions.js";
import { FORM, rowsIn } from "./pools.js";
import { prismaTransaction, type Send } from "./prisma-transaction.js";

/** The driver `mariadb` does not send these through `query`, and its pool rolls back a connection that is released. */
const ENDS_OF_MARIADB = ["beginTransaction", "commit", "rollback", "release", "end"];

/** Statements that are passed without an `await` between them reach the server with no other statement between them. */
export type Enqueue = (text: string) => Promise<readonly Row[]>;

export type ApplicationConnection = {
  library: LibraryName;
  use(work: (ask: Enqueue) => Promise<readonly Row[]>): Promise<readonly Row[]>;
  /** For a library that cannot keep statements together. It checks by itself that the transaction is open. */
  send?: Send;
};

const ORMS = { Knex: throughKnex, TypeORM: throughTypeorm, Sequelize: sequelizeTransaction };
const SUPPORTED = ["mysql2 or mariadb", "Drizzle", "Kysely", "Knex", "TypeORM", "Sequelize", "Prisma"] as const;

export function connectionOf(given: unknown): ApplicationConnection {
  const library = recognize(given, "MariaDB or MySQL", SUPPORTED);
  const object: object = Object(given);
  if (library === "Kysely") {
    const use = kyselyTransaction(object);
    return { library, use: (work) => use((run) => work(async (text) => rowsIn(asLists(await run(text))))) };
  }
  if (library === "Prisma") {
    const { ask, send } = prismaTransaction(object);
    return { library, use: (work) => work(ask), send };
  }
  if (library !== "Drizzle" && library !== "mysql2 or mariadb") {
    const run = ORMS[library](object);
    return { library, use: (work) => work(async (text) => rowsIn(asLists(await run(text)))) };
  }
  const driver = library === "Drizzle" ? objectAt(object, "session", "client") : object;
  if (!hasAll(driver, ["query"])) throw unsupported("Drizzle over another driver than mysql2", "MariaDB or MySQL");
  if (!hasAll(driver, ["beginTransaction"]) || hasAll(driver, ["getConnection"])) throw notATransaction(library);
  const send = library === "Drizzle" ? throughDrizzle(object) : throughDriver(driver);
  const pin = new TransactionPin(library);
  const ends = propertyAt(driver, "info") === undefined ? [] : ENDS_OF_MARIADB;
  // The pool of `mysql2/promise` wraps the same connection anew for each checkout.
  const inner = objectAt(driver, "connection");
  pin.observe(hasAll(inner, ["query"]) ? inner : driver, ["query", "execute", "reset", "changeUser", ...ends]);
  const ask: Enqueue = async (text) => {
    pin.requireOpen();
    return rowsIn(await send(text));
  };
  return { library, use: (work) => work(ask) };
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

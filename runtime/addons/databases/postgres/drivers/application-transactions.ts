/** Runs our statements in a transaction that the application has begun. Errors keep the form that the library gives them. */

import type { Statement } from "../../../../participants/sql-branch/fragment.js";
import type { Ask, Row } from "../../../../participants/sql-branch/key-branch.js";
import {
  endedDuringCall,
  type LibraryName,
  libraryNameOf,
  notATransaction,
  notOpen,
  recognize,
} from "../../application-transaction.js";
import type { ApplicationTransaction } from "../../connections.js";
import { kyselyTransaction } from "../../kysely-transaction.js";
import { call, hasAll, objectAt, overriding, prisma8Plan, propertyAt, runPrisma } from "../../library-objects.js";
import { requireMembers } from "../../private-members.js";
import { outermostOf, sequelizeTransaction } from "../../sequelize-transaction.js";
import { runEach } from "../../statements.js";
import { TransactionPin } from "../../transaction-pin.js";
import { rowsIn } from "../connection.js";
import { argumentsOf, asOneText } from "../dialect.js";
import { messageOf, stateOf } from "../errors.js";
import type { PoolFacts, SessionFacts } from "../session/opening.js";
import { askAsRole, borrowing, GIVE_BACK, hasOtherRole, helpsToSend } from "../session/role.js";
import { requireOtherDriver, runDrizzle } from "./drizzle.js";
import { loggedText, sendAll } from "./pg-pipeline.js";
import {
  type EndListeners,
  endOfKyselyConnection,
  endOfPgClient,
  endOfPrismaTransaction,
  endOfSequelizeTransaction,
  pinToPrismaScope,
} from "./transaction-ends.js";
import { marking } from "./transaction-marks.js";
import { statusOf } from "./transaction-status.js";

type Run = (text: string, parameters?: string[]) => unknown;
/** Runs the statements as the pool's role. Without the pool's facts, it leaves the role alone. */
type AskAs = (statements: readonly Statement[], pool: SessionFacts | undefined, isMark?: boolean) => ReturnType<Ask>;
/** Where a library shows the end of its transaction. Some libraries provide their connection only with the first statement. */
type End = {
  listeners?: EndListeners | undefined;
  pin: TransactionPin;
  /** Lets the pin observe the connection, unless it does already. A library that hides its connection lacks this. */
  hold?: () => Promise<unknown> | undefined;
  /** Whether the library can send our statements into a later transaction without any sign. */
  needsMark?: true;
};

/** Fails outside of a transaction block, and then the rest of its message does not run. It assigns no transaction id. */
const REQUIRE_TRANSACTION = ["savepoint ayes_open", "release savepoint ayes_open"];
/** The same check in one statement. Every role may take this lock on the catalog, and only a rewrite of that table would wait for it. */
const PROBE_TRANSACTION = "lock table pg_catalog.pg_am in access share mode";
const NO_TRANSACTION = "25P01";
/** What postgres.js, PGlite and Prisma say about a transaction that has been committed or rolled back. */
const ENDED =
  /The transaction has ended|transaction was rolled back with|Transaction is closed|on a committed transaction|transaction that was rolled back|Transaction not found/;
/** A serialization failure and a deadlock. */
const CONFLICTS: readonly unknown[] = ["40001", "40P01"];
/** `argumentsOf` numbers the parameters in their order, and casts each. */
const PLACEHOLDER = /\$\d+(?=::text)/;

const LIBRARIES = {
  pg: (client, end) => together(inPgClient(client, "pg", end), client),
  "postgres.js": (sql, end) => together(inPostgresJs(sql, "postgres.js", end)),
  PGlite: (tx) => together(inPglite(tx, "PGlite")),
  Drizzle: inDrizzle,
  Kysely: (trx, end) => {
    const use = kyselyTransaction(trx, (connection) => {
      end.listeners = endOfKyselyConnection(connection);
    });
    end.hold = () => use(async () => undefined);
    return (statements, pool) =>
      use(async (run) => {
        await run(PROBE_TRANSACTION);
        return apart(trx, run)(statements, pool);
      });
  },
  Knex: (trx, end) => together(inKnex(trx, end)),
  TypeORM: (given, end) => together(inTypeorm(given, end)),
  Prisma: inPrisma,
  "Prisma 8": inPrisma8,
  Sequelize: inSequelize,
} satisfies Partial<Record<LibraryName, (given: object, end: End) => AskAs>>;

export function applicationTransaction(given: unknown, facts: PoolFacts): ApplicationTransaction {
  const name = recognize(given, "PostgreSQL", Object.keys(LIBRARIES) as (keyof typeof LIBRARIES)[]);
  const end: End = { pin: new TransactionPin(name) };
  const askAs = LIBRARIES[name](Object(given), end);
  const ask = async (statements: readonly Statement[], keepsRole = false): ReturnType<Ask> => {
    try {
      return await askAs(statements, keepsRole ? undefined : facts.known, keepsRole);
    } catch (error) {
      // An ORM may have wrapped the refusal of the pin.
      if (stateOf(error) === undefined) end.pin.requireOpen();
      throw stateOf(error) === NO_TRANSACTION || ENDED.test(messageOf(error)) ? notOpen(name, error) : error;
    }
  };
  const pinned = end.hold ? { ask, hold: end.hold } : marking(ask, name, end.pin.number, end.needsMark === true);
  return { ...pinned, onEnd: (listener) => end.listeners?.add(listener) !== undefined };
}

/** For a library that sends our statements in one message. The server then gives the role back even if the client has timed out. */
function together(ask: Ask, pgClient?: object): AskAs {
  return (statements, pool) => {
    if (!pool) return ask(statements);
    const condition = helpsToSend(pool.role, propertyAt(pgClient, "user") === pool.login);
    return ask([borrowing(pool.role, condition), ...statements, GIVE_BACK]);
  };
}

/** For a library that sends one statement at a time. */
function apart(transaction: object, run: Run): AskAs {
  return async (statements, pool) => {
    const ask = rowsBy(run);
    // The first question is cheap, and settles the usual case.
    const switches =
      pool &&
      (await hasOtherRole(ask, pool.role)) &&
      (await hasOtherRole(ask, pool.role, helpsToSend(pool.role, false)));
    if (!switches) return runEach(statements, ask);
    return (await askAsRole(transaction, ask, pool.role, statements)).map((row) => Object.values(row));
  };
}

function observe(client: object, end: End): void {
  end.pin.observe(client, ["query"]);
  end.hold = () => undefined;
}

function sendPinned(client: object, statements: readonly Statement[], { pin }: End): Promise<unknown> {
  pin.requireOpen();
  return sendAll(client, statements);
}

function inPgClient(client: object, name: LibraryName, end: End): Ask {
  if ("totalCount" in client) throw notATransaction(name);
  end.listeners = endOfPgClient(client);
  observe(client, end);
  return async (statements) =>
    valuesIn(
      await sendPinned(client, statusOf(client) === "T" ? statements : [...REQUIRE_TRANSACTION, ...statements], end),
    );
}

/**
 * A client to put below an ORM, which still logs the statements and wraps their errors. An ORM sends a statement later than it is
 * asked to, so the application's ROLLBACK can overtake it, and only the server can tell whether the transaction is open.
 */
function sending(client: object, statements: readonly Statement[], end: End): object {
  end.listeners = endOfPgClient(client);
  return {
    query: async () => ({ rows: rowsIn(await sendPinned(client, [...REQUIRE_TRANSACTION, ...statements], end)) }),
  };
}

function inPostgresJs(sql: object, name: LibraryName, end: End, run: Run = (text) => call(sql, "unsafe", text)): Ask {
  if (hasAll(sql, ["reserve", "end"])) throw notATransaction(name);
  end.needsMark = true;
  return (statements) => inOneMessage([...REQUIRE_TRANSACTION, ...statements], run);
}

/** PGlite accepts statements while its ROLLBACK is running. */
function inPglite(tx: object, name: LibraryName): Ask {
  if (!hasAll(tx, ["rollback"])) throw notATransaction(name);
  return (statements) => inOneMessage([...REQUIRE_TRANSACTION, ...statements], (text) => call(tx, "exec", text));
}

/** A transaction of Drizzle does not know whether it has ended, so the driver below it decides. */
function inDrizzle(tx: object, end: End): AskAs {
  const driver = objectAt(tx, "session", "client");
  const run: Run = (...given) => runDrizzle(tx, ...given);
  const name = libraryNameOf(driver);
  if (name === "pg") return together(inDrizzleOverPg(tx, driver, end), driver);
  if (name === "postgres.js") return together(inPostgresJs(driver, "Drizzle", end, run));
  if (name === "PGlite") return together(inPglite(driver, "Drizzle"));
  if (!hasAll(tx, ["rollback"])) throw notATransaction("Drizzle");
  return apart(tx, run);
}

function inDrizzleOverPg(tx: object, client: object, end: End): Ask {
  requireOtherDriver(tx);
  if ("totalCount" in client) throw notATransaction("Drizzle");
  const [session, inSession] = [objectAt(tx, "session"), overriding(tx, "execute", "session")];
  if (!inSession) return inPgClient(client, "Drizzle", end);
  observe(client, end);
  return async (statements) => {
    const own: object = Object.create(session, { client: { value: sending(client, statements, end) } });
    return valuesIn(await runDrizzle(inSession(own), loggedText(statements)));
  };
}

/** Uses the client of `pg`, because `raw` takes each question mark for a placeholder. */
function inKnex(trx: object, end: End): Ask {
  if (propertyAt(trx, "isTransaction") !== true) throw notATransaction("Knex");
  requireMembers("Knex transaction", trx);
  const connect = (): Promise<object> => call(objectAt(trx, "client"), "acquireConnection") as Promise<object>;
  end.hold = async () => observe(await connect(), end);
  return async (statements) => {
    const client = await connect();
    if (call(trx, "isCompleted")) throw notOpen("Knex");
    return inPgClient(client, "Knex", end)(statements);
  };
}

function inTypeorm(given: object, end: End): Ask {
  const runner = hasAll(given, ["startTransaction"]) ? given : objectAt(given, "queryRunner");
  if (!hasAll(runner, ["query"])) throw notATransaction("TypeORM");
  if (propertyAt(runner, "isTransactionActive")) requireMembers("TypeORM query runner", runner);
  const withConnect = overriding(runner, "query", "connect");
  observe(objectAt(runner, "databaseConnection"), end);
  return async (statements) => {
    if (!propertyAt(runner, "isTransactionActive") || propertyAt(runner, "isReleased")) throw notOpen("TypeORM");
    const connect = async (): Promise<object> => sending((await call(runner, "connect")) as object, statements, end);
    return valuesIn(await call(withConnect?.(connect) ?? (await connect()), "query", loggedText(statements)));
  };
}

function inPrisma(tx: object, end: End): AskAs {
  if (hasAll(tx, ["$connect"])) throw notATransaction("Prisma");
  // A wrapper that hides the engine relies on the marks alone.
  if (propertyAt(tx, "_engine")) requireMembers("Prisma transaction", tx);
  const inScope = pinToPrismaScope(tx);
  return apart(tx, async (text, parameters) => {
    try {
      const rows = await inScope(() => runPrisma(tx, text, parameters));
      end.listeners ??= endOfPrismaTransaction(tx);
      return rows;
    } catch (error) {
      // Applications retry on P2034, but Prisma reports every failure of a raw query as P2010.
      const state = stateOf(error) ?? propertyAt(error, "meta", "code");
      if (propertyAt(error, "code") === "P2010" && CONFLICTS.includes(state))
        Reflect.set(Object(error), "code", "P2034");
      throw error;
    }
  });
}

/** Prisma 8 sends no query after it has ended the transaction or the savepoint. It does not notice a COMMIT in raw SQL. */
function inPrisma8(tx: object): AskAs {
  if (!("invalidated" in tx)) throw notATransaction("Prisma 8");
  const run = async (text: string, parameters?: string[]): Promise<unknown> => {
    try {
      return await call(tx, "query", prisma8Plan(tx, parameters ? text.split(PLACEHOLDER) : [text], parameters));
    } catch (error) {
      throw propertyAt(error, "code") === "RUNTIME.TRANSACTION_CLOSED" ? notOpen("Prisma 8", error) : error;
    }
  };
  return async (statements, pool, isMark) => {
    // A mark must keep its place among the application's statements, and is harmless outside of a transaction.
    if (isMark) return apart(tx, run)(statements, pool);
    await run(PROBE_TRANSACTION);
    // Prisma also fails a query that has run, if its rows arrive after the end.
    return apart(tx, run)(statements, pool).catch((error: unknown) => Promise.reject(endedDuringCall(error)));
  };
}

function inSequelize(transaction: object, end: End): AskAs {
  const run = sequelizeTransaction(transaction);
  end.hold = () => undefined;
  end.listeners = endOfSequelizeTransaction(outermostOf(transaction));
  return async (statements, pool) => {
    await run(PROBE_TRANSACTION);
    return apart(transaction, run)(statements, pool);
  };
}

function oneByOne(run: Run): Ask {
  return (statements) => runEach(statements, rowsBy(run));
}

function rowsBy(run: Run): (statement: Statement) => Promise<readonly object[]> {
  return async (statement) => rowsIn(await run(...argumentsOf(statement)));
}

/** The check for an open transaction must share its message, so postgres.js and PGlite get literals here. */
function inOneMessage(statements: readonly Statement[], run: Run): ReturnType<Ask> {
  return oneByOne(run)([asOneText(statements)]);
}

function valuesIn(result: unknown): readonly Row[] {
  return rowsIn(result).map((row) => Object.values(row));
}

/** PostgreSQL as a store that takes part in transactions. */

import { AyesError } from "../../../api/errors.js";
import type { DatabaseParticipant, Decider, SchemaOption } from "../../../api/participants.js";
import { requireOptions } from "../../../validation/options.js";
import { clientNameOf, describeClient, lookalikeOf } from "../application-transaction.js";
import { hasAll, propertyAt } from "../library-objects.js";
import { ANSWER_MS, type Database, noConnection } from "./connection.js";
import { CallbackDatabase } from "./drivers/callback-transaction.js";
import { libraryOf } from "./drivers/libraries.js";
import { type Pool, PoolDatabase } from "./drivers/pg-pool.js";
import type { TransactionOf } from "./drivers/transaction-of.js";
import { checkSchema, POSTGRES_RULES } from "./options.js";
import { PostgresParticipant } from "./participant.js";

const WANTED =
  "postgres() takes a pg Pool, or a postgres.js, Drizzle, Kysely, Knex, TypeORM or Prisma 5 to 7 instance for PostgreSQL";
/** The advice for the libraries that only the option `transaction` takes. */
const INSTEAD: Readonly<Record<string, string>> = {
  Sequelize: "pass a pg Pool for the same database. The option `transaction` still takes the transactions of Sequelize",
  "Prisma 8":
    "pass a pg Pool for the same database. The option `transaction` takes the `tx` of `db.transaction()`, and docs/integrations/orms.md shows how to use Prisma 8 in a transaction function",
};

type PoolOption = {
  /**
   * The `pg` pool or the postgres.js instance that `db` uses, for a library that hides it, such as Kysely. Ayes can then receive
   * notifications, and with `pg` also close connections that have stopped answering.
   */
  pool?: { readonly totalCount: number } | { readonly unsafe: unknown; readonly listen: unknown } | undefined;
};

/** Refuses all else when it is compiled. */
type Fitting<Given> = [TransactionOf<Given>] extends [never] ? typeof WANTED : unknown;

/**
 * Makes a PostgreSQL database the deciding database of every transaction that uses it, even if it could prepare
 * transactions. Ayes prepares the other participants first, and then commits this database together with a row in `ayes_decisions`.
 */
export function postgres<Given extends object>(
  db: Given & Fitting<Given>,
  options: { decides: true } & SchemaOption & PoolOption,
): Decider<TransactionOf<Given>>;
/**
 * Wraps a PostgreSQL database so that it can take part in transactions. `db` is a `pg` pool, or a postgres.js, Drizzle, Kysely,
 * Knex, TypeORM or Prisma 5 to 7 instance. `t.join` resolves with a client of the pool, or with that library's transaction object.
 *
 * If `max_prepared_transactions` is 0, which is PostgreSQL's default, the database cannot prepare transactions. It then becomes
 * the deciding database of each transaction that uses it. A transaction can include only one such database.
 *
 * @example
 * const db = await join({ orders: postgres(pool) });
 * await db.transaction(async (t) => {
 *   const orders = await t.join("orders");
 *   await orders.query("insert into orders (item) values ($1)", ["tea"]);
 * });
 */
export function postgres<Given extends object>(
  db: Given & Fitting<Given>,
  options?: { decides?: false } & SchemaOption & PoolOption,
): DatabaseParticipant<TransactionOf<Given>>;
export function postgres(db: object, options: { decides?: boolean } & SchemaOption & PoolOption = {}): object {
  requireOptions("postgres", options, { ...POSTGRES_RULES, pool: "checked" });
  const database = databaseOf(db, options.pool);
  const participant = new PostgresParticipant(database, checkSchema(options.schema));
  return options.decides ? participant.decider : participant;
}

function isPool(given: unknown): given is Pool {
  return "totalCount" in Object(given) && hasAll(Object(given), ["connect", "query"]);
}

/** Makes transactions and statements wait in front of a full pool. Some libraries show only when a transaction has begun, so that counts too. */
function bounded(database: Database<object>): Database<object> {
  // A statement may have to share the connection of the transaction for which all requests wait.
  if (database.isSingle) return database;
  const { requests } = database.openTransactions;
  const [begin, run] = [database.begin.bind(database), database.run.bind(database)];
  const whenRoom = <Answer>(withinMs: number, send: () => Promise<Answer>): Promise<Answer> =>
    requests.whenRoom(withinMs, send, () => noConnection(database, withinMs));
  database.begin = (settings, options) => whenRoom(options.deadlineMs, () => requests.track(begin(settings, options)));
  database.run = (statement, withinMs) => whenRoom(Math.max(ANSWER_MS, withinMs ?? 0), () => run(statement, withinMs));
  return database;
}

function databaseOf(db: unknown, pool: unknown): Database<object> {
  if (pool !== undefined && !isPool(pool) && !hasAll(Object(pool), ["unsafe", "listen", "reserve"])) {
    throw new AyesError("invalid", "the option pool of postgres() is not a pg Pool or a postgres.js instance", {
      next: "pass the pool that your library uses, or leave the option out",
    });
  }
  const lookalike = lookalikeOf(Object(db));
  // Bun's client begins transactions as postgres.js does. Its first versions had no other adapter.
  const isBun = lookalike === "Bun's SQL" && (propertyAt(db, "options", "adapter") ?? "postgres") === "postgres";
  if (Object(db) === db && (!lookalike || isBun)) {
    const library = libraryOf(db as object, pool as object | undefined);
    if (library) return bounded(new CallbackDatabase(library));
    if (isPool(db)) return bounded(new PoolDatabase(db));
  }
  const next = INSTEAD[String(clientNameOf(db))];
  throw new AyesError("invalid", `${WANTED}, not ${describeClient(db)}`, next ? { next } : {});
}

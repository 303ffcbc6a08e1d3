/** Libraries with transactions of their own, told apart by their shape: how each begins one, and runs a text in it. */

import { AyesError } from "../../../api/errors.js";
import type { BranchOptions } from "../../../api/participants.js";
import { call, hasAll, objectAt, propertyAt, runKysely, runPrisma } from "../../database/library-objects.js";
import type { Gate } from "../../database/statement-gate.js";
import { SHARED } from "../check.js";
import type { Answer, SchemaTool } from "../connection.js";
import { plainly } from "../errors.js";
import type { Library } from "./callback-transaction.js";
import { beginDrizzle, poolOfDrizzle, runDrizzle } from "./drizzle.js";
import { beginKnex, guardKnex, runKnex } from "./knex.js";
import { type Guard, guardDrizzle, guardKysely, guardPostgresJs, guardTypeorm } from "./library-guards.js";
import { isWaitedFor } from "./pg-pool.js";
import { guardAgainstErrorEvents } from "./pg-pool-errors.js";
import { beginPrisma, guardPrisma, watchPrisma } from "./prisma.js";
import { sparesOf } from "./spare-connections.js";

type Work = (tx: object) => Promise<void>;

type Way = {
  /** Names that only this library has together. */
  shape: readonly string[];
  schemaTool?: SchemaTool;
  begin(db: object, work: Work, options: BranchOptions, gate: Gate): unknown;
  /** Runs a text in a transaction, or outside of any. */
  run(at: object, text: string, parameters?: string[]): unknown;
  guard: Guard;
  /** Whether the object is visibly a single connection or an open transaction. `check` finds the other cases. */
  isShared?(db: object): boolean;
  /** Finds its pool, where it shows one. */
  poolOf?(db: object): unknown;
};

const WAYS: Readonly<Record<string, Way>> = {
  prisma: {
    shape: ["$transaction", "$queryRawUnsafe"],
    schemaTool: "Prisma",
    begin: beginPrisma,
    run: runPrisma,
    guard: guardPrisma,
    isShared: (db) => !hasAll(db, ["$extends"]),
  },
  typeorm: {
    shape: ["createQueryRunner", "transaction", "query"],
    begin: (db, work, { isolation }) =>
      isolation ? call(db, "transaction", isolation.toUpperCase(), work) : call(db, "transaction", work),
    run: runTypeorm,
    guard: guardTypeorm,
    poolOf: (db) => propertyAt(db, "driver", "master"),
  },
  drizzle: {
    // The last one is known to PostgreSQL alone.
    shape: ["transaction", "execute", "refreshMaterializedView"],
    schemaTool: "Drizzle",
    begin: (db, work, { isolation }) => beginDrizzle(db, work, isolation && { isolationLevel: isolation }),
    run: runDrizzle,
    guard: guardDrizzle,
    isShared: (db) => hasAll(db, ["rollback"]) || isOneConnection(Object(Reflect.get(db, "$client"))),
    poolOf: poolOfDrizzle,
  },
  kysely: {
    shape: ["selectFrom", "transaction", "executeQuery"],
    begin: (db, work, { isolation }) => {
      const transaction = call(db, "transaction") as object;
      return call(
        isolation ? (call(transaction, "setIsolationLevel", isolation) as object) : transaction,
        "execute",
        work,
      );
    },
    run: runKysely,
    isShared: isTransaction,
    guard: guardKysely,
  },
  knex: {
    shape: ["raw", "transaction", "transactionProvider"],
    begin: (db, work, { isolation }) => beginKnex(db, work, isolation && { isolationLevel: isolation }),
    run: runKnex,
    guard: guardKnex,
    isShared: isTransaction,
    poolOf: (db) => propertyAt(db, "client", "pool"),
  },
  postgresJs: {
    shape: ["begin", "unsafe", "reserve"],
    begin: (db, work, { isolation }) => call(db, "begin", isolation ? `isolation level ${isolation}` : "", work),
    run: (at, ...given) => call(at, "unsafe", ...given),
    guard: guardPostgresJs,
  },
};

/** TypeORM answers an UPDATE or a DELETE with its rows and their count. */
async function runTypeorm(at: object, text: string, parameters?: string[]): Promise<unknown> {
  const result = await call(at, "query", text, parameters);
  return Array.isArray(result) && Array.isArray(result[0]) ? result[0] : result;
}

function isTransaction(db: object): boolean {
  return Reflect.get(db, "isTransaction") === true;
}

/** Recognizes a client of `pg`, and a reserved connection or a transaction of postgres.js. */
function isOneConnection(client: object): boolean {
  const isOfPostgresJs = hasAll(client, ["unsafe"]) && (hasAll(client, ["release"]) || hasAll(client, ["savepoint"]));
  return isOfPostgresJs || (hasAll(client, ["query", "escapeIdentifier"]) && !("totalCount" in client));
}

/** Finds how the library works that has made this object; undefined when it is none of those. `pool` is the option of `postgres`. */
export function libraryOf<Tx extends object>(db: object, pool?: object): Library<Tx> | undefined {
  const way = Object.values(WAYS).find(({ shape }) => hasAll(db, shape));
  if (way?.isShared?.(db)) throw new AyesError("invalid", `postgres(): ${SHARED.says}`, { next: SHARED.next });
  if (way === WAYS.prisma) watchPrisma(db);
  const describesFirst =
    way === WAYS.postgresJs || (way === WAYS.drizzle && hasAll(objectAt(db, "session", "client"), ["unsafe"]));
  const poolInUse = (): unknown => pool ?? way?.poolOf?.(db);
  // TypeORM creates its pool in `initialize`, which can come later and more than once.
  const use = <Result>(work: () => Promise<Result>): Promise<Result> => {
    guardAgainstErrorEvents(poolInUse());
    return plainly(work);
  };
  return (
    way && {
      transaction: (work, options, gate) => use(async () => way.begin(db, (tx) => work(tx as Tx), options, gate)),
      run: (tx, ...given) => use(async () => answerIn(await way.run(tx ?? db, ...given))),
      guard: (tx, gate) => way.guard(tx, gate) as Tx,
      spares: () => sparesOf(pool ?? db),
      schemaTool: way.schemaTool,
      describesFirst,
      mayBeBinary: !describesFirst,
      isExhausted: () => isWaitedFor(poolInUse()),
    }
  );
}

/** Some libraries answer with rows, some with an object that holds them. */
function answerIn(result: unknown): Answer {
  const { rows, command } = (result ?? {}) as Partial<Answer>;
  return { rows: rows ?? (Array.isArray(result) ? result : []), command };
}

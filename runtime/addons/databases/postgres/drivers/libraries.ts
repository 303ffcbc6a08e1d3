/** Libraries with transactions of their own, told apart by their shape: how each begins one, and runs a text in it. */

import { AyesError } from "../../../../api/errors.js";
import type { BranchOptions } from "../../../../api/participants.js";
import type { Gate } from "../../../../participants/sql-branch/statement-gate.js";
import { call, hasAll, objectAt, propertyAt, runKysely, runPrisma } from "../../library-objects.js";
import { OpenTransactions } from "../../open-transactions.js";
import { SHARED } from "../check.js";
import type { Answer, SchemaTool } from "../connection.js";
import { plainly } from "../errors.js";
import { type Library, OUTCOME_UNKNOWN, type TransactionOptions } from "./callback-session.js";
import { beginDrizzle, poolOfDrizzle, runDrizzle } from "./drizzle.js";
import { beginKnex, guardKnex, runKnex } from "./knex.js";
import { type Guard, guardDrizzle, guardKysely, guardPostgresJs, guardTypeorm } from "./library-guards.js";
import { isWaitedFor } from "./pg-pool.js";
import { guardAgainstErrorEvents } from "./pg-pool-errors.js";
import {
  type Pin,
  type PinRequest,
  pinDrizzle,
  pinKnex,
  pinKysely,
  pinPostgresJs,
  pinPrisma,
  pinTypeorm,
} from "./pinning.js";
import { beginPrisma, guardPrisma, poolOfPrisma, watchPrisma } from "./prisma.js";
import { sparesOf } from "./spare-connections.js";
import { confirmRollback, countOpenLoans } from "./transaction-status.js";

type Work = (tx: object) => Promise<void>;

type Way = {
  /** Names that only this library has together. */
  shape: readonly string[];
  schemaTool?: SchemaTool;
  begin(db: object, work: Work, options: TransactionOptions, gate: Gate): unknown;
  /** Runs a text in a transaction, or outside of any. */
  run(at: object, text: string, parameters?: string[]): unknown;
  guard: Guard;
  /** Whether the object is visibly a single connection or an open transaction. `check` finds the other cases. */
  isShared?(db: object): boolean;
  /** Finds its pool, where it shows one. */
  poolOf?(db: object): unknown;
  /** Returns undefined if this object does not let Ayes choose the connection. */
  pinOf(request: PinRequest): Pin | undefined;
};

const WAYS: Readonly<Record<string, Way>> = {
  prisma: {
    shape: ["$transaction", "$queryRawUnsafe"],
    schemaTool: "Prisma",
    begin: beginPrisma,
    run: runPrisma,
    guard: guardPrisma,
    isShared: (db) => !hasAll(db, ["$extends"]),
    poolOf: poolOfPrisma,
    pinOf: pinPrisma,
  },
  typeorm: {
    shape: ["createQueryRunner", "transaction", "query"],
    begin: beginTypeorm,
    run: runTypeorm,
    guard: guardTypeorm,
    poolOf: (db) => propertyAt(db, "driver", "master"),
    pinOf: pinTypeorm,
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
    pinOf: pinDrizzle,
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
    pinOf: pinKysely,
  },
  knex: {
    shape: ["raw", "transaction", "transactionProvider"],
    begin: (db, work, { isolation }) => beginKnex(db, work, isolation && { isolationLevel: isolation }),
    run: runKnex,
    guard: guardKnex,
    isShared: isTransaction,
    poolOf: (db) => propertyAt(db, "client", "pool"),
    pinOf: pinKnex,
  },
  postgresJs: {
    shape: ["begin", "unsafe", "reserve"],
    begin: (db, work, { isolation }) => call(db, "begin", isolation ? `isolation level ${isolation}` : "", work),
    run: (at, ...given) => call(at, "unsafe", ...given),
    guard: guardPostgresJs,
    pinOf: pinPostgresJs,
  },
};

/** TypeORM calls the hooks of a rollback whenever the callback fails in an active transaction. An unknown outcome must call no hook. */
function beginTypeorm(db: object, work: Work, { isolation }: BranchOptions): unknown {
  const run: Work = (manager) =>
    work(manager).catch(async (error: unknown) => {
      if (error !== OUTCOME_UNKNOWN) throw error;
      Reflect.set(objectAt(manager, "queryRunner"), "isTransactionActive", false);
      await call(manager, "query", "rollback");
      throw error;
    });
  return isolation ? call(db, "transaction", isolation.toUpperCase(), run) : call(db, "transaction", run);
}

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
  if (!way) return undefined;
  if (way.isShared?.(db)) throw new AyesError("invalid", `postgres(): ${SHARED.says}`, { next: SHARED.next });
  if (way === WAYS.prisma) watchPrisma(db);
  const describesFirst =
    way === WAYS.postgresJs || (way === WAYS.drizzle && hasAll(objectAt(db, "session", "client"), ["unsafe"]));
  const poolInUse = (): unknown => pool ?? way.poolOf?.(db);
  // TypeORM creates its pool in `initialize`, which can come later and more than once.
  const use = <Result>(work: () => Promise<Result>): Promise<Result> => {
    guardAgainstErrorEvents(poolInUse());
    return plainly(work);
  };
  const open = new OpenTransactions();
  const pinOf = (isTransaction: boolean): Pin | undefined =>
    way.pinOf({ db, pool: poolInUse(), open, isTransaction, run: async (at, text) => (await run(at, text)).rows });
  const run = async (at: object, text: string, parameters?: string[]): Promise<Answer> =>
    answerIn(await way.run(at, text, parameters));
  // The chain leaves an empty transaction for the library's own ROLLBACK.
  const confirming =
    (work: Work): Work =>
    async (tx) => {
      try {
        await work(tx);
      } catch (error) {
        if (!describesFirst) await confirmRollback(() => way.run(tx, "rollback and chain"));
        throw error;
      }
    };
  return {
    transaction: (given, options, gate) =>
      use(async () => {
        const [pin, work] = [pinOf(true), given as Work];
        return pin
          ? pin(async (at) => way.begin(at, work, options, gate))
          : way.begin(db, confirming(work), options, gate);
      }),
    run: (tx, ...given) => use(() => run(tx ?? db, ...given)),
    runIdle: (...given) => use(() => pinOf(false)?.((at) => run(at, ...given)) ?? run(db, ...given)),
    canPin: (isTransaction) => pinOf(isTransaction) !== undefined,
    countOpenLoans: () => countOpenLoans(poolInUse()),
    openTransactions: open,
    guard: (tx, gate) => way.guard(tx, gate) as Tx,
    spares: () => sparesOf(pool ?? db),
    schemaTool: way.schemaTool,
    describesFirst,
    mayBeBinary: !describesFirst,
    isExhausted: () => isWaitedFor(poolInUse()),
  };
}

/** Some libraries answer with rows, some with an object that holds them. */
function answerIn(result: unknown): Answer {
  const { rows, command } = (result ?? {}) as Partial<Answer>;
  return { rows: rows ?? (Array.isArray(result) ? result : []), command };
}

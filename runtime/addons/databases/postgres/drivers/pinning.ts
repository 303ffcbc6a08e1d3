/** How each library is made to use a connection that Ayes has chosen, because that connection has no open transaction. */

import { AyesError } from "../../../../api/errors.js";
import { deferred } from "../../../../async/deferred.js";
import { call, hasAll, objectAt, originalMethodOf, propertyAt } from "../../library-objects.js";
import type { OpenTransactions } from "../../open-transactions.js";
import { drizzleOver, poolOfDrizzle } from "./drizzle.js";
import { type Borrowed, queryPool, releaseAfterFailure, settingOf, takeIdle } from "./pg-idle-client.js";
import { isPgPool } from "./pg-pool-errors.js";
import { sparesOf } from "./spare-connections.js";
import { confirmRollback, probeTransaction } from "./transaction-status.js";

/** Calls `use` with an object that runs transactions and statements as `db` does, but on such a connection. */
export type Pin = <Result>(use: (at: object) => Promise<Result>) => Promise<Result>;

export type PinRequest = {
  db: object;
  pool: unknown;
  open: OpenTransactions;
  /** Whether `use` will run a transaction, or else a single statement. */
  isTransaction: boolean;
  run(at: object, text: string): Promise<readonly object[]>;
};

const plainKnexes = new WeakMap<object, unknown>();

/** Drizzle takes the client itself, so a wrapper that bypasses our pool does not occupy two clients. */
export function pinDrizzle(request: PinRequest): Pin | undefined {
  const { db, open } = request;
  const pool = poolOfDrizzle(db);
  if (!isPgPool(pool)) return hasAll(pool, ["exec"]) ? pinSingle(request) : pinPostgresJs(request, pool);
  // Like Drizzle, this passes no callback, because applications wrap only that form of `connect`.
  const borrow = async (): Promise<Borrowed> => {
    const client = (await call(pool, "connect")) as object;
    const original = { release: propertyAt(client, "release") };
    return { client, release: (isLost) => void call(Object.assign(client, original), "release", isLost) };
  };
  return (use) => {
    let taken: Borrowed | undefined;
    const connect = async (): Promise<object> => {
      taken = await takeIdle(borrow, open, pool);
      // Drizzle releases a client whose ROLLBACK has failed, and keeps a client whose BEGIN has failed.
      return Object.assign(taken.client, { release: () => undefined });
    };
    const query = (...given: unknown[]): Promise<unknown> => queryPool(pool, open, ...given);
    const own: object = Object.create(pool, { connect: { value: connect }, query: { value: query } });
    return releasing(
      request,
      () => taken,
      () => use(drizzleOver(db, own)).catch(throwUnwrapped),
    );
  };
}

/** Drizzle wraps each error of its pool, including our refusal. */
function throwUnwrapped(error: unknown): never {
  const cause = propertyAt(error, "cause");
  throw cause instanceof AyesError && !(error instanceof AyesError) ? cause : error;
}

export function pinKnex(request: PinRequest): Pin | undefined {
  const { db, isTransaction } = request;
  // A copy has the library's own methods. A wrapper might not pass our connection on.
  if (!plainKnexes.has(db)) plainKnexes.set(db, hasAll(db, ["withUserParams"]) && call(db, "withUserParams", {}));
  if (isTransaction && propertyAt(plainKnexes.get(db), "transaction") !== Reflect.get(db, "transaction"))
    return undefined;
  const owner = objectAt(db, "client");
  return pinClient(request, async () => {
    const client = (await call(owner, "acquireConnection")) as object;
    const at = {
      client: owner,
      transaction: (work: unknown, config?: object) => call(db, "transaction", work, { ...config, connection: client }),
      raw: (...given: unknown[]) => call(call(db, "raw", ...given) as object, "connection", client),
    };
    const release = (isLost?: boolean): void => {
      // Knex would notice the end of the connection only after it had lent the client again.
      if (isLost) Reflect.set(client, "__knex__disposed", "its transaction has not ended");
      Reflect.deleteProperty(client, "__knexTxId");
      call(owner, "releaseConnection", client);
    };
    return { client, at, release };
  });
}

export function pinTypeorm(request: PinRequest): Pin | undefined {
  if ([request.db, objectAt(request.db, "manager")].some((db) => replacesTransaction({ ...request, db })))
    return undefined;
  return pinClient(request, async () => {
    const runner = call(request.db, "createQueryRunner") as object;
    const client = (await call(runner, "connect")) as object;
    const manager = objectAt(runner, "manager");
    const at: object = request.isTransaction ? Object.create(request.db, { manager: { value: manager } }) : manager;
    return { client, at, release: () => void call(runner, "release") };
  });
}

/** Prisma lends no connection without a transaction, so single statements go to its pool. That pool ends with `$disconnect`. */
export function pinPrisma({ pool, open, isTransaction }: PinRequest): Pin | undefined {
  if (isTransaction || !isPgPool(pool) || propertyAt(pool, "ending")) return undefined;
  // Prisma ignores the type parsers of its pool too.
  const types = { getTypeParser: () => String };
  const $queryRawUnsafe = (text: string, ...values: string[]): unknown =>
    queryPool(pool, open, { text, values, types });
  return (use) => use({ $queryRawUnsafe });
}

/** Kysely hides the client of its driver, so each use costs a query. Ayes cannot close that client either. */
export function pinKysely(request: PinRequest): Pin | undefined {
  const { db, pool, open, isTransaction, run } = request;
  if (replacesTransaction(request)) return undefined;
  const take = (): Promise<{ at: object; key: object; isInTransaction(): Promise<boolean>; release(): void }> =>
    new Promise((resolve, reject) => {
      const hold = async (at: object): Promise<void> => {
        const { promise, resolve: release } = deferred();
        const key = (await call(
          call(at, "getExecutor") as object,
          "provideConnection",
          async (one: object) => one,
        )) as object;
        const isInTransaction = (): Promise<boolean> =>
          probeTransaction((text) => run(at, text)).catch((error: unknown) => {
            release();
            throw error;
          });
        resolve({ at, key, isInTransaction, release });
        await promise;
      };
      (call(call(db, "connection") as object, "execute", hold) as Promise<void>).catch(reject);
    });
  return async (use) => {
    const { connection, releaseSkipped } = await open.skip(() => open.requests.track(take()), settingOf(pool, "max"));
    const release = (): void => {
      connection.release();
      releaseSkipped();
    };
    const rollBack = async (): Promise<unknown> =>
      (await probeTransaction((text) => run(connection.at, text))) && run(connection.at, "rollback");
    try {
      const result = await use(connection.at);
      release();
      return result;
    } catch (error) {
      if (isTransaction) void confirmRollback(rollBack).then(release);
      else release();
      throw error;
    }
  };
}

/**
 * Version 4 keeps no transaction in a pool of several connections. Version 3 does, and a busy pool may never answer its `reserve`. Other
 * drivers of this shape are taken as they are.
 */
export function pinPostgresJs(request: PinRequest, sql: object = request.db): Pin | undefined {
  const options = objectAt(sql, "options");
  if (propertyAt(options, "max") === 1) return pinSingle(request);
  return "max_pipeline" in options && !("query_timeout" in options) ? undefined : (use) => use(request.db);
}

/** For a database with one connection, which is refused while it has a transaction that the library has not begun. */
export function pinSingle({ db, open, run }: Pick<PinRequest, "db" | "open" | "run">): Pin {
  const only = { key: db, isInTransaction: () => probeTransaction((text) => run(db, text)), release: () => undefined };
  return async (use) => {
    await open.skip(async () => only, 1);
    return use(db);
  };
}

function pinClient(request: PinRequest, borrow: () => Promise<Borrowed & { at: object }>): Pin {
  return async (use) => {
    const taken = await takeIdle(borrow, request.open, request.pool);
    return releasing(
      request,
      () => taken,
      () => use(taken.at),
    );
  };
}

async function releasing<Result>(
  { db, isTransaction }: PinRequest,
  takenOf: () => Borrowed | undefined,
  use: () => Promise<Result>,
): Promise<Result> {
  try {
    const result = await use();
    takenOf()?.release();
    return result;
  } catch (error) {
    const taken = takenOf();
    if (taken && isTransaction) await releaseAfterFailure(taken, sparesOf(db).watchdog);
    else taken?.release();
    throw error;
  }
}

/** A subclass or a wrapper that replaces the method `transaction` expects it to be called, and then chooses the connection. */
function replacesTransaction({ db, isTransaction }: PinRequest): boolean {
  return isTransaction && Reflect.get(db, "transaction") !== originalMethodOf(db, "transaction");
}

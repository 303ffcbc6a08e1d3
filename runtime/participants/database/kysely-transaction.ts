/** Runs our statements in a transaction that the application has begun with Kysely, on any database. */

import { notATransaction, notOpen } from "./application-transaction.js";
import { call, kyselyQuery, propertyAt } from "./library-objects.js";

/** Hands a statement to the driver before it returns. */
export type KyselyRun = (text: string, parameters?: readonly string[]) => Promise<readonly object[]>;
export type UseKysely = <Result>(work: (run: KyselyRun) => Promise<Result>) => Promise<Result>;

const ENDED = /^Transaction is already (?:committed|committing|rolled back)/;
const ENDS = /^(?:commit|rollback)$/;

/**
 * Returns a function that lends the transaction's connection, while the application's other queries wait. Older versions of Kysely also
 * lend it after the transaction has ended, so `work` must first ask the database whether a transaction is open.
 */
export function kyselyTransaction(trx: object, onConnection?: (connection: object) => void): UseKysely {
  if (propertyAt(trx, "isTransaction") !== true) throw notATransaction("Kysely");
  return async <Result>(work: (run: KyselyRun) => Promise<Result>): Promise<Result> => {
    if (propertyAt(trx, "isCommitted") || propertyAt(trx, "isRolledBack")) throw notOpen("Kysely");
    try {
      const executor = call(trx, "getExecutor") as object;
      const use = (connection: object): Promise<Result> => {
        onConnection?.(connection);
        return untilEnd(connection, work);
      };
      return (await call(executor, "provideConnection", use)) as Result;
    } catch (error) {
      throw ENDED.test(String(propertyAt(error, "message"))) ? notOpen("Kysely", error) : error;
    }
  };
}

/** The method to call from its replacement. The connection of `t.join` is a proxy, whose method would call the replacement again. */
export function executeQueryOf(connection: object): (...given: unknown[]) => unknown {
  return (
    Object.getOwnPropertyDescriptor(connection, "executeQuery")?.value ?? Object.getPrototypeOf(connection).executeQuery
  );
}

/** Older versions of Kysely send COMMIT and ROLLBACK without waiting for `work`, whose next statement would then commit by itself. */
async function untilEnd<Result>(connection: object, work: (run: KyselyRun) => Promise<Result>): Promise<Result> {
  const execute = executeQueryOf(connection);
  let hasEnded = false;
  Reflect.set(connection, "executeQuery", function (this: object, ...given: unknown[]): unknown {
    hasEnded ||= ENDS.test(String(propertyAt(given[0], "sql")));
    return Reflect.apply(execute, this, given);
  });
  try {
    return await work(async (text, parameters) => {
      if (hasEnded) throw notOpen("Kysely");
      return ((await call(connection, "executeQuery", kyselyQuery(text, parameters))) as { rows: readonly object[] })
        .rows;
    });
  } finally {
    Reflect.set(connection, "executeQuery", execute);
  }
}

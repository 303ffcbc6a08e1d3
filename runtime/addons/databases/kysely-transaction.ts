/** Runs our statements in a transaction that the application has begun with Kysely, on any database. */

import { notATransaction, notOpen } from "./application-transaction.js";
import { call, kyselyQuery, propertyAt } from "./library-objects.js";
import { TransactionPin } from "./transaction-pin.js";

/** Hands a statement to the driver before it returns. */
export type KyselyRun = (text: string, parameters?: readonly string[]) => Promise<readonly object[]>;
export type UseKysely = <Result>(work: (run: KyselyRun) => Promise<Result>) => Promise<Result>;

const ENDED = /^Transaction is already (?:committed|committing|rolled back)/;

/**
 * Returns a function that lends the transaction's connection, while the application's other queries wait. Older versions of Kysely also
 * lend it after the transaction has ended, so `work` must first ask the database whether a transaction is open.
 */
export function kyselyTransaction(trx: object, onConnection?: (connection: object) => void): UseKysely {
  if (propertyAt(trx, "isTransaction") !== true) throw notATransaction("Kysely");
  const pin = new TransactionPin("Kysely");
  return async <Result>(work: (run: KyselyRun) => Promise<Result>): Promise<Result> => {
    if (propertyAt(trx, "isCommitted") || propertyAt(trx, "isRolledBack")) throw notOpen("Kysely");
    try {
      const executor = call(trx, "getExecutor") as object;
      const use = (connection: object): Promise<Result> => {
        pin.observe(connection, ["executeQuery"]);
        onConnection?.(connection);
        return work(async (text, parameters) => {
          // Older versions of Kysely send COMMIT and ROLLBACK without waiting for `work`.
          pin.requireOpen();
          return ((await call(connection, "executeQuery", kyselyQuery(text, parameters))) as { rows: object[] }).rows;
        });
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

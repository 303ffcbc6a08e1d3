/**
 * Runs our statements through the raw queries of Knex and TypeORM. Each query takes the same number of steps to reach the driver, so
 * statements that are passed without an `await` between them stay together. The libraries' events tell the pin what else is sent.
 */

import { notATransaction, notOpen, unsupported } from "../../application-transaction.js";
import { call, hasAll, objectAt, propertyAt } from "../../library-objects.js";
import { History, TransactionPin } from "../../transaction-pin.js";
import { FORM } from "./pools.js";

type Run = (text: string) => Promise<unknown>;

/** By the transaction of Knex, or by the query runner of TypeORM. */
const histories = new WeakMap<object, History>();

const SUBSCRIBER = {
  beforeQuery: ({ queryRunner, query }: { queryRunner: object; query: string }): void =>
    histories.get(queryRunner)?.noteStatement(query),
};

function historyOf(owner: object): History {
  return histories.getOrInsertComputed(owner, () => new History());
}

/** `raw` takes each question mark for a placeholder. Our statements have none, because the dialect writes such a text as bytes. */
export function throughKnex(trx: object): Run {
  if (propertyAt(trx, "isTransaction") !== true) throw notATransaction("Knex");
  if (!histories.has(trx)) call(trx, "on", "query", (query: object) => historyOf(trx).noteStatement(query));
  const pin = new TransactionPin("Knex", historyOf(trx));
  const requireOpen = (): void => {
    if (call(trx, "isCompleted")) throw notOpen("Knex");
    pin.requireOpen();
  };
  return async (text) => {
    let result: unknown;
    const raw = call(call(trx, "raw", text) as object, "options", { ...FORM, rowsAsArray: false }) as object;
    call(raw, "on", "query", requireOpen);
    // The application's `postProcessResponse` may change what the query resolves with.
    call(raw, "on", "query-response", (_: unknown, { response }: { response: unknown[] }) => ([result] = response));
    await raw;
    return result;
  };
}

/** A query runner serves one transaction after another, and has no object for a nested transaction. */
export function throughTypeorm(given: object): Run {
  const runner = hasAll(given, ["startTransaction"]) ? given : objectAt(given, "queryRunner");
  if (!hasAll(runner, ["query"])) throw notATransaction("TypeORM");
  const broadcaster = objectAt(runner, "broadcaster");
  if (!hasAll(broadcaster, ["broadcastBeforeQueryEvent"]))
    throw unsupported("TypeORM without query events", "MariaDB or MySQL", "use TypeORM 0.3.18 to 1.x");
  const source = propertyAt(runner, "dataSource") ?? propertyAt(runner, "connection");
  const subscribers = propertyAt(source, "subscribers") as object[];
  if (!subscribers.includes(SUBSCRIBER)) subscribers.push(SUBSCRIBER);
  const pin = new TransactionPin("TypeORM", historyOf(runner));
  // An asynchronous subscriber of the application could change the order of our statements.
  const withoutSubscribers: object = Object.create(broadcaster, {
    broadcastBeforeQueryEvent: { value: () => pin.requireOpen() },
    broadcastAfterQueryEvent: { value: () => undefined },
  });
  // The runner must connect by itself, because nobody would release a connection of the derived object.
  const overrides = { broadcaster: { value: withoutSubscribers }, connect: { value: () => call(runner, "connect") } };
  return async (text) => {
    if (!propertyAt(runner, "isTransactionActive") || propertyAt(runner, "isReleased")) throw notOpen("TypeORM");
    return call(Object.create(runner, overrides), "query", text);
  };
}

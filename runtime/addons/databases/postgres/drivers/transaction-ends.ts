/**
 * Learns from the library when a transaction of the application ends, without sending anything. A NOTIFY inside the transaction would
 * hold one lock of the whole server during the commit's flush, and would keep the application from preparing the transaction.
 */

import { notOpen } from "../../application-transaction.js";
import type { EndListener, TransactionEnd } from "../../connections.js";
import { executeQueryOf } from "../../kysely-transaction.js";
import { call, hasAll, objectAt, PRISMA_ID, PRISMA_SCOPE, prismaScopesOf, propertyAt } from "../../library-objects.js";

/** The listeners for the end of one transaction. */
export type EndListeners = Set<EndListener>;

/** How the statements begin that end a transaction. */
const ENDING = /^\s*(?:(commit|end)|(prepare transaction)|(?:rollback|abort)(?!.*\bto\b))\b/is;
/** More transactions than a pool has connections. */
const MAX_OPEN = 2000;

/** `scopes` has an entry for the transaction and for each nested one that is open. `sent` settles after our nested statements. */
type PrismaTransaction = {
  listeners: EndListeners;
  scopes: readonly unknown[];
  undoneScopes: Set<unknown>;
  sent?: Promise<unknown>;
};

/** By the connection of `pg`, by our replacement for the method of a connection of Kysely, or by the transaction of Sequelize. */
const byConnection = new WeakMap<object, EndListeners>();
const byPrismaEngine = new WeakMap<object, Map<unknown, PrismaTransaction>>();

function report(listeners: EndListeners, end: TransactionEnd): void {
  for (const listener of listeners) listener(end);
  listeners.clear();
}

/** Undefined for `pg-native`, which hides the protocol. */
export function endOfPgClient(client: object): EndListeners | undefined {
  const connection = objectAt(client, "connection");
  const known = byConnection.get(connection);
  if (known || !hasAll(connection, ["on"])) return known;
  const listeners: EndListeners = new Set();
  byConnection.set(connection, listeners);
  call(connection, "on", "commandComplete", ({ text }: { text: string }) => {
    if (text === "COMMIT") report(listeners, "committed");
    else if (text === "PREPARE TRANSACTION") report(listeners, "unknown");
  });
  // The tag ROLLBACK can also stand for a savepoint, and a commit that fails has no tag.
  call(connection, "on", "readyForQuery", ({ status }: { status: string }) => {
    if (status === "I") report(listeners, "rolled back");
  });
  return listeners;
}

/** Kysely hides the client of its driver, but sends COMMIT through this method. */
export function endOfKyselyConnection(connection: object): EndListeners {
  const execute = executeQueryOf(connection);
  const known = byConnection.get(execute);
  if (known) return known;
  const listeners: EndListeners = new Set();
  function executeQuery(this: object, ...given: unknown[]): unknown {
    const answer = Reflect.apply(execute, this, given);
    const ending = listeners.size > 0 && ENDING.exec(String(propertyAt(given[0], "sql")));
    if (ending) reportAfter(answer, listeners, ending[1] ? "committed" : ending[2] ? "unknown" : "rolled back");
    return answer;
  }
  byConnection.set(executeQuery, listeners);
  Reflect.set(connection, "executeQuery", executeQuery);
  return listeners;
}

/** Takes the outermost transaction. Sequelize also calls the hook after a COMMIT that has failed, which costs the workers one poll. */
export function endOfSequelizeTransaction(transaction: object): EndListeners {
  const known = byConnection.get(transaction);
  if (known) return known;
  const listeners: EndListeners = new Set();
  byConnection.set(transaction, listeners);
  call(transaction, "afterCommit", () => report(listeners, "committed"));
  return listeners;
}

/** Prisma hides its connection, but ends each transaction through a method of its engine. */
export function endOfPrismaTransaction(tx: object): EndListeners | undefined {
  return prismaTransactionOf(tx)?.listeners;
}

/** After the rollback of a nested transaction, Prisma would run the remaining statements of a call in the outer transaction. */
export function pinToPrismaScope(tx: object): (send: () => unknown) => unknown {
  const nested = prismaScopesOf(tx).slice(1);
  const transaction = nested.length > 0 && prismaTransactionOf(tx);
  return (send) => {
    if (!transaction) return send();
    if (nested.some((scope) => transaction.undoneScopes.has(scope))) throw notOpen("Prisma");
    const answer = Promise.resolve(send());
    transaction.sent = Promise.allSettled([transaction.sent, answer]).then(() => undefined);
    return answer;
  };
}

function prismaTransactionOf(tx: object): PrismaTransaction | undefined {
  const [engine, scope] = [objectAt(tx, "_engine"), Reflect.get(tx, PRISMA_SCOPE)];
  const id: unknown = Reflect.get(tx, PRISMA_ID) ?? propertyAt(scope, "txId");
  if (id === undefined || !hasAll(engine, ["transaction"])) return undefined;
  const open = byPrismaEngine.get(engine) ?? watchPrismaEngine(engine);
  // A transaction that has ended before its send or its nested transaction would stay here for ever.
  if (open.size >= MAX_OPEN) open.delete(open.keys().next().value);
  return open.getOrInsertComputed(id, () => ({
    listeners: new Set(),
    scopes: prismaScopesOf(tx),
    undoneScopes: new Set(),
  }));
}

function watchPrismaEngine(engine: object): Map<unknown, PrismaTransaction> {
  const open = new Map<unknown, PrismaTransaction>();
  const original: (...given: unknown[]) => unknown = Reflect.get(engine, "transaction");
  const transaction = (...given: unknown[]): unknown => {
    const send = (): unknown => Reflect.apply(original, engine, given);
    const [action, id] = [given[0], propertyAt(given[2], "id")];
    const ending = open.get(id);
    if (!ending) return send();
    // A nested transaction has the id of the outer one.
    if (ending.scopes.length > 1) {
      if (action !== "rollback") return send();
      ending.undoneScopes.add(ending.scopes.at(-1));
      // Prisma sends a rollback sooner than a query that it has received before.
      return ending.sent?.then(send) ?? send();
    }
    const answer = send();
    open.delete(id);
    reportAfter(answer, ending.listeners, action === "commit" ? "committed" : "rolled back");
    return answer;
  };
  byPrismaEngine.set(Object.assign(engine, { transaction }), open);
  return open;
}

/** The listeners are called before the application continues. A COMMIT whose answer is lost may have succeeded. */
function reportAfter(answer: unknown, listeners: EndListeners, end: TransactionEnd): void {
  Promise.resolve(answer).then(
    () => report(listeners, end),
    () => report(listeners, end === "rolled back" ? end : "unknown"),
  );
}

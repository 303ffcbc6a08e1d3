/** Runs our statements in a transaction that the application has begun with Sequelize 6, on any database. */

import { notATransaction, notOpen } from "./application-transaction.js";
import { call, hasAll, objectAt, propertyAt } from "./library-objects.js";
import { requireMembers } from "./private-members.js";
import { History, TransactionPin } from "./transaction-pin.js";

export type SequelizeRun = (text: string, parameters?: readonly string[]) => Promise<unknown>;

/** These override the application's defaults for queries. After a deadlock, a retry would run outside of the transaction. */
const OPTIONS = {
  type: "RAW",
  plain: false,
  replacements: undefined,
  supportsSearchPath: false,
  retry: { max: 1, timeout: 0 },
};

/** By the outermost transaction. A query gets its text only when it goes to the driver, so it waits in `queries` until then. */
const followed = new WeakMap<object, { history: History; queries: Set<{ sql?: string }> }>();
const hooked = new WeakSet<object>();

/** Statements that are passed without an `await` between them reach the driver together. */
export function sequelizeTransaction(given: object): SequelizeRun {
  if (!hasAll(given, ["afterCommit"])) throw notATransaction("Sequelize");
  requireMembers("Sequelize transaction", given);
  const [sequelize, root] = [objectAt(given, "sequelize"), outermostOf(given)];
  if (!hooked.has(sequelize)) call(sequelize, "addHook", "beforeQuery", noteQuery);
  hooked.add(sequelize);
  const pin = new TransactionPin("Sequelize", historyOf(root));
  // Sequelize reads `finished` right before it sends a statement, but does not look at the enclosing transactions.
  const requireOpen = (): void => {
    if (isFinished(given)) throw notOpen("Sequelize");
    historyOf(root);
    pin.requireOpen();
  };
  const transaction: object = Object.create(root, {
    finished: { get: requireOpen, set: () => undefined },
    // Sequelize calls this after a deadlock, in which MariaDB and MySQL roll back the whole transaction.
    rollback: { value: () => call(root, "rollback") },
  });
  // An asynchronous hook of the application could change the order of our statements.
  const withoutHooks: object = Object.create(sequelize, { runHooks: { value: () => undefined } });
  return async (text, bind) =>
    propertyAt(await call(withoutHooks, "query", text, { ...OPTIONS, transaction, bind }), "0");
}

export function outermostOf(transaction: object): object {
  const parent = propertyAt(transaction, "parent");
  return parent ? outermostOf(parent) : transaction;
}

function isFinished(transaction: unknown): boolean {
  if (!transaction) return false;
  return Boolean(propertyAt(transaction, "finished")) || isFinished(propertyAt(transaction, "parent"));
}

function noteQuery({ transaction }: { transaction?: object | null }, query: object): void {
  const root = transaction && outermostOf(transaction);
  if (!root || !followed.has(root)) return;
  historyOf(root);
  followed.get(root)?.queries.add(query);
}

/** Brings the history up to date. */
function historyOf(root: object): History {
  const state = followed.getOrInsertComputed(root, () => ({ history: new History(), queries: new Set() }));
  for (const query of state.queries) {
    if (query.sql !== undefined && state.queries.delete(query)) state.history.noteStatement(query.sql);
  }
  return state.history;
}

/**
 * A query extension of Prisma can move a query into a batch, or repeat it on the root client. Either takes the query out of its
 * transaction, so Ayes refuses such a query of a transaction function. Our own statements skip the extensions.
 *
 * An extension may use the root client for other work, such as a check of permissions or an audit log. A write to the same model is
 * refused before it is sent. Any other query is refused afterwards: only then is it clear that it has replaced the function's query.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { AyesError } from "../../../../api/errors.js";
import { call, objectAt, propertyAt } from "../../library-objects.js";
import { requireMembers } from "../../private-members.js";

/** The argument of an extension's callback. */
export type Operation = {
  model?: string;
  operation: string;
  args: unknown;
  query(args: unknown): Promise<unknown>;
  __internalParams?: object;
};
type Callback = (operation: Operation) => Promise<unknown>;
/**
 * An operation of a transaction function. It is over once the application's extensions have passed it on or answered it.
 * `outside` has the requests that they have meanwhile sent outside of the transaction.
 */
type Pending = {
  operation: Operation;
  transactionId: unknown;
  isOver: boolean;
  hasWrittenInside?: true;
  outside: Request[];
};
type Request = { modelName?: string; action: string; args?: unknown; transaction?: { id?: unknown } };

export const WRITES = /^(?:create|update|upsert|delete)/;

const pending = new AsyncLocalStorage<Pending>();
const watchedHandlers = new WeakSet<object>();

/** Extends the client with a callback that runs after those of the application. */
export function extendLast(db: object, last: Callback): object {
  const $allOperations: Callback = async (operation) => {
    const current = pending.getStore();
    if (current) current.isOver = true;
    if (current && propertyAt(operation.__internalParams, "transaction", "kind") === "batch") throw moved(operation);
    return last(operation);
  };
  const client = call(db, "$extends", { query: { $allOperations } }) as object;
  requireMembers("Prisma client", client);
  const extensions = objectAt(client, "_extensions");
  const callbacksOf: (...given: unknown[]) => Callback[] = Reflect.get(extensions, "getAllQueryCallbacks");
  const getAllQueryCallbacks = (...given: unknown[]): Callback[] => {
    const callbacks = callbacksOf.apply(extensions, given);
    if (callbacks.length < 2) return callbacks;
    watchRequests(objectAt(client, "_requestHandler"));
    return [first, ...callbacks];
  };
  Object.assign(extensions, { getAllQueryCallbacks });
  return client;
}

/** Prisma's promises are lazy, so the extensions run only when the query is awaited. */
async function first(operation: Operation): Promise<unknown> {
  requireMembers("Prisma operation", operation);
  const transactionId = propertyAt(operation.__internalParams, "transaction", "id");
  const current: Pending = { operation, transactionId, isOver: false, outside: [] };
  const outer = pending.getStore();
  if (outer && outer.transactionId === transactionId && mayWrite(operation.operation)) outer.hasWrittenInside = true;
  try {
    const result = await pending.run(current, async () => await operation.query(operation.args));
    if (current.isOver || !current.outside.some((request) => mayHaveAnswered(request, current))) return result;
    const written = current.outside.some(({ action }) => mayWrite(action))
      ? ", but what the extension has written stays committed"
      : "";
    throw moved(operation, `Ayes has discarded the result${written}`);
  } finally {
    current.isOver = true;
  }
}

/** All clients that extend one root client share its handler of requests. */
function watchRequests(handler: object): void {
  if (watchedHandlers.has(handler)) return;
  watchedHandlers.add(handler);
  const send: (request: Request) => Promise<unknown> = Reflect.get(handler, "request");
  const request = (given: Request): Promise<unknown> => {
    const current = pending.getStore();
    if (current && !current.isOver && given.transaction?.id !== current.transactionId) {
      requireMembers("Prisma request", given);
      if (replaces(given, current.operation)) return Promise.reject(moved(current.operation));
      current.outside.push(given);
    }
    return send.call(handler, given);
  };
  Object.assign(handler, { request });
}

function mayWrite(action: string): boolean {
  return WRITES.test(action) || action.includes("Raw");
}

/** For an operation that the extensions have answered without passing it on. A read may be answered from a cache in another model. */
function mayHaveAnswered({ modelName, action }: Request, { operation, hasWrittenInside }: Pending): boolean {
  if (modelName === operation.model && !WRITES.test(operation.operation)) return true;
  if (hasWrittenInside) return false;
  return mayWrite(operation.operation) ? mayWrite(action) : action === "queryRaw";
}

/** Raw statements have no model, and any of them can write. Their text comes first in a list, or in a template, or in a typed query. */
function replaces(request: Request, { model, operation, args }: Operation): boolean {
  if (request.modelName !== model) return false;
  if (model !== undefined) return WRITES.test(request.action) && WRITES.test(operation);
  const text = propertyAt(args, "0") ?? propertyAt(args, "text") ?? propertyAt(args, "sql");
  return String(propertyAt(request.args, "query")).includes(String(text));
}

function moved({ model, operation }: Operation, outcome = "The query was not sent"): AyesError {
  const name = model === undefined ? operation : `${model}.${operation}`;
  const detail = `a query extension of Prisma tried to run ${name} outside of the transaction of t.join. ${outcome}`;
  return new AyesError("invalid", detail, {
    next: "pass a client without that extension to postgres(), and do the extension's work, such as set_config, in the transaction function",
  });
}

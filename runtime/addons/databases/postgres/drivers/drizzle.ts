/** Begins transactions of Drizzle, runs statements through it, and finds its driver. */

import { AyesError } from "../../../../api/errors.js";
import { call, objectAt, propertyAt } from "../../library-objects.js";

/** The sessions over a driver with the interface of `pg`, postgres.js or PGlite. */
const KNOWN_SESSIONS = /^(?:NodePg|Neon|VercelPg|NetlifyDb(?:Ws)?|PostgresJs|BunSQL|Pglite)Session$/;

/** Whether the savepoints of nested transactions pass the driver's `query`. Drizzle's own driver sends them by itself. */
export function showsSavepoints(tx: object): boolean {
  const kind = sessionKindOf(tx);
  return kind === undefined || KNOWN_SESSIONS.test(String(kind));
}

/** Drizzle's own driver has the shape of `pg`, but cannot send our statements in one message with the check for an open transaction. */
export function requireOtherDriver(tx: object): void {
  if (sessionKindOf(tx) !== "PostgresSession") return;
  const detail =
    "the option `transaction` does not work with Drizzle's driver drizzle-orm/postgres. Nothing was written";
  throw new AyesError("invalid", detail, {
    next: "use a transaction function of Ayes, or import drizzle from drizzle-orm/node-postgres",
  });
}

/** Is undefined if a wrapper hides the session. */
function sessionKindOf(tx: object): unknown {
  // A proxy that binds methods also binds `constructor`, which then shows the kind of its base class.
  const prototype = Reflect.getPrototypeOf(objectAt(tx, "session"));
  return Reflect.get(objectAt(prototype, "constructor"), Symbol.for("drizzle:entityKind"));
}

/** The same database over another pool. */
export function drizzleOver(given: object, client: object): object {
  const db = primaryOf(given);
  const session: object = Object.create(objectAt(db, "session"), { client: { value: client } });
  return Object.create(db, { session: { value: session } });
}

export function beginDrizzle(db: object, work: (tx: object) => Promise<void>, config: object | undefined): unknown {
  return call(primaryOf(db), "transaction", work, config);
}

/** Drizzle takes parameters only in its own objects, so this passes an object that compiles to the statement. */
export function runDrizzle(at: object, sql: string, params?: string[]): unknown {
  return call(at, "execute", params ? { getSQL: () => ({ toQuery: () => ({ sql, params }) }) } : sql);
}

/** Returns the driver's object that runs the transactions. It is empty if Drizzle has none. */
export function poolOfDrizzle(db: object): object {
  return objectAt(primaryOf(db), "session", "client");
}

/** `withReplicas` passes transactions on to the object of the primary. */
function primaryOf(db: object): object {
  return propertyAt(db, "$primary") ?? db;
}

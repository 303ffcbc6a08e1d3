/** Begins transactions of Drizzle, and keeps a lost connection from harming its pool. */

import { call } from "../../database/library-objects.js";

type Client = { release(isLost?: boolean): void };

/** Drizzle does not release a connection of `pg` whose BEGIN has failed. Each failover would take connections from the pool for good. */
export async function beginDrizzle(
  given: object,
  work: (tx: object) => Promise<void>,
  config: object | undefined,
): Promise<unknown> {
  // `withReplicas` passes transactions on to the object of the primary.
  const db: object = Reflect.get(given, "$primary") ?? given;
  const session: object = Reflect.get(db, "session");
  const pool: unknown = Reflect.get(Object(session), "client");
  if (!isPool(pool)) return call(db, "transaction", work, config);
  keepCalm(pool);
  let release: Client["release"] | undefined;
  const connect = async () => {
    const client = (await call(pool, "connect")) as Client;
    release = client.release.bind(client);
    return client;
  };
  const client = Object.create(pool, { connect: { value: connect } });
  const watched = Object.create(db, { session: { value: Object.create(session, { client: { value: client } }) } });
  const begun = (tx: object) => {
    release = undefined;
    return work(tx);
  };
  try {
    return await call(watched, "transaction", begun, config);
  } finally {
    releaseOnce(release);
  }
}

/** Drizzle takes parameters only in its own objects, so this passes an object that compiles to the statement. */
export function runDrizzle(at: object, sql: string, params?: string[]): unknown {
  return call(at, "execute", params ? { getSQL: () => ({ toQuery: () => ({ sql, params }) }) } : sql);
}

function releaseOnce(release: Client["release"] | undefined): void {
  try {
    release?.(true);
  } catch {
    // The pool throws when a version of Drizzle has already released the connection.
  }
}

function isPool(client: unknown): client is object {
  return typeof client === "object" && client !== null && "totalCount" in client;
}

const calm = new WeakSet<object>();

/**
 * Has a pool of `pg` and its clients bear the loss of a connection: where nobody else listens for that error, it would end the
 * program. The next statement tells of it.
 */
function keepCalm(pool: object): void {
  if (calm.has(pool)) return;
  calm.add(pool);
  call(pool, "on", "error", () => undefined);
  call(pool, "on", "acquire", (client: object) => {
    if (!calm.has(client)) call(client, "on", "error", () => undefined);
    calm.add(client);
  });
}

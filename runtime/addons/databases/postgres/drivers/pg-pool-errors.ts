/** Keeps a lost connection from ending the process, in a pool of `pg` that an ORM uses. */

import { call, hasAll } from "../../library-objects.js";

const guarded = new WeakSet<object>();

export function isPgPool(given: unknown): given is object {
  return typeof given === "object" && given !== null && "totalCount" in given;
}

/**
 * An error event without a listener ends the process. Drizzle and Kysely add no listener to a client. Prisma and TypeORM add one after
 * an `await`, which is too late for an error that arrives together with the server's greeting. The client's next statement still fails,
 * and the application's own listeners are still called. Other kinds of pools are left alone.
 */
export function guardAgainstErrorEvents(pool: unknown): void {
  if (!isPgPool(pool) || guarded.has(pool) || !hasAll(pool, ["on"])) return;
  guarded.add(pool);
  call(pool, "on", "error", ignore);
  call(pool, "on", "acquire", (client: object) => {
    if (!guarded.has(client)) call(client, "on", "error", ignore);
    guarded.add(client);
  });
}

function ignore(): void {}

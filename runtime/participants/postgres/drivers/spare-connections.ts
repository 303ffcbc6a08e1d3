/**
 * How each library provides the reserved connection. Where the settings of a `pg` pool can be read, it is one more client outside of
 * the pool, so that a pool of any size stays whole. postgres.js and Kysely lend a connection of their pool, if the pool is large enough.
 */

import { deferred } from "../../../async/deferred.js";
import { libraryNameOf } from "../../database/application-transaction.js";
import { call, hasAll, kyselyQuery, objectAt, propertyAt } from "../../database/library-objects.js";
import { SPARE_FROM, sparing } from "../../database/reserved-connection.js";
import { answered, LEAVE_STANDBY, type SpareConnection, type Spares } from "../connection.js";
import { rowsIn } from "./application-transactions.js";

type Source = NonNullable<Spares["source"]>;
type Notification = { channel: string; payload?: string };

/** Callers do not keep the result, because TypeORM and Knex create their pools later and can replace them. */
export function sparesOf(db: object): Spares {
  switch (libraryNameOf(db)) {
    case "pg":
      return { source: besidePool(db) };
    case "postgres.js":
      return { source: fromPostgresJs(db), postgresJs: db };
    case "Drizzle":
      return sparesOf(objectAt(propertyAt(db, "$primary") ?? db, "session", "client"));
    case "TypeORM":
      return sparesOf(objectAt(db, "driver", "master"));
    case "Knex":
      return { source: besideKnex(objectAt(db, "client", "pool")) };
    case "Prisma":
      return { source: besidePrisma(objectAt(db, "_engineConfig", "adapter")) };
    case "Kysely":
      return { source: fromKysely(db) };
    default:
      return {};
  }
}

function besidePool(pool: object): Source | undefined {
  if (!hasAll(pool, ["Client", "emit"])) return undefined;
  const isEnded = () => propertyAt(pool, "ending") === true;
  return { pool, canListen: true, open: async (lose) => spareClient(await connectLike(pool), lose, isEnded) };
}

/** Connects a client as the pool would, with the hooks by which applications set a role or a search path. */
async function connectLike(pool: object): Promise<object> {
  if (propertyAt(pool, "ending")) throw new Error("the pool has ended");
  const options = objectAt(pool, "options");
  const client: object = Reflect.construct(Reflect.get(pool, "Client"), [options]);
  call(client, "on", "error", ignore);
  const setUp = async () => {
    await call(client, "connect");
    if (hasAll(options, ["onConnect"])) await call(options, "onConnect", client);
    call(pool, "emit", "connect", client);
    if (!hasAll(options, ["verify"])) return;
    const failure = await new Promise((resolve) => call(options, "verify", client, resolve));
    if (failure) throw failure;
  };
  try {
    await answered(setUp());
    return client;
  } catch (error) {
    end(client);
    throw error;
  }
}

/** The pool's own factory applies `searchPath` and `afterCreate`. */
function besideKnex(pool: object): Source | undefined {
  if (!hasAll(pool, ["creator"])) return undefined;
  const isEnded = () => propertyAt(pool, "destroyed") === true;
  const open = async (lose: () => void) => {
    if (isEnded()) throw new Error("the pool has ended");
    return spareClient((await call(pool, "creator")) as object, lose, isEnded);
  };
  return { pool, canListen: true, open };
}

/** Only `@prisma/adapter-pg` has a pool of `pg`. Without an external pool, each `connect` creates an empty pool with the same settings. */
function besidePrisma(adapter: object): Source | undefined {
  if (propertyAt(adapter, "adapterName") !== "@prisma/adapter-pg") return undefined;
  const external = propertyAt(adapter, "externalPool");
  if (external) return besidePool(external);
  const open = async (lose: () => void) => {
    const connected = (await call(adapter, "connect")) as object;
    return spareClient(await connectLike(objectAt(connected, "client")), lose, () => false);
  };
  return { pool: adapter, canListen: true, open };
}

function spareClient(client: object, lose: () => void, isEnded: () => boolean): SpareConnection {
  const listeners = new Map<string, Set<(payload?: string) => void>>();
  // An idle connection must not keep the process alive, because nothing closes it if the application only ends its pool.
  const socket = objectAt(client, "connection", "stream");
  if (hasAll(socket, ["unref"])) call(socket, "unref");
  call(client, "on", "error", lose);
  call(client, "on", "end", lose);
  call(client, "on", "notification", ({ channel, payload }: Notification) => {
    for (const hear of listeners.get(channel) ?? []) hear(payload ?? "");
  });
  return {
    listeners,
    processId: propertyAt(client, "processID"),
    async run(text) {
      if (isEnded()) throw new Error("Cannot use a pool after calling end on the pool");
      return rowsIn(await call(client, "query", text));
    },
    close() {
      end(client);
      for (const hear of [...listeners.values()].flatMap((set) => [...set])) hear();
    },
  };
}

function fromPostgresJs(sql: object): Source | undefined {
  if (!(Number(propertyAt(sql, "options", "max")) >= SPARE_FROM)) return undefined;
  const open = async () => {
    const reserved = (await call(sql, "reserve")) as object;
    return lent(
      (text) => call(reserved, "unsafe", text),
      () => call(reserved, "release"),
    );
  };
  return { pool: sql, open };
}

function fromKysely(db: object): Source {
  const take = () =>
    new Promise<SpareConnection>((resolve, reject) => {
      const released = deferred();
      const keep = (connection: object) => {
        resolve(lent((text) => call(connection, "executeQuery", kyselyQuery(text)), released.resolve));
        return released.promise;
      };
      (call(call(db, "getExecutor") as object, "provideConnection", keep) as Promise<void>).catch(reject);
    });
  // Objects from `withPlugin` and `withSchema` share the pool and the adapter.
  return { pool: objectAt(call(db, "getExecutor"), "adapter"), open: sparing(take) };
}

/** These libraries cannot close one connection, so a connection to a standby ends itself before it returns to the pool. */
function lent(send: (text: string) => unknown, release: () => void): SpareConnection {
  const run = async (text: string) => rowsIn(await send(text));
  return {
    run,
    close(isBroken) {
      const leaving = isBroken ? answered(run(LEAVE_STANDBY)).catch(ignore) : Promise.resolve();
      leaving.then(() => release()).catch(ignore);
    },
  };
}

function end(client: object): void {
  Promise.resolve(call(client, "end")).catch(ignore);
}

function ignore(): void {}

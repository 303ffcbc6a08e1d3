/**
 * How each library provides the reserved connection. Where the settings of a `pg` pool can be read, it is one more client outside of
 * the pool, so that a pool of any size stays whole. postgres.js and Kysely lend a connection of their pool, if the pool is large enough.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { deferred } from "../../../../async/deferred.js";
import type { Statement } from "../../../../participants/sql-branch/fragment.js";
import { libraryNameOf } from "../../application-transaction.js";
import { call, hasAll, kyselyQuery, objectAt, propertyAt } from "../../library-objects.js";
import { SPARE_FROM, sparing } from "../../reserved-connection.js";
import type { Watchdog } from "../../watchdog.js";
import { answered, LEAVE_STANDBY, rowsIn, type SpareConnection, type Spares } from "../connection.js";
import { argumentsOf, asOneText } from "../dialect.js";
import { poolOfDrizzle } from "./drizzle.js";
import { sendAll } from "./pg-pipeline.js";
import { closeWhenIdle, endClient, watchdogOfKnex, watchdogOfPool } from "./pg-watchdog.js";
import { poolOfPrisma } from "./prisma.js";
import { probeTransaction } from "./transaction-status.js";

type Source = NonNullable<Spares["source"]>;
type Notification = { channel: string; payload?: string };

const REMEDIES = {
  kysely: "pass the pg pool or the postgres.js instance of its dialect too, as in postgres(db, { pool })",
  prisma: "create the client with new PrismaPg(pool) from @prisma/adapter-pg, where pool is a pg Pool",
  postgresJs4: "set the option query_timeout of postgres.js, for example to 30",
  postgresJs3: "set the option keep_alive of postgres.js to 10, or upgrade to version 4 and set query_timeout",
};

/** Callers do not keep the result, because TypeORM and Knex create their pools later and can replace them. */
export function sparesOf(db: object): Spares {
  switch (libraryNameOf(db)) {
    case "pg":
      return { source: besidePool(db), watchdog: watchdogOfPool(db) };
    case "postgres.js":
      return { source: fromPostgresJs(db), postgresJs: db, remedy: remedyOf(objectAt(db, "options")) };
    case "Drizzle":
      return sparesOf(poolOfDrizzle(db));
    case "TypeORM":
      return sparesOf(objectAt(db, "driver", "master"));
    case "Knex":
      return { source: besideKnex(db), watchdog: watchdogOfKnex(db) };
    case "Prisma":
      return sparesOfPrisma(db);
    case "Kysely":
      return { source: fromKysely(db), remedy: REMEDIES.kysely };
    default:
      return {};
  }
}

function remedyOf(options: { query_timeout?: number; keep_alive?: number }): string | undefined {
  if ("query_timeout" in options) return options.query_timeout ? undefined : REMEDIES.postgresJs4;
  return options.keep_alive && options.keep_alive <= 10 ? undefined : REMEDIES.postgresJs3;
}

function sparesOfPrisma(db: object): Spares {
  const pool = poolOfPrisma(db);
  const source = besidePrisma(db);
  return pool ? { source, watchdog: watchdogOfPool(pool) } : { source, remedy: REMEDIES.prisma };
}

function besidePool(pool: object): Source | undefined {
  if (!hasAll(pool, ["Client", "emit"])) return undefined;
  const isEnded = () => propertyAt(pool, "ending") === true;
  return {
    pool,
    canListen: true,
    open: async (lose) => spareClient(await connectLike(pool), lose, isEnded, watchdogOfPool(pool)),
  };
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
    endClient(client);
    throw error;
  }
}

/** The pool's own factory applies `searchPath` and `afterCreate`. */
function besideKnex(knex: object): Source | undefined {
  const pool = objectAt(knex, "client", "pool");
  if (!hasAll(pool, ["creator"])) return undefined;
  const isEnded = () => propertyAt(pool, "destroyed") === true;
  const open = async (lose: () => void) => {
    if (isEnded()) throw new Error("the pool has ended");
    return spareClient((await call(pool, "creator")) as object, lose, isEnded, watchdogOfKnex(knex));
  };
  return { pool, canListen: true, open };
}

/** Only `@prisma/adapter-pg` has a pool of `pg`. Without an external pool, each `connect` creates an empty pool with the same settings. */
function besidePrisma(db: object): Source | undefined {
  const adapter = objectAt(db, "_engineConfig", "adapter");
  if (propertyAt(adapter, "adapterName") !== "@prisma/adapter-pg") return undefined;
  const external = propertyAt(adapter, "externalPool");
  if (external) return besidePool(external);
  const open = async (lose: () => void) => {
    const known = poolOfPrisma(db);
    // The method of the prototype bypasses `watchPrisma`, which must see only the pool that Prisma uses.
    const empty = objectAt(await Reflect.apply(Object.getPrototypeOf(adapter).connect, adapter, []), "client");
    return spareClient(await connectLike(empty), lose, () => false, watchdogOfPool(known ?? empty));
  };
  return { pool: adapter, canListen: true, open };
}

function spareClient(
  client: object,
  lose: () => void,
  isEnded: () => boolean,
  watchdog: Watchdog | undefined,
): SpareConnection {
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
    async run(statement) {
      if (isEnded()) throw new Error("Cannot use a pool after calling end on the pool");
      return rowsIn(await sendAll(client, [statement]));
    },
    close() {
      const abandoned = closeWhenIdle(client, watchdog, () => endClient(client));
      for (const hear of [...listeners.values()].flatMap((set) => [...set])) hear();
      return abandoned;
    },
  };
}

function fromPostgresJs(sql: object): Source | undefined {
  if (!(Number(propertyAt(sql, "options", "max")) >= SPARE_FROM)) return undefined;
  const open = async (lose: () => void) => {
    const reserved = (await call(sql, "reserve")) as object;
    let isClosed = false;
    const onclose = (): void => {
      isClosed = true;
      lose();
    };
    // Version 3 returns a closed connection to its pool, and a further statement or a release then ends the process with an uncaught
    // error. Only this hook, which its transactions use too, reports that the connection has closed.
    const hook = { onexecute: (connection: object) => Object.assign(connection, { onclose }) };
    const spare = lent(
      (statement) =>
        isClosed
          ? Promise.reject(new Error("connection ended"))
          : call(reserved, "unsafe", asOneText([statement]), [], hook),
      () => isClosed || call(reserved, "release"),
    );
    return requireIdle(spare);
  };
  return { pool: sql, open };
}

function fromKysely(db: object): Source {
  const take = () =>
    new Promise<SpareConnection>((resolve, reject) => {
      const released = deferred();
      const keep = (connection: object) => {
        resolve(
          lent(
            (statement) => call(connection, "executeQuery", kyselyQuery(...argumentsOf(statement))),
            released.resolve,
          ),
        );
        return released.promise;
      };
      (call(call(db, "getExecutor") as object, "provideConnection", keep) as Promise<void>).catch(reject);
    });
  // Objects from `withPlugin` and `withSchema` share the pool and the adapter.
  const open = sparing(take);
  return { pool: objectAt(call(db, "getExecutor"), "adapter"), open: () => open().then(requireIdle) };
}

/** Statements use the pool until a later attempt gets a connection without a transaction of the application. */
async function requireIdle(spare: SpareConnection): Promise<SpareConnection> {
  const isOpen = await probeTransaction(spare.run).catch((error: unknown) => {
    spare.close(true);
    throw error;
  });
  if (!isOpen) return spare;
  spare.close(false);
  throw new Error("the connection has an open transaction");
}

/** These libraries cannot close one connection, so a connection to a standby ends itself before it returns to the pool. */
function lent(send: (statement: Statement) => unknown, release: () => void): SpareConnection {
  const run = async (statement: Statement) => rowsIn(await send(statement));
  return {
    run,
    close(isBroken) {
      // A socket reports its error before its end, and nothing must be sent in between.
      const leave = () => answered(run(LEAVE_STANDBY)).catch(() => sleep(1));
      const leaving = isBroken ? sleep(1).then(leave) : Promise.resolve();
      leaving.then(() => release()).catch(ignore);
      return undefined;
    },
  };
}

function ignore(): void {}

/** Pools of mysql2 and mariadb, told apart by their shape, and their connections as branches use them. */

import { randomBytes } from "node:crypto";
import { AyesError } from "../../../api/errors.js";
import { describe } from "../../../support/json-shape.js";
import type { Row } from "../../database/adapter.js";
import { call, hasAll, objectAt, propertyAt } from "../../database/library-objects.js";
import { type Closable, type SpareSource, sparing } from "../../database/reserved-connection.js";
import { GuardedConnection } from "./guarded-connection.js";

/** A pool from `createPool` of `mysql2/promise`, `mysql2` or `mariadb`. */
export type MysqlPool =
  | { getConnection(): Promise<object> }
  | { getConnection(take: (error: unknown, connection: object) => void): unknown; promise(): object };

/** What the pool gives its own users. */
export type ConnectionOf<Pool> = Pool extends { getConnection(): Promise<infer Connection> }
  ? Connection
  : Pool extends { getConnection(take: (error: unknown, connection: infer Connection) => void): unknown }
    ? Connection
    : never;

export type DriverConnection = {
  /** A short random name that a connection keeps for as long as it lives. */
  readonly owner: string;
  /** What the function gets. */
  readonly guarded: GuardedConnection;
  /** Runs a text of ours. Resolves with the rows of its first result. */
  ask(text: string): Promise<readonly Row[]>;
  /** Gives it back to its pool. */
  release(): void;
  /** Closes it, whatever it does just now. */
  destroy(): void;
};

export type DriverPool = {
  connect(): Promise<DriverConnection>;
  /** Whether it resets connections when they come back. */
  resets(): Promise<boolean>;
  /** Whether somebody waits for a connection, while none is free. */
  isExhausted(): boolean;
  readonly spare: SpareSource<Spare>;
};

/** The reserved connection. */
type Spare = Closable & { connection: DriverConnection };

/** What both drivers have in common. */
type Driven = {
  query(options: object): Promise<unknown>;
  release(): unknown;
  destroy(): void;
  /** With mysql2, the same connection with callbacks. */
  readonly connection?: object;
  /** With mariadb. */
  readonly info?: object;
};

type DrivenPool = {
  getConnection(): Promise<Driven>;
  /** With mysql2, of a pool with callbacks. */
  promise?(): DrivenPool;
  /** With mysql2, the same pool with callbacks. */
  readonly pool?: { readonly config?: { resetOnRelease?: boolean }; readonly _connectionQueue?: { length: number } };
  /** With mariadb, the number of requests that wait for a connection. */
  taskQueueSize?(): number;
};

/** The form of our own answers, whatever the pool has been set to: rows as lists, without their columns, in plain values. */
export const FORM: object = {
  rowsAsArray: true,
  metaAsArray: false,
  nestTables: false,
  typeCast: (_column: unknown, next: () => unknown) => next(),
};

export function driverPoolOf(pool: unknown): DriverPool {
  const given = (typeof pool === "object" && pool !== null ? pool : {}) as Partial<DrivenPool>;
  if (typeof given.getConnection !== "function") {
    throw new AyesError(
      "invalid",
      `mysql() takes a pool from createPool() of mysql2 or mariadb, not ${describe(pool)}`,
    );
  }
  const hasCallbacks = typeof given.promise === "function";
  const promising = (hasCallbacks ? given.promise?.() : given) as DrivenPool;
  if (promising.pool !== undefined) {
    return {
      connect: async () => ofMysql2(await promising.getConnection(), hasCallbacks),
      resets: async () => promising.pool?.config?.resetOnRelease === true,
      isExhausted: () => (promising.pool?._connectionQueue?.length ?? 0) > 0,
      spare: besideMysql2(promising.pool),
    };
  }
  if (given.getConnection.length > 0) {
    throw new AyesError(
      "invalid",
      "mysql() does not support the callback API of mariadb. Import `mariadb` instead of `mariadb/callback`",
    );
  }
  return {
    connect: async () => ofMariadb(await promising.getConnection()),
    resets: () => losesLocks(promising),
    isExhausted: () => (promising.taskQueueSize?.() ?? 0) > 0,
    spare: { pool: promising, open: sparing(async () => lent(ofMariadb(await promising.getConnection()))) },
  };
}

/** Opens one more connection in a second pool with the same settings, so that a pool of any size stays whole. */
function besideMysql2(pool: object): SpareSource<Spare> {
  const requireOpen = () => {
    if (propertyAt(pool, "_closed")) throw new Error("Pool is closed.");
  };
  const open = async (lose: () => void): Promise<Spare> => {
    requireOpen();
    const connectionConfig = copyOf(objectAt(pool, "config", "connectionConfig"));
    const limits = { connectionLimit: 1, maxIdle: 1 };
    const config = Object.assign(copyOf(objectAt(pool, "config")), limits, { connectionConfig });
    const second: object = Reflect.construct(pool.constructor, [{ config }]);
    // Applications set up their sessions in this event.
    call(second, "on", "connection", (connection: object) => call(pool, "emit", "connection", connection));
    const driven = await (call(second, "promise") as DrivenPool).getConnection();
    const connection = ofMysql2(driven, false);
    call(objectAt(driven, "connection"), "on", "error", lose);
    // An idle connection must not keep the process alive, because nothing closes it if the application only ends its pool.
    const socket = objectAt(driven, "connection", "stream");
    if (hasAll(socket, ["unref"])) call(socket, "unref");
    const ask = async (text: string) => {
      requireOpen();
      return connection.ask(text);
    };
    const close = (isBroken: boolean) => (isBroken ? driven.destroy() : void call(second, "end", () => undefined));
    return { connection: { ...connection, ask }, close };
  };
  return { pool, open };
}

function copyOf(settings: object): object {
  return Object.create(Object.getPrototypeOf(settings), Object.getOwnPropertyDescriptors(settings));
}

function lent(connection: DriverConnection): Spare {
  return { connection, close: (isBroken) => (isBroken ? connection.destroy() : connection.release()) };
}

function ofMysql2(driven: Driven, hasCallbacks: boolean): DriverConnection {
  const own = (hasCallbacks ? driven.connection : driven) ?? driven;
  return {
    ...common(driven),
    guarded: new GuardedConnection(own),
    ask: async (sql) => rowsIn(((await driven.query({ ...FORM, sql })) as unknown[])[0]),
  };
}

function ofMariadb(driven: Driven): DriverConnection {
  return {
    ...common(driven),
    guarded: new GuardedConnection(driven),
    ask: async (sql) => rowsIn(await driven.query({ ...FORM, sql })),
  };
}

function common(driven: Driven): Pick<DriverConnection, "owner" | "release" | "destroy"> {
  return {
    owner: ownerOf(driven.connection ?? driven.info ?? driven),
    // With mariadb it asks the server first, and has no more to say when that is gone.
    release: () => void Promise.resolve(driven.release()).catch(() => undefined),
    destroy: () => driven.destroy(),
  };
}

const owners = new WeakMap<object, string>();

/** Drivers wrap a connection anew each time; `key` stays the same. */
function ownerOf(key: object): string {
  const owner = owners.get(key) ?? randomBytes(4).toString("base64url");
  owners.set(key, owner);
  return owner;
}

/** A text with several statements has a list of results. */
export function rowsIn(result: unknown): readonly Row[] {
  if (!Array.isArray(result)) return [];
  const [first] = result as unknown[];
  if (!Array.isArray(first)) return [];
  // No row is without columns.
  const rows: Row[] = first.length === 0 || Array.isArray(first[0]) ? first : result;
  // Stored texts are selected as bytes, which no character set converts.
  return rows.map((row) => row.map((value) => (Buffer.isBuffer(value) ? value.toString() : value)));
}

/** Tries whether a pool of mariadb resets its connections, since it shows no options: the locks of one go with a reset. */
async function losesLocks(pool: DrivenPool): Promise<boolean> {
  const lock = `'ayes:trial:${randomBytes(8).toString("hex")}'`;
  const ask = async (sql: string) => {
    const driven = await pool.getConnection();
    const answer = await driven.query({ ...FORM, sql }).finally(() => driven.release());
    return rowsIn(answer)[0]?.[0];
  };
  await ask(`select get_lock(${lock}, 0)`);
  return (await ask(`select is_used_lock(${lock})`)) === null;
}

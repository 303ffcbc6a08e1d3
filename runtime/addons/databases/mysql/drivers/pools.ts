/** Pools of mysql2 and mariadb, told apart by their shape, and their connections as branches use them. */

import { randomBytes } from "node:crypto";
import { AyesError } from "../../../../api/errors.js";
import type { Row } from "../../../../participants/sql-branch/key-branch.js";
import { describeClient, lookalikeOf } from "../../application-transaction.js";
import { call, hasAll, objectAt, propertyAt } from "../../library-objects.js";
import { requireMembers } from "../../private-members.js";
import { type Closable, type SpareSource, sparing } from "../../reserved-connection.js";
import type { Abandoned } from "../../watchdog.js";
import { GuardedConnection } from "./guarded-connection.js";
import { copyOf, databaseOptionOf, MysqlWatchdog } from "./mysql-watchdog.js";
import { RollbackWarnings } from "./rollback-warnings.js";

export type DriverConnection = {
  /** A short random name that a connection keeps for as long as it lives. */
  readonly owner: string;
  /** The same object for as long as the connection lives. */
  readonly key: object;
  /** The server's status flags from the last answer. They are undefined if the driver does not keep them, or a statement is running. */
  status(): number | undefined;
  /** What the function gets. */
  readonly guarded: GuardedConnection;
  /** Runs a text of ours. Resolves with the rows of its first result. */
  ask(text: string): Promise<readonly Row[]>;
  /** The `database` option with which the connection was opened. */
  configuredDatabase(): string | undefined;
  /** Gives it back to its pool. */
  release(): void;
  /** Sends nothing more, and closes the connection by the rules of the `Watchdog`. */
  destroy(): Abandoned | undefined;
};

export type DriverPool = {
  connect(): Promise<DriverConnection>;
  /** Whether it resets connections when they come back. */
  resets(): Promise<boolean>;
  /** Whether somebody waits for a connection, while none is free. */
  isExhausted(): boolean;
  readonly spare: SpareSource<Spare>;
  /** NaN if the pool hides its size. */
  readonly size: number;
  /** After how long the pool closes an idle connection. NaN if it never does, or hides that time. */
  idleTimeoutMs(): number;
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

/** Two of the status flags of the protocol. */
export const IN_TRANSACTION = 1;
export const AUTOCOMMIT = 2;

/** The form of our own answers, whatever the pool has been set to: rows as lists, without their columns, in plain values. */
export const FORM: object = {
  rowsAsArray: true,
  metaAsArray: false,
  nestTables: false,
  typeCast: (_column: unknown, next: () => unknown) => next(),
};

export function driverPoolOf(pool: unknown): DriverPool {
  const given = (typeof pool === "object" && pool !== null ? pool : {}) as Partial<DrivenPool>;
  if (
    typeof given.getConnection !== "function" ||
    (given.getConnection.length > 0 && !given.promise && lookalikeOf(given))
  ) {
    const detail = `mysql() takes a pool from createPool() of mysql2 or mariadb, not ${describeClient(pool)}`;
    throw new AyesError("invalid", detail, {
      next: "create such a pool for the same database. The option `transaction` still takes the transactions of an ORM",
    });
  }
  const hasCallbacks = typeof given.promise === "function";
  const promising = (hasCallbacks ? given.promise?.() : given) as DrivenPool;
  if (promising.pool !== undefined) return mysql2Pool(promising, promising.pool, hasCallbacks);
  if (given.getConnection.length > 0) {
    throw new AyesError(
      "invalid",
      "mysql() does not support the callback API of mariadb. Import `mariadb` instead of `mariadb/callback`",
    );
  }
  return mariadbPool(promising);
}

function mysql2Pool(promising: DrivenPool, pool: NonNullable<DrivenPool["pool"]>, hasCallbacks: boolean): DriverPool {
  // A wrapper can keep any object in its property `pool`.
  if (hasAll(Object(pool), ["promise", "releaseConnection"])) requireMembers("mysql2 pool", pool);
  const connect = async (): Promise<DriverConnection> => {
    const connection = ofMysql2(await promising.getConnection(), hasCallbacks, watchdog);
    // `changeUser` overwrites the option of a connection, so the option of the pool comes first.
    const database = propertyAt(pool, "config", "connectionConfig", "database");
    return typeof database === "string" && database !== ""
      ? { ...connection, configuredDatabase: () => database }
      : connection;
  };
  const watchdog = new MysqlWatchdog({
    connect,
    idleCount: () => Number(propertyAt(pool, "_freeConnections", "length")),
    isEnded: () => propertyAt(pool, "_closed") === true,
    ask: (core, sql) => askMysql2(call(core, "promise") as Driven, sql),
  });
  const setting = (name: string): number => Number(propertyAt(pool, "config", name));
  return {
    connect,
    resets: async () => pool.config?.resetOnRelease === true,
    isExhausted: () => (pool._connectionQueue?.length ?? 0) > 0,
    spare: besideMysql2(pool, watchdog),
    size: setting("connectionLimit"),
    idleTimeoutMs: () => (setting("maxIdle") < setting("connectionLimit") ? setting("idleTimeout") : Number.NaN),
  };
}

function mariadbPool(pool: DrivenPool): DriverPool {
  const connect = async (): Promise<DriverConnection> => ofMariadb(await pool.getConnection(), watchdog);
  const watchdog = new MysqlWatchdog({
    connect,
    // This pool tests an idle connection by itself before it lends it.
    idleCount: () => 0,
    isEnded: () => propertyAt(pool, "closed") === true,
    ask(core, sql) {
      // Version 3.0.0 takes the options, the text and the values separately.
      const given = propertyAt(core, "query", "length") === 5 ? [FORM, sql, undefined] : [{ sql, opts: FORM }];
      return new Promise((resolve, reject) => call(core, "query", ...given, resolve, reject)).then(rowsIn);
    },
  });
  const take = sparing(async () => lent(await connect()));
  return {
    connect,
    resets: () => losesLocks(pool),
    isExhausted: () => (pool.taskQueueSize?.() ?? 0) > 0,
    spare: { pool, open: () => take().then(requireIdle) },
    size: Number.NaN,
    idleTimeoutMs: () => Number.NaN,
  };
}

/** Opens one more connection in a second pool with the same settings, so that a pool of any size stays whole. */
function besideMysql2(pool: object, watchdog: MysqlWatchdog): SpareSource<Spare> {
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
    const connection = ofMysql2(driven, false, watchdog);
    call(objectAt(driven, "connection"), "on", "error", lose);
    // An idle connection must not keep the process alive, because nothing closes it if the application only ends its pool.
    const socket = objectAt(driven, "connection", "stream");
    if (hasAll(socket, ["unref"])) call(socket, "unref");
    const ask = async (text: string) => {
      requireOpen();
      return connection.ask(text);
    };
    const close = (isBroken: boolean) => (isBroken ? connection.destroy() : void call(second, "end", () => undefined));
    return { connection: { ...connection, ask }, close };
  };
  return { pool, open };
}

function lent(connection: DriverConnection): Spare {
  return { connection, close: (isBroken) => (isBroken ? connection.destroy() : void connection.release()) };
}

/** Statements use the pool until a later attempt gets a connection without a transaction of the application. */
function requireIdle(spare: Spare): Spare {
  if (!((spare.connection.status() ?? 0) & IN_TRANSACTION)) return spare;
  spare.close(false);
  throw new Error("the connection has an open transaction");
}

function ofMysql2(driven: Driven, hasCallbacks: boolean, watchdog: MysqlWatchdog): DriverConnection {
  const own = (hasCallbacks ? driven.connection : driven) ?? driven;
  const key = driven.connection ?? driven;
  // Older versions show the flags only in the answer to a statement without rows.
  let status = (propertyAt(key, "_command") ? undefined : propertyAt(key, "serverStatus")) as number | undefined;
  const watched = watch(driven, own, watchdog, async (sql) => {
    const [result] = (await driven.query({ ...FORM, sql })) as unknown[];
    status = propertyAt(result, "serverStatus") as number | undefined;
    return result;
  });
  return {
    owner: ownerOf(key),
    key,
    status: () => status,
    configuredDatabase: () => databaseOptionOf(driven),
    ...watched,
  };
}

async function askMysql2(driven: Driven, sql: string): Promise<readonly Row[]> {
  return rowsIn(((await driven.query({ ...FORM, sql })) as unknown[])[0]);
}

function ofMariadb(driven: Driven, watchdog: MysqlWatchdog): DriverConnection {
  const watched = watch(driven, driven, watchdog, (sql) => driven.query({ ...FORM, sql }));
  return {
    owner: ownerOf(driven.info ?? driven),
    key: driven.info ?? driven,
    status: () => propertyAt(driven.info, "status") as number | undefined,
    configuredDatabase: () => databaseOptionOf(driven),
    ...watched,
  };
}

type Watched = Pick<DriverConnection, "ask" | "release" | "destroy" | "guarded">;

/** `own` is the form of the connection that the transaction function gets. `query` resolves with the driver's result. */
function watch(
  driven: Driven,
  own: object,
  watchdog: MysqlWatchdog,
  query: (sql: string) => Promise<unknown>,
): Watched {
  const warnings: RollbackWarnings = new RollbackWarnings((sql) => watched.ask(sql));
  const { cutOff, ...watched } = watchdog.watch(driven, async (sql) => {
    try {
      const result = await query(sql);
      const reading = warnings.noteResult(sql, result);
      if (reading) await reading;
      return rowsIn(result);
    } catch (error) {
      warnings.noteFailure(error);
      throw error;
    }
  });
  return { ...watched, guarded: new GuardedConnection(own, cutOff, warnings) };
}

const owners = new WeakMap<object, string>();

/** Drivers wrap a connection anew each time; `key` stays the same. */
function ownerOf(key: object): string {
  return owners.getOrInsertComputed(key, () => randomBytes(4).toString("base64url"));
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

/** The client libraries for MariaDB and MySQL. Drizzle and Kysely are laid over the connection that `t.join` returns. */

import { createPool as createMariadbPool, type PoolConnection as MariadbConnection } from "mariadb";
import { type PoolConnection as CallbackConnection, createPool as createCallbackPool } from "mysql2";
import { createPool, type PoolConnection } from "mysql2/promise";
import { mysql } from "../../runtime/client.js";
import { type Client, type ClientOptions, storeOf } from "./client.js";
import { drizzleOver, drizzleStatements, kyselyOver, kyselyStatements, plainStatements } from "./query-builders.js";

type Pool = { getConnection(): Promise<{ release(): unknown }>; end(): Promise<void> };

function partsOf(given: object, pool: Pool, { decides }: ClientOptions): Pick<Client, "store" | "occupy" | "close"> {
  return {
    store: () => storeOf(mysql, given, decides),
    occupy: (work) => pool.getConnection().then((connection) => work().finally(() => connection.release())),
    close: () => pool.end(),
  };
}

function mysql2Options({ address, connections, charset, resets = false }: ClientOptions) {
  return { ...address, connectionLimit: connections, resetOnRelease: resets, ...(charset && { charset }) };
}

export function mysql2Client(options: ClientOptions): Client<PoolConnection> {
  const pool = createPool(mysql2Options(options));
  return {
    ...partsOf(pool, pool, options),
    ...plainStatements<PoolConnection>("question marks", (tx, text, values) => tx.execute(text, values)),
  };
}

export function mysql2CallbackClient(options: ClientOptions): Client<CallbackConnection> {
  const pool = createCallbackPool(mysql2Options(options));
  const query = (tx: CallbackConnection, text: string, values: string[]) =>
    new Promise((resolve, reject) => tx.query(text, values, (error, rows) => (error ? reject(error) : resolve(rows))));
  return { ...partsOf(pool, pool.promise(), options), ...plainStatements("question marks", query) };
}

export function mariadbClient(options: ClientOptions): Client<MariadbConnection> {
  const { address, connections, charset, resets = false } = options;
  const patience = { acquireTimeout: 60_000, connectTimeout: 30_000 };
  const pool = createMariadbPool({
    ...address,
    ...patience,
    connectionLimit: connections,
    resetAfterUse: resets,
    ...(charset && { charset }),
  });
  return {
    ...partsOf(pool, pool, options),
    ...plainStatements<MariadbConnection>("question marks", (tx, text, values) => tx.query(text, values)),
  };
}

export function drizzleOverMysql2Client(options: ClientOptions): Client<PoolConnection> {
  return { ...mysql2Client(options), ...drizzleStatements<PoolConnection>("mysql", (tx) => drizzleOver("mysql2", tx)) };
}

export function kyselyOverMysql2Client(options: ClientOptions): Client<CallbackConnection> {
  const over = (tx: CallbackConnection) =>
    kyselyOver("MysqlDialect", {
      getConnection: (take: (error: undefined, connection: object) => void) => take(undefined, tx),
    });
  return { ...mysql2CallbackClient(options), ...kyselyStatements(over) };
}

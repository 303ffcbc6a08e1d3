/** The client libraries for MariaDB and MySQL. Drizzle and Kysely are laid over the connection that `t.join` returns. */

import { createPool as createMariadbPool, type PoolConnection as MariadbConnection } from "mariadb";
import {
  type PoolConnection as CallbackConnection,
  type Pool as CallbackPool,
  createPool as createCallbackPool,
} from "mysql2";
import type { PoolConnection } from "mysql2/promise";
import { mysql } from "../../runtime/client.js";
import { byHand, type Client, type ClientOptions, storeOf, withTransact } from "./client.js";
import {
  type Drizzle,
  drizzleOver,
  drizzleStatements,
  type Kysely,
  kyselyOver,
  kyselyStatements,
  plainStatements,
} from "./query-builders.js";

type Pool = { getConnection(): Promise<{ release(): unknown }>; end(): Promise<void> };

function partsOf(given: object, pool: Pool, { decides }: ClientOptions): Pick<Client, "store" | "occupy" | "close"> {
  return {
    store: (release) => storeOf(release?.mysql ?? mysql, given, decides),
    occupy: (work) => pool.getConnection().then((connection) => work().finally(() => connection.release())),
    close: () => pool.end(),
  };
}

/** `txOf` returns the object that the application uses for a connection of the pool. */
function beginIn<Connection extends { query(text: string): unknown; release(): unknown }, Tx>(
  pool: { getConnection(): Promise<Connection> },
  txOf: (connection: Connection) => Tx,
): (work: (tx: Tx) => Promise<void>) => Promise<void> {
  return async (work) => {
    const connection = await pool.getConnection();
    await byHand(
      (text) => connection.query(text),
      () => work(txOf(connection)),
      // In MariaDB's Oracle mode, BEGIN opens a block.
      "start transaction",
    ).finally(() => connection.release());
  };
}

/** The values are SQL. `names` is the character set. */
export function assignmentsOf(variables: ClientOptions["variables"] = {}, scope = ""): string[] {
  return Object.entries(variables).map(
    ([name, value]) => `set ${scope} ${name} ${name === "names" ? "" : "="} ${value}`,
  );
}

function mysql2Pool(options: ClientOptions): CallbackPool {
  const { address, connections, charset, resets = false, driver, variables } = options;
  const settings = { ...address, connectionLimit: connections, resetOnRelease: resets, ...(charset && { charset }) };
  return createCallbackPool({ ...settings, ...driver }).on("connection", (connection) => {
    for (const text of assignmentsOf(variables)) connection.query(text);
  });
}

export function mysql2Client(options: ClientOptions, pool = mysql2Pool(options).promise()): Client<PoolConnection> {
  return {
    ...partsOf(pool, pool, options),
    ...withTransact(
      beginIn(pool, (connection: PoolConnection) => connection),
      plainStatements<PoolConnection>("question marks", (tx, text, values) => tx.execute(text, values)),
    ),
  };
}

export function mysql2CallbackClient(
  options: ClientOptions,
  pool: CallbackPool = mysql2Pool(options),
): Client<CallbackConnection> {
  const query = (tx: CallbackConnection, text: string, values: string[]) =>
    new Promise((resolve, reject) => tx.query(text, values, (error, rows) => (error ? reject(error) : resolve(rows))));
  const begin = beginIn(pool.promise(), ({ connection }: PoolConnection) => connection as object as CallbackConnection);
  return {
    ...partsOf(pool, pool.promise(), options),
    ...withTransact(begin, plainStatements("question marks", query)),
  };
}

export function mariadbClient(options: ClientOptions): Client<MariadbConnection> {
  const { address, connections, charset, resets = false } = options;
  const patience = { acquireTimeout: 60_000, connectTimeout: 30_000 };
  const pool = createMariadbPool({
    ...address,
    ...patience,
    connectionLimit: connections,
    resetAfterUse: resets,
    initSql: assignmentsOf(options.variables),
    ...(charset && { charset }),
    ...options.driver,
  });
  return {
    ...partsOf(pool, pool, options),
    ...withTransact(
      beginIn(pool, (connection: MariadbConnection) => connection),
      plainStatements<MariadbConnection>("question marks", (tx, text, values) => tx.query(text, values)),
    ),
  };
}

export function drizzleOverMysql2Client(options: ClientOptions): Client<PoolConnection> {
  const pool = mysql2Pool(options).promise();
  const db = drizzleOver("mysql2", pool);
  const { transact } = withTransact(
    (work) => db.transaction(work),
    drizzleStatements<Drizzle>("mysql", (tx) => tx),
  );
  return {
    ...mysql2Client(options, pool),
    ...drizzleStatements<PoolConnection>("mysql", (tx) => drizzleOver("mysql2", tx)),
    transact,
  };
}

export function kyselyOverMysql2Client(options: ClientOptions): Client<CallbackConnection> {
  const over = (tx: CallbackConnection) =>
    kyselyOver("MysqlDialect", {
      getConnection: (take: (error: undefined, connection: object) => void) => take(undefined, tx),
    });
  const pool = mysql2Pool(options);
  const db = kyselyOver("MysqlDialect", pool);
  const { transact } = withTransact(
    (work) => db.transaction().execute(work),
    kyselyStatements<Kysely>((tx) => tx),
  );
  return { ...mysql2CallbackClient(options, pool), ...kyselyStatements(over), transact };
}

/** The client libraries through which the application reaches its databases. */

import type * as Ayes from "../../../runtime/client.js";
import { load } from "../../combinations/client.js";

export type Package = typeof Ayes;

/**
 * `pooled` has the options of the pool that Ayes gets, which leads through the fault proxy. The application's own transactions use
 * `direct`, so that every session of the first pool and every wait on it is the responsibility of Ayes.
 */
export type DatabaseAddress = { library: LibraryName; pooled: object; direct: object; decides?: boolean };

export type Database = {
  participant: Ayes.Stores[string];
  /** Runs a statement on the result of `t.join`, or in a transaction of the application. */
  execute(handle: object, text: string): Promise<unknown>;
  /** Runs a transaction of the application, which commits unless `work` rejects. */
  transact(work: (handle: object) => Promise<void>): Promise<void>;
  /** Takes a connection out of the pool that Ayes uses. */
  borrow?(): Promise<{ release(): unknown }>;
};

type Library = (ayes: Package, address: DatabaseAddress, poolSize: number) => Promise<Database>;
type Queryable = { query(text: string): Promise<unknown> };
type Drizzle = { execute(text: string): Promise<unknown>; transaction: Database["transact"] };
type Sqlite = Ayes.SqliteDatabase & { exec(text: string): void; close(): void };

export type LibraryName = "pg" | "drizzle" | "mysql2" | "mariadb" | "sqlite";
export const SCHEMA = "jobs";

const OWN_POOL_SIZE = 3;
const ignore = (): void => undefined;
const query: Database["execute"] = (handle, text) => (handle as Queryable).query(text);

export const LIBRARIES: Record<LibraryName, Library> = {
  async pg(ayes, { pooled, direct, decides }, poolSize) {
    const [pool, own] = [await pgPool(pooled, poolSize), await pgPool(direct, OWN_POOL_SIZE)];
    const participant = decides
      ? ayes.postgres(pool, { schema: SCHEMA, decides })
      : ayes.postgres(pool, { schema: SCHEMA });
    return { participant, execute: query, transact: transactOn(() => own.connect()), borrow: () => pool.connect() };
  },

  async drizzle(ayes, { pooled, direct }, poolSize) {
    const { drizzle } = load<{ drizzle(pool: object): Drizzle }>("drizzle-orm/node-postgres");
    const pool = await pgPool(pooled, poolSize);
    const own = await pgPool(direct, OWN_POOL_SIZE);
    return {
      participant: ayes.postgres(drizzle(pool) as never, { schema: SCHEMA }),
      execute: async (handle, text) => (handle as Drizzle).execute(text),
      // Given a pool, Drizzle never releases a connection on which BEGIN has failed.
      transact: async (work) => {
        const client = await own.connect();
        await drizzle(client)
          .transaction(work)
          .finally(() => client.release());
      },
      borrow: () => pool.connect(),
    };
  },

  async mysql2(ayes, { pooled, direct }, connectionLimit) {
    const { createPool } = await import("mysql2/promise");
    const pool = createPool({ ...pooled, connectionLimit });
    const own = createPool({ ...direct, connectionLimit: OWN_POOL_SIZE });
    const transact = transactOn(() => own.getConnection());
    return { participant: ayes.mysql(pool), execute: query, transact, borrow: () => pool.getConnection() };
  },

  async mariadb(ayes, { pooled, direct }, connectionLimit) {
    const { createPool } = await import("mariadb");
    const pool = createPool({ ...pooled, connectionLimit });
    const own = createPool({ ...direct, connectionLimit: OWN_POOL_SIZE });
    const transact = transactOn(() => own.getConnection());
    return { participant: ayes.mysql(pool), execute: query, transact, borrow: () => pool.getConnection() };
  },

  async sqlite(ayes, { direct }) {
    const { file } = direct as { file: string };
    return {
      participant: ayes.sqlite(() => openSqlite(file)),
      execute: async (handle, text) => (handle as Sqlite).exec(text),
      async transact(work) {
        // A wait for the lock would block the event loop, and with it a transaction of this process that holds the lock.
        const connection = openSqlite(file, 0);
        try {
          connection.exec("begin immediate");
          await work(connection);
          connection.exec("commit");
        } finally {
          connection.close();
        }
      },
    };
  },
};

export function openSqlite(file: string, timeout = 5000): Sqlite {
  type Driver = new (file: string) => Sqlite;
  const connection = new (load<{ DatabaseSync: Driver }>("node:sqlite").DatabaseSync)(file);
  connection.exec(`pragma busy_timeout = ${timeout}`);
  return connection;
}

async function pgPool(options: object, max: number): Promise<import("pg").Pool> {
  const { Pool } = await import("pg");
  return new Pool({ ...options, max }).on("error", ignore).on("connect", (client) => client.on("error", ignore));
}

function transactOn(connect: () => Promise<Queryable & { release(): unknown }>): Database["transact"] {
  return async (work) => {
    const connection = await connect();
    try {
      await connection.query("begin");
      await work(connection);
      await connection.query("commit");
    } catch (error) {
      await connection.query("rollback").catch(ignore);
      throw error;
    } finally {
      await connection.release();
    }
  };
}

/** The SQL servers that can hold keys, behind one interface, for tests that need many databases on one server. */

import { createPool } from "mysql2/promise";
import { Pool } from "pg";
import { type CustomParticipant, mysql, postgres } from "../../runtime/client.js";
import { sample } from "../sample.js";
import type { Test } from "../tap.js";
import { MariadbServer, NO_MARIADB } from "./mariadb-server.js";
import { MysqlServer, NO_MYSQL } from "./mysql-server.js";
import { NO_POSTGRES, PostgresServer } from "./postgres-server.js";
import type { ServerProcess } from "./server-process.js";

export type Handle = { query(text: string): Promise<unknown> };
export type Kind = "PostgreSQL" | "MariaDB" | "MySQL";

export const SKIP = { PostgreSQL: NO_POSTGRES, MariaDB: NO_MARIADB, MySQL: NO_MYSQL };
export const KINDS = Object.keys(SKIP) as Kind[];

/** For an expensive test: PostgreSQL and one of the two servers that share a dialect. Seed 0 takes `first`, and seed 1 the other one. */
export function sampledKinds(first: "MariaDB" | "MySQL"): Kind[] {
  return ["PostgreSQL", ...sample(["MariaDB", "MySQL"] as const, { first: first === "MariaDB" ? 0 : 1 })];
}

const ADAPTERS = { postgres, mysql };

export type Database = {
  /** For the command line, as the administrator. */
  url: string;
  /** A participant with a pool of its own. `options` are those of the driver's pool. `adapters` can be another release's. */
  store(options?: object, decides?: boolean, adapters?: typeof ADAPTERS): CustomParticipant<Handle>;
  /** Runs statements as the administrator, and resolves with the rows of a single query. */
  query(text: string): Promise<Record<string, unknown>[]>;
};
export type SqlServer = { process: ServerProcess; database(how?: string): Promise<Database> };

/** Starts a server that stops with the test. `database` creates a new one, with these clauses. */
export async function startSqlServer(t: Test, kind: Kind, settings = {}): Promise<SqlServer> {
  const server = await { PostgreSQL: PostgresServer, MariaDB: MariadbServer, MySQL: MysqlServer }[kind].start(settings);
  const { user } = server.options;
  const pools: { end(): Promise<void> }[] = [];
  t.teardown(async () => {
    await Promise.all(pools.map((pool) => pool.end().catch(() => undefined)));
    await server.stop();
  });
  const kept = <Kept extends (typeof pools)[number]>(pool: Kept) => {
    pools.push(pool);
    return pool;
  };
  const ofPostgres = (database: string): Database => {
    const poolOf = (more = {}) => kept(new Pool({ ...server.options, database, ...more }).on("error", () => undefined));
    const admin = poolOf({ idleTimeoutMillis: 500 });
    return {
      url: `postgres://${user}@localhost/${database}?host=${server.folder}`,
      store: (options, decides = false, adapters = ADAPTERS) =>
        adapters.postgres(poolOf(options), { decides: decides as false }),
      query: async (text) => (await admin.query(text)).rows,
    };
  };
  const ofMysql = (database: string): Database => {
    const poolOf = (more = {}) => kept(createPool({ ...server.options, database, ...more }));
    const admin = poolOf({ multipleStatements: true });
    return {
      url: `mysql://${user}@localhost/${database}?socketPath=${server.folder}/socket`,
      store: (options, decides = false, adapters = ADAPTERS) =>
        adapters.mysql(poolOf(options), { decides: decides as false }),
      query: async (text) => (await admin.query(text))[0] as [],
    };
  };
  const databaseOf = kind === "PostgreSQL" ? ofPostgres : ofMysql;
  const first = databaseOf(server.options.database);
  let count = 0;
  return {
    process: server,
    async database(how = "") {
      count += 1;
      const name = `shop${count}`;
      await first.query(`create database ${name} ${how}`);
      return databaseOf(name);
    },
  };
}

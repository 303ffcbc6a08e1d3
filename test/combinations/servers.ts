/** The servers that configurations share. Each server starts when the first configuration needs it. */

import { skipUnlessChosen, skipWithout } from "../requirements.js";
import { EtcdServer, NO_ETCD } from "../servers/etcd-server.js";
import { MariadbServer, NO_MARIADB } from "../servers/mariadb-server.js";
import { MysqlServer, NO_MYSQL } from "../servers/mysql-server.js";
import { NO_PGBOUNCER } from "../servers/pgbouncer-server.js";
import { NO_POSTGRES, PostgresServer } from "../servers/postgres-server.js";
import { HAS_LIBRARIES } from "./client.js";
import { type Configuration, databaseAt, sidesOf } from "./configurations.js";

type Server = { stop(): Promise<void> };

export class Servers {
  readonly #started = new Map<string, Promise<Server>>();
  #names = 0;

  /** Returns a name that no database, role or etcd prefix on these servers has yet. */
  newName(): string {
    this.#names += 1;
    return `shop${this.#names}`;
  }

  postgres(canPrepare: boolean): Promise<PostgresServer> {
    const settings = { max_prepared_transactions: canPrepare ? 100 : 0 };
    return this.#once(`PostgreSQL ${canPrepare}`, () => PostgresServer.start(settings));
  }

  /** The default isolation level belongs to a whole server, so the second database has a server of its own. */
  mysql(database: "MariaDB" | "MySQL", side: string): Promise<MariadbServer | MysqlServer> {
    return this.#once<MariadbServer | MysqlServer>(`${database} ${side}`, () =>
      database === "MariaDB" ? MariadbServer.start() : MysqlServer.start(),
    );
  }

  etcd(): Promise<EtcdServer> {
    return this.#once("etcd", () => EtcdServer.start());
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#started.values()].map(async (server) => (await server).stop()));
  }

  #once<Started extends Server>(name: string, start: () => Promise<Started>): Promise<Started> {
    if (!this.#started.has(name)) this.#started.set(name, start());
    return this.#started.get(name) as Promise<Started>;
  }
}

/** Says why this machine cannot run a configuration, or returns false. */
export function reasonToSkip(configuration: Configuration): string | false {
  const missing = {
    PostgreSQL: NO_POSTGRES,
    MariaDB: NO_MARIADB,
    MySQL: NO_MYSQL,
    PGlite: skipUnlessChosen("pglite"),
    SQLite: skipUnlessChosen("sqlite"),
  } as const;
  const reasons = [
    ...sidesOf(configuration).map((side) => missing[databaseAt(configuration, side)]),
    configuration.entry === "etcd" && NO_ETCD,
    configuration.pool === "PgBouncer" && NO_PGBOUNCER,
    skipWithout("A client library of npm run examples:install", HAS_LIBRARIES),
  ];
  return reasons.find(Boolean) ?? false;
}

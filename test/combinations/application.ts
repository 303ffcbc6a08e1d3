/** Starts the application of a configuration, together with a second instance of Ayes that observes the keys and competes for them. */

import { layoutOf } from "../../runtime/addons/databases/layout.js";
import type { ReturningStore, Stores } from "../../runtime/client.js";
import { defaultDeadlines, serve } from "../fixture.js";
import { PgBouncerServer } from "../servers/pgbouncer-server.js";
import type { PostgresServer } from "../servers/postgres-server.js";
import type { Address, Client, ClientOptions, Library } from "./client.js";
import { type Configuration, databaseAt, levelBy, roleAt, type Side, sidesOf } from "./configurations.js";
import * as forMysql from "./mysql-clients.js";
import * as forPostgres from "./postgres-clients.js";
import { createDatabase, type OwnedDatabase } from "./provisioning.js";
import type { Servers } from "./servers.js";
import * as forSqlite from "./sqlite-clients.js";

export type Shop = ReturningStore<Stores>;
export type Part = { database: OwnedDatabase; client: Client; connections: number; address: Address };
export type Application = {
  configuration: Configuration;
  shop: Shop;
  /** The observer has no pool in common with the application, except for the single connection of PGlite. */
  observer: ReturningStore;
  /** `second` exists only in a configuration with two databases. */
  parts: Readonly<Record<Side, Part>>;
};

/** Registers what has to be closed when the configuration has ended, even if its start fails. */
export type Defer = (what: string, close: () => unknown) => void;

/** PGlite is missing because its database is its own client. */
export const LIBRARIES: Readonly<Record<Exclude<Configuration["library"], "PGlite">, Library>> = {
  pg: forPostgres.pgClient,
  "postgres.js": forPostgres.postgresJsClient,
  "Drizzle over pg": forPostgres.drizzleOverPgClient,
  "Drizzle over postgres.js": forPostgres.drizzleOverPostgresJsClient,
  Kysely: forPostgres.kyselyClient,
  Knex: forPostgres.knexClient,
  TypeORM: forPostgres.typeormClient,
  Prisma: forPostgres.prismaClient,
  mysql2: forMysql.mysql2Client,
  "mysql2 with callbacks": forMysql.mysql2CallbackClient,
  mariadb: forMysql.mariadbClient,
  "Drizzle over mysql2": forMysql.drizzleOverMysql2Client,
  "Kysely over mysql2": forMysql.kyselyOverMysql2Client,
  "better-sqlite3": forSqlite.betterSqliteClient,
  "Drizzle over better-sqlite3": forSqlite.drizzleOverSqliteClient,
  "node:sqlite": forSqlite.nodeSqliteClient,
};

/** A pool that gets exhausted has three connections: from four on, Ayes keeps one for notifications, which the test could not take. */
const CONNECTIONS = { default: 10, "one connection": 1, exhausted: 3, PgBouncer: 10 } as const;

export async function startApplication(
  configuration: Configuration,
  servers: Servers,
  defer: Defer,
): Promise<Application> {
  const parts = { first: await startFirst(configuration, servers, defer) } as Record<Side, Part>;
  if (configuration.second !== "none") parts.second = await startSecond(configuration, servers, defer);
  const stores = Object.fromEntries(sidesOf(configuration).map((side) => [side, parts[side].client.store()]));
  const kept = async <Opened extends { close(): unknown }>(what: string, opening: Promise<Opened>) => {
    const opened = await opening;
    defer(what, () => opened.close());
    return opened;
  };
  const { entry, keys } = configuration;
  if (keys !== "outside") {
    // The keys stay in the database that has their tables, which an earlier release of the application has made there.
    await makeKeyTables(keys, parts[keys].client);
    const own = await kept(
      "the pool of the observer",
      plainClient(parts[keys].database, parts[keys].database.address.user),
    );
    const observer = await kept("the observer", defaultDeadlines.join({ [keys]: own.store() }));
    return { configuration, parts, observer, shop: await kept("the shop", defaultDeadlines.join(stores)) };
  }
  if (entry === "etcd") {
    const url = (await servers.etcd()).url(servers.newName());
    return {
      configuration,
      parts,
      observer: await kept("the observer", defaultDeadlines.connect(url)),
      shop: await kept("the shop", defaultDeadlines.connect(url, { stores })),
    };
  }
  const cluster = await kept(
    "the cluster",
    defaultDeadlines.open({ temporary: true, replicas: 1, ...(entry === "open" && { stores }) }),
  );
  const { url } = await kept(
    "the HTTP server",
    serve(cluster as Parameters<typeof serve>[0], { port: 0, chaos: false }),
  );
  const connected = await kept("the connection", defaultDeadlines.connect(url, entry === "connect" ? { stores } : {}));
  const [shop, observer] = entry === "open" ? [cluster, connected] : [connected, cluster];
  return { configuration, parts, observer, shop };
}

async function startFirst(configuration: Configuration, servers: Servers, defer: Defer): Promise<Part> {
  const { library, role, charset, privileges, pool } = configuration;
  const settings = { database: configuration.database, role, charset, defaultLevel: levelBy(configuration, "default") };
  const checksSnapshots = configuration.isolation === "innodb_snapshot_isolation";
  const database = await createDatabase(servers, { side: "first", ...settings, checksSnapshots });
  defer("the first database", () => database.close());
  let { address } = database;
  if (privileges !== "owner") address = { ...address, user: await migrate(configuration, database) };
  if (pool === "PgBouncer") address = await behindPgBouncer(address, defer);
  const connections = library === "PGlite" ? 1 : CONNECTIONS[pool];
  const options: ClientOptions = {
    address,
    connections,
    decides: role === "decides",
    isBehindPooler: pool === "PgBouncer",
    charset: charset === "utf8mb3 pool" ? "utf8" : undefined,
    resets: role === "cannot prepare" && configuration.database === "MariaDB",
  };
  const client = (await (library === "PGlite" ? database.driver : LIBRARIES[library])(options)) as Client;
  defer("the first pool", () => client.close());
  return { database, client, connections, address };
}

async function startSecond(configuration: Configuration, servers: Servers, defer: Defer): Promise<Part> {
  const role = roleAt(configuration, "second");
  const database = await createDatabase(servers, {
    side: "second",
    database: databaseAt(configuration, "second"),
    role,
  });
  defer("the second database", () => database.close());
  const connections = CONNECTIONS.default;
  const client = (await database.driver({
    address: database.address,
    connections,
    decides: role === "decides",
  })) as Client;
  defer("the second pool", () => client.close());
  return { database, client, connections, address: database.address };
}

async function plainClient({ driver, address }: OwnedDatabase, user = address.user): Promise<Client> {
  return (await driver({ address: { ...address, user }, decides: true, connections: 3 })) as Client;
}

/** The owner makes the tables that the application will need, and then a role that may only use them. */
async function migrate({ entry, keys, role }: Configuration, database: OwnedDatabase): Promise<string> {
  const owner = await plainClient(database);
  try {
    if (keys === "first") await layoutOf(owner.store())?.migrate({});
    else if (entry === "join" || role !== "prepares")
      await (await defaultDeadlines.join({ first: owner.store() })).close();
  } finally {
    await owner.close();
  }
  return (await database.addClerk?.()) ?? "";
}

async function makeKeyTables(side: Side, client: Client): Promise<void> {
  const alone = await defaultDeadlines.join({ [side]: client.store() }, { aborts: "throw" });
  await alone.put("release", 1).finally(() => alone.close());
}

async function behindPgBouncer(address: Address, defer: Defer): Promise<Address> {
  const pooler = await PgBouncerServer.start({ options: address } as PostgresServer, "transaction");
  defer("PgBouncer", () => pooler.stop());
  return { ...pooler.options, user: address.user, database: address.database };
}

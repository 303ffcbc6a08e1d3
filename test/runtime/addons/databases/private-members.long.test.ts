/** The list of private members agrees with the real libraries and with the source, and a client that lacks a required member is refused. */

import { once } from "node:events";
import { globSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { READ_TIMEOUT } from "../../../../runtime/addons/databases/postgres/drivers/transaction-status.js";
import {
  hasMember,
  type Members,
  type Owner,
  PRIVATE_MEMBERS,
  pathsOf,
} from "../../../../runtime/addons/databases/private-members.js";
import { mysql, postgres } from "../../../../runtime/client.js";
import { sequelize } from "../../../combinations/orm-clients.js";
import { ROOT } from "../../../documents/pages.js";
import { defaultDeadlines } from "../../../fixture.js";
import { NO_LIBRARIES } from "../../../oldest/libraries.js";
import { SKIP, startSqlServer } from "../../../servers/sql-servers.js";
import { type Test, t } from "../../../tap.js";

type Untyped = ReturnType<typeof JSON.parse>;
/** Receives the library's object, and returns the object that Ayes gets in its place. */
type Show = (object: Untyped) => Untyped;
type Uses = Partial<Record<Owner, (show: Show) => unknown>>;

const TABLE: Record<string, Members> = PRIVATE_MEMBERS;
const VERSIONS = { oldest: "test/oldest", latest: "test/examples/projects" };
const SCOPE = "[prisma.client.transaction.scope_context]";
/** Every other optional member must exist in both versions. */
const ABSENT: Record<string, string[]> = {
  oldest: [
    "adapterName",
    "externalPool",
    "connect",
    "client",
    `${SCOPE}.scopeId`,
    "_.relations",
    "broadcastBeforeQueryEvent",
    "config.maxIdle",
    "config.idleTimeout",
    "connection.serverStatus",
  ],
  latest: ["connection.writer"],
};
/** The other names that the source looks up: public members of the libraries, an error code, our own columns, and members of Node. */
const PUBLIC =
  `$client $connect $extends $primary $queryRawUnsafe $transaction P2034 _handle affectedCount begin build beginTransaction closed code
  createEntityManager createQueryRunner dataSource destroy emit end escapeIdentifier exec fields getConnection idleCount inTransaction
  isCommitted isCompleted isReleased isRolledBack isTransaction isTransactionActive length listen max message meta moduleLoadList numFree
  off on once onConnect pipeline prependListener promise query queryRunner target raw refreshMaterializedView release releaseConnection reserve rollback rows
  addHook afterCommit afterRollback commitDistributed cursor each escapeId fileControl getDialect getQueryInterface prepare subscribers
  bytesWritten alone cause getTransactionStatus manager mark transaction withUserParams
  savepoint setIsolationLevel sql startTransaction supportsReturning supportsTransactionalDdl text type unlisten unref unsafe user verify warningStatus`.split(
    /\s+/,
  );

// The engine of Prisma 5 leaves the timer of each transaction running.
t.teardown(() => void setTimeout(() => process.exit(), 3000).unref());

/** The library's own methods still see the original. */
function replaced(object: Untyped, name: PropertyKey, value: unknown): Untyped {
  const get = (_: unknown, key: PropertyKey): unknown => {
    if (key === name) return value;
    return typeof object[key] === "function" && !/^(constructor|Client)$/.test(String(key))
      ? object[key].bind(object)
      : object[key];
  };
  return new Proxy({}, { get, has: (_, key) => key in object, getPrototypeOf: () => Object.getPrototypeOf(object) });
}

function without(object: Untyped, [key, ...rest]: PropertyKey[]): Untyped {
  return key === undefined || object === undefined ? undefined : replaced(object, key, without(object[key], rest));
}

/** Shows the transactions that this method passes to its callback. */
function showing(db: Untyped, method: string, show: Show): Untyped {
  const shown = (work: unknown) => (typeof work === "function" ? (tx: object) => work(show(tx)) : work);
  return replaced(db, method, (...given: unknown[]) => db[method](...given.map(shown)));
}

async function attach(db: Untyped, use?: (app: Untyped) => unknown): Promise<void> {
  await using app = await defaultDeadlines.join(
    { db: postgres(db) as Untyped },
    { aborts: "throw", log: () => undefined },
  );
  await use?.(app);
}

function inFunction(db: Untyped, work: (tx: Untyped) => unknown): Promise<void> {
  return attach(db, (app) => app.transaction(async (t: Untyped) => void (await work(await t.join("db")))));
}

function ofPrisma(t: Test, load: NodeJS.Require, pool: Untyped, isOldest: boolean): Uses {
  const { PrismaClient } = load(isOldest ? "./node_modules/.prisma/client/wasm.js" : "@prisma/client");
  const adapter = new (load("@prisma/adapter-pg").PrismaPg)(pool);
  const db = new PrismaClient({ adapter, transactionOptions: { maxWait: 60_000, timeout: 60_000 } });
  t.teardown(() => db.$disconnect());
  const findMany = async ({ args, query }: Untyped) =>
    db.$transaction((tx: Untyped) => tx.orders.count()).then(() => query(args));
  const extended = db.$extends({ query: { orders: { findMany } } });
  return {
    "Prisma client": (show) => attach(replaced(db, "$extends", (extension: object) => show(db.$extends(extension)))),
    "Prisma adapter": (show) => show(db._engineConfig.adapter),
    "Prisma connection": async (show) => show(await adapter.connect?.()),
    "Prisma transaction": (show) =>
      attach(db, (app) => db.$transaction((tx: object) => app.send("mails", 0, { transaction: show(tx) }))),
    "Prisma operation": (show) =>
      inFunction(extended, (tx) => {
        const [first, ...rest] = tx._extensions.getAllQueryCallbacks("orders", "findMany");
        tx._extensions.getAllQueryCallbacks = () => [(operation: object) => first(show(operation)), ...rest];
        return tx.orders.findMany();
      }),
    "Prisma request": (show) =>
      inFunction(extended, (tx) => {
        const { request } = db._requestHandler;
        db._requestHandler.request = (given: object) => request(show(given));
        return tx.orders.findMany({}).finally(() => Object.assign(db._requestHandler, { request }));
      }),
  };
}

async function ofOrms(
  t: Test,
  load: NodeJS.Require,
  pool: Untyped,
  address: Untyped,
  isOldest: boolean,
): Promise<Uses> {
  const drizzles = [load("drizzle-orm/node-postgres").drizzle(pool, { schema: {} })];
  if (!isOldest) drizzles.push(load("drizzle-orm-1/node-postgres").drizzle({ client: pool }));
  const kysely = new (load("kysely").Kysely)({ dialect: new (load("kysely").PostgresDialect)({ pool }) });
  const knex = load("knex")({ client: "pg", connection: address });
  const options = { ...address, type: "postgres", username: address.user, driver: { Pool: (await import("pg")).Pool } };
  const typeorm = await new (load("typeorm").DataSource)(options).initialize();
  t.teardown(() => Promise.all([knex.destroy(), typeorm.destroy()]));
  const ofKysely = (show: Show) =>
    attach(replaced(kysely, "transaction", () => showing(kysely.transaction(), "execute", show)));
  const nesting =
    (show: Show): Show =>
    (tx) => {
      const { transaction } = tx.client;
      tx.client.transaction = (...given: unknown[]) => show(transaction.apply(tx.client, given));
      return tx;
    };
  return {
    "Drizzle transaction": async (show) => {
      for (const db of drizzles) await attach(showing(db, "transaction", show));
    },
    "Kysely transaction": ofKysely,
    "Kysely executor": (show) => ofKysely((tx) => replaced(tx, "getExecutor", () => show(tx.getExecutor()))),
    "Knex instance": (show) => show(knex),
    "Knex pool": (show) => knex.transaction(async () => void show(knex.client.pool)),
    async "Knex connection"(show) {
      const client = await knex.client.acquireConnection();
      await knex.transaction(async () => void show(client), { connection: client });
      await Promise.all([once(client, "end"), client.end()]);
      knex.client.releaseConnection(show(client));
    },
    "Knex transaction": (show) => attach(showing(knex, "transaction", show)),
    "Knex savepoint": (show) =>
      inFunction(showing(knex, "transaction", nesting(show)), (tx) => tx.transaction(async () => undefined)),
    "TypeORM broadcaster": (show) => show(typeorm.createQueryRunner().broadcaster),
    "TypeORM data source": (show) => show(typeorm),
    "TypeORM query runner": (show) =>
      attach(showing(typeorm, "transaction", (tx) => replaced(tx, "queryRunner", show(tx.queryRunner)))),
  };
}

/** Only the latest version of Sequelize is installed. */
function ofSequelize(t: Test, pool: Untyped, address: Untyped): Uses {
  const { db } = sequelize("postgres", { address, connections: 1, decides: true });
  t.teardown(() => db.close());
  return {
    "Sequelize transaction": (show) =>
      attach(pool, (app) =>
        db.transaction(async (transaction: object) => {
          const nested = await db.transaction({ transaction });
          await app.send("mails", 0, { transaction: show(nested) });
          await nested.commit();
          show(nested);
        }),
      ),
  };
}

async function ofDrivers(
  t: Test,
  load: NodeJS.Require,
  pool: Untyped,
  address: object,
  ofMysql: object,
  isOldest: boolean,
): Promise<Uses> {
  const sql = (load("postgres").default ?? load("postgres"))({ ...address, onnotice: () => undefined });
  const client = await pool.connect();
  client.release();
  const mysql2 = load("mysql2/promise").createPool(ofMysql);
  const mariadb = await load("mariadb").createConnection(ofMysql);
  t.teardown(() => Promise.all([sql.end(), mysql2.end(), mariadb.end()]));
  return {
    async "postgres.js query"(show) {
      const query = sql`select 1`.cursor(() => undefined);
      await query;
      // `pinPostgresJs` tells version 3 from version 4 by these options.
      t.same(["max_pipeline" in sql.options, "query_timeout" in sql.options], [true, !isOldest]);
      await inFunction(
        showing(sql, "begin", (tx) => Object.assign(tx, { shown: () => show(query) })),
        (tx) => void tx.shown(),
      );
    },
    "pg pool": (show) => attach(show(pool)),
    "pg client": (show) => show(client),
    "pg protocol": (show) => show(client),
    "mysql2 pool": (show) => mysql(replaced(mysql2, "pool", show(mysql2.pool))),
    async "mysql2 connection"(show) {
      const connection = await mysql2.getConnection();
      const running = connection.query("select 1");
      show(connection);
      await running.finally(() => connection.release());
    },
    "mariadb connection": (show) => show(mariadb),
    "mariadb inner connection"(show) {
      mariadb.on("newListener", function (this: Untyped) {
        show(this);
        // The watchdog tells the two forms of the arguments apart by their number.
        t.equal(this.query.length, isOldest ? 5 : 3);
      });
      mariadb.on("error", () => undefined);
    },
  };
}

/** `confirmRollback` recognizes the timeout of `pg` by its text. */
async function checkTimeoutText(t: Test, load: NodeJS.Require, address: object): Promise<void> {
  const client = new (load("pg").Client)({ ...address, query_timeout: 1 });
  await client.connect();
  await t.rejects(client.query("select pg_sleep(60)"), { message: READ_TIMEOUT });
  await client.end();
}

/** Returns the members that the real object lacks. */
async function check(t: Test, owner: string, use: Uses[Owner]): Promise<string[]> {
  const { required = [], optional = [] } = TABLE[owner] ?? {};
  let absent = [...required, ...optional];
  await use?.((object) => {
    absent = absent.filter((member) => !hasMember(object, member));
    return object;
  });
  for (const member of required) {
    const hiding = async () => use?.((object) => pathsOf(member).reduce(without, object));
    const { code, message = "" } = Object(await hiding().catch((error: unknown) => error));
    t.ok(code === "invalid" && message.includes(owner) && message.includes(member), `without ${member}: ${message}`);
  }
  return absent;
}

t.test("the libraries", { skip: NO_LIBRARIES || SKIP.PostgreSQL || SKIP.MariaDB }, async (t) => {
  const [server, mariadb] = [await startSqlServer(t, "PostgreSQL"), await startSqlServer(t, "MariaDB")];
  const { url, query } = await server.database();
  await query("create table orders (id text, item text)");
  const address = {
    host: server.process.folder,
    user: new URL(url).username,
    database: new URL(url).pathname.slice(1),
  };
  const user = new URL((await mariadb.database()).url).username;
  const ofMysql = { socketPath: `${mariadb.process.folder}/socket`, user, database: "test", connectTimeout: 60_000 };
  for (const [version, folder] of Object.entries(VERSIONS)) {
    await t.test(version, async (t) => {
      const load = createRequire(`${ROOT}/${folder}/package.json`);
      const pool = new (load("pg").Pool)(address);
      t.teardown(() => pool.end());
      const uses: Uses = {
        ...ofPrisma(t, load, pool, version === "oldest"),
        ...(await ofOrms(t, load, pool, address, version === "oldest")),
        ...ofSequelize(t, pool, address),
        ...(await ofDrivers(t, load, pool, address, ofMysql, version === "oldest")),
      };
      const absent: string[] = [];
      for (const owner of Object.keys(TABLE)) absent.push(...(await check(t, owner, uses[owner as Owner])));
      t.same(absent, ABSENT[version]);
      await checkTimeoutText(t, load, address);
    });
  }
});

t.test("each name that the source looks up in a library is listed or public", async (t) => {
  const members = Object.values(TABLE).flatMap(({ required = [], optional = [] }) => [...required, ...optional]);
  const known = [...PUBLIC, ...members.flatMap(pathsOf).flat()];
  const files = globSync("runtime/{participants,addons/{databases,folders}}/**/*.ts", { cwd: ROOT });
  const source = files.map((name) => readFileSync(`${ROOT}/${name}`, "utf8")).join("");
  const lookups = source.match(
    /(?<=\b(?:propertyAt|objectAt|hasAll|Reflect\.[gs]et)\([\w.()]+, \[?)(?:"[\w$]+"(?:, )?)+|(?<=\bcall\(\w+, )"[\w$]+"|\._\w+/g,
  );
  const names = new Set(lookups?.join().match(/[\w$]+/g));
  t.ok(names.has("_engineConfig"));
  t.equal(
    [...names]
      .filter((name) => !known.includes(name))
      .sort()
      .join(" "),
    "",
  );
});

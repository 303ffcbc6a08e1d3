/** A refusal names the client and the true cause, or says that Ayes does not know the client. No client here opens a connection. */

import { copyFileSync, readdirSync } from "node:fs";
import { createRequire } from "node:module";
import { mysql, postgres, sqlite } from "ayes";
import Sqlite from "better-sqlite3";
import { drizzle as drizzleOverMysqlProxy } from "drizzle-orm/mysql-proxy";
import { drizzle as drizzleOverSqliteProxy } from "drizzle-orm/sqlite-proxy";
import knex from "knex";
import { createPool } from "mysql2/promise";
import { Client } from "pg";
import { Sequelize, Transaction } from "sequelize";
import { describe, expect, test } from "vitest";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { run, temporaryFolder } from "../harness.js";
import { closing, EMBEDDED } from "../libraries.js";
import { appOn, invalid } from "../mails.js";

const oldMysql = createRequire(import.meta.url)("mysql");
const nothing = async () => ({ rows: [] });
const sequelize = new Sequelize({ dialect: "postgres" });
const UNKNOWN = /not an object of a library that Ayes does not know/;

/** Every adapter gives the same answer for these. */
const ANYWHERE: [object, RegExp][] = [
  [oldMysql.createConnection({}), /an object of the package mysql, which Ayes does not support/],
  [knex({ client: "mssql" }), /an object of Knex with this driver, which Ayes does not support/],
  [{ execute: nothing }, UNKNOWN],
  // These are the members of a transaction of @prisma/orm-sqlite, which has no stable release.
  [
    { orm: {}, sql: {}, query: nothing, execute: nothing },
    /an object of Prisma 8 with this.*driver's own SQL.*Do not run Prisma 8/,
  ],
];
const NOT_ON_POSTGRES: [object, RegExp][] = [
  [new Client(), /an object of pg that belongs to PostgreSQL/],
  [new Transaction(sequelize, {}), /an object of Sequelize that belongs to PostgreSQL/],
  [{ query: nothing, connect: nothing }, UNKNOWN],
  [{ query: nothing, exec: nothing }, UNKNOWN],
  [{ unsafe: nothing }, UNKNOWN],
];

async function expectRefusals(adapter: Parameters<typeof appOn>[0]["adapter"], cases: [object, RegExp][]) {
  const { send } = await appOn({ adapter });
  for (const [given, message] of [...ANYWHERE, ...NOT_ON_POSTGRES, ...cases])
    await expect(async () => send("refused", given), String(message)).rejects.toMatchObject(invalid(message));
}

describe("the option transaction", () => {
  test("with jobs in SQLite", () =>
    expectRefusals(sqlite(`${temporaryFolder()}/shop.db`), [
      [drizzleOverSqliteProxy(nothing), /Drizzle over an asynchronous driver, which Ayes does not support on SQLite/],
      [knex({ client: "better-sqlite3", useNullAsDefault: true }), /Knex, which Ayes does not support on SQLite/],
    ]));

  test.skipIf(NO_MARIADB)("with jobs in MariaDB", async () => {
    const server = closing(await MariadbServer.start(), (server) => server.stop());
    await expectRefusals(mysql(closing(createPool(server.options), (pool) => pool.end())), [
      [drizzleOverMysqlProxy(nothing), /Drizzle over another driver than mysql2, which Ayes does not support/],
    ]);
  });

  test("the clients of Bun", async () => {
    const program = `import { SQL } from "bun"; import { Database } from "bun:sqlite"; import { join, sqlite } from "ayes";
      const app = await join({ db: sqlite(() => new Database("${temporaryFolder()}/shop.db")) });
      const send = async (transaction) => app.send("mails", 0, { transaction });
      const refuse = (transaction) => send(transaction).catch(({ message }) => console.log(message));
      await refuse(new Database(":memory:"));
      await new SQL("sqlite://:memory:").begin(refuse);
      process.exit();`;
    const bun = `node_modules/@oven/${readdirSync("node_modules/@oven")[0]}/bin/bun`;
    const { output } = await run([bun, "--no-install", "-e", program], { BUN_RUNTIME_TRANSPILER_CACHE_PATH: "0" });
    expect(output).toMatch(/an object of bun:sqlite, which.*\n.*an object of Bun's SQL, which/);
  });

  test("a transaction of a second copy of SQLite is refused, even in the same version", async () => {
    const folder = temporaryFolder();
    const [file, nativeBinding] = [`${folder}/shop.db`, `${folder}/copy.node`];
    const binding = `node_modules/better-sqlite3/prebuilds/${process.platform}-${process.arch}.node`;
    copyFileSync(binding, nativeBinding);
    const { drained, send } = await appOn({ adapter: sqlite(() => new Sqlite(file, { nativeBinding })) });
    const same = closing(new Sqlite(file, { nativeBinding }), (db) => db.close());
    same.pragma("soft_heap_limit = 100000000");
    same.transaction(() => void send("same", same))();
    expect(await drained()).toEqual({ same: 0 });

    // The refusal does not depend on the file, and sharing the file could corrupt it.
    const refusal = invalid(/another SQLite library/);
    const kysely = await EMBEDDED["Kysely over better-sqlite3"](`${folder}/other.db`, 1);
    await expect(kysely.transaction(({ handle }) => send("Kysely", handle))).rejects.toMatchObject(refusal);
    const other = closing(new Sqlite(`${folder}/other.db`), (db) => db.close());
    same.pragma("soft_heap_limit = 0");
    other.pragma("soft_heap_limit = 0");
    const later = await appOn({ adapter: sqlite(() => new Sqlite(file, { nativeBinding })) });
    await expect(async () => other.transaction(() => void later.send("other", other))()).rejects.toMatchObject(refusal);
  });
});

test("an adapter names the client that it cannot use", () => {
  const cases: [(given: never) => unknown, object, RegExp][] = [
    [sqlite, knex({ client: "better-sqlite3", useNullAsDefault: true }), /takes a file path.*not an object of Knex/],
    [postgres, sequelize, /not an object of Sequelize.*pg Pool for the same database/s],
    [mysql, knex({ client: "mysql2" }), /not an object of Knex.*such a pool for the same database/s],
    [mysql, oldMysql.createPool({}), /not an object of the package mysql/],
  ];
  for (const [adapter, given, message] of cases) expect(() => adapter(given as never)).toThrow(message);
});

/** Every library for PostgreSQL can create the schema of Ayes, and Drizzle runs the scripts for the other databases. */

import { mkdirSync, writeFileSync } from "node:fs";
import { join as pathOf } from "node:path";
import { join, postgres } from "ayes";
import { drizzle as drizzleOverSqlite } from "drizzle-orm/better-sqlite3";
import { migrate as migrateSqlite } from "drizzle-orm/better-sqlite3/migrator";
import { drizzle as drizzleOverMysql } from "drizzle-orm/mysql2";
import { migrate as migrateMysql } from "drizzle-orm/mysql2/migrator";
import { createPool } from "mysql2/promise";
import type { Pool } from "pg";
import { describe, expect, test } from "vitest";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";
import { AYES, type Database, run, TIMEOUT_MS, temporaryFolder, usePostgres } from "../harness.js";
import { closing, ON_POSTGRES } from "../libraries.js";

describe.skipIf(NO_POSTGRES)("the option schema", { timeout: TIMEOUT_MS }, () => {
  const createDatabase = usePostgres();

  // The root of this entry is an EntityManager. The entry for a QueryRunner has the DataSource.
  test.for(Object.entries(ON_POSTGRES).filter(([name]) => name !== "TypeORM"))("%s", async ([, open]) => {
    const joinAt = async ({ url }: Database, schema: string) => {
      const { username: user, pathname, searchParams } = new URL(url);
      const { root } = await open({ user, database: pathname.slice(1), host: String(searchParams.get("host")) }, 10);
      return closing(await join({ db: postgres(root as Pool, { schema }) }), (app) => app.close());
    };
    const empty = await createDatabase();
    const app = await joinAt(empty, "My-Jobs");
    await empty.query(`select "My-Jobs".send('mails', '7')`);
    expect(await app.queue("mails").drain((job) => expect(job.data).toBe(7))).toEqual({ done: 1, failed: 0 });

    const old = await createDatabase("create table ayes_decisions (txn text primary key, said text not null)");
    await expect(joinAt(old, "jobs")).rejects.toThrow(/ayes migrate .* --schema jobs/);
  });
});

describe("the printed script as a Drizzle migration", { timeout: TIMEOUT_MS }, () => {
  async function migrationsFor(url: string): Promise<{ migrationsFolder: string }> {
    const migrationsFolder = temporaryFolder();
    const { output } = await run([process.execPath, AYES, "migrate", "--print", "--url", url]);
    writeFileSync(pathOf(migrationsFolder, "0000_ayes.sql"), output);
    mkdirSync(pathOf(migrationsFolder, "meta"));
    const entries = [{ idx: 0, when: 1, tag: "0000_ayes", breakpoints: true }];
    writeFileSync(pathOf(migrationsFolder, "meta", "_journal.json"), JSON.stringify({ entries }));
    return { migrationsFolder };
  }

  async function expectUpToDate(url: string): Promise<void> {
    expect((await run([process.execPath, AYES, "migrate", "--url", url])).output).toMatch(/already up to date/);
  }

  test("SQLite", async () => {
    const file = pathOf(temporaryFolder(), "shop.db");
    const db = drizzleOverSqlite(file);
    migrateSqlite(db, await migrationsFor(`sqlite://${file}`));
    db.$client.close();
    await expectUpToDate(`sqlite://${file}`);
  });

  test.skipIf(NO_MARIADB)("MariaDB", async () => {
    const server = closing(await MariadbServer.start(), (server) => server.stop());
    const url = `mysql://root@localhost/test?socketPath=${server.options.socketPath}`;
    const pool = closing(createPool(url), (pool) => pool.end());
    await migrateMysql(drizzleOverMysql(pool), await migrationsFor(url));
    await expectUpToDate(url);
  });
});

/** On the databases without the option `schema`, the recipes of the manual keep the migration tools away from the tables of Ayes. */

import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { mysql, sqlite } from "ayes";
import Sqlite from "better-sqlite3";
import { createPool } from "mysql2/promise";
import { describe, expect, test } from "vitest";
import { gateSample } from "../../../sample.js";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { MysqlServer, NO_MYSQL } from "../../../servers/mysql-server.js";
import { run, TIMEOUT_MS, temporaryFolder } from "../harness.js";
import { closing } from "../libraries.js";
import { appOn } from "../mails.js";

type Shop = Parameters<typeof appOn>[0] & { query(text: string): Promise<unknown>; listing: string };

function recipeFor(heading: string): string {
  const manual = readFileSync("../../../docs/integrations/orms.md", "utf8");
  return new RegExp(`### ${heading}.*?\`\`\`js\n(.*?)\`\`\``, "s").exec(manual)?.[1] ?? "";
}

async function startShop(Server: typeof MariadbServer | typeof MysqlServer) {
  const { options } = closing(await Server.start(), (server) => server.stop());
  const pool = closing(createPool(options), (pool) => pool.end());
  const query = async (text: string) => (await pool.query(text))[0];
  const url = (parameter: string) => `mysql://root@localhost/test?${parameter}=${options.socketPath}`;
  return { adapter: mysql(pool), query, url, listing: "show tables like 'ayes%'" };
}

function tool(name: string) {
  const folder = temporaryFolder();
  symlinkSync(resolve("node_modules"), `${folder}/node_modules`);
  return async (command: string, files: Record<string, string>) => {
    for (const [file, text] of Object.entries(files)) writeFileSync(`${folder}/${file}`, text);
    const { status, output } = await run([resolve("node_modules/.bin", name), ...command.split(" ")], {}, folder);
    expect(status, output).toBe(0);
  };
}

/** The first command creates the table `orders` before Ayes has started. Each later command adds a column. */
async function expectUntouched(
  shop: Shop,
  commands: string[],
  migrate: (command: string, columns: string[]) => Promise<void>,
) {
  const [first = "", ...later] = commands;
  const columns: string[] = [];
  await migrate(first, columns);
  const { app, mails, drained } = await appOn(shop);
  await app.put("stock", 1, { deadlineMs: 60_000 });
  await mails.send("tea", { id: "mail" });
  const before = await shop.query(shop.listing);
  for (const command of later) {
    columns.push(`added${columns.length}`);
    await migrate(command, columns);
    expect(await shop.query(`select ${columns} from orders`)).toEqual([]);
  }
  expect(await shop.query(shop.listing)).toEqual(before);
  expect(await drained()).toEqual({ mail: "tea" });
}

function pushWithDrizzle(shop: Shop, dialect: string, url: string) {
  const drizzle = tool("drizzle-kit");
  return expectUntouched(shop, ["push", "push"], (command, columns) =>
    drizzle(command, {
      "drizzle.config.ts": `export default { dialect: "${dialect}", schema: "schema.ts", dbCredentials: { url: "${url}" }, ${recipeFor("Drizzle on")} };`,
      "schema.ts": `import { ${dialect}Table as table, int } from "drizzle-orm/${dialect}-core";
        export const orders = table("orders", { id: int(), ${columns.map((name) => `${name}: int()`)} });`,
    }),
  );
}

describe("migrations", { timeout: 2 * TIMEOUT_MS }, () => {
  test.skipIf(NO_MARIADB)("Prisma on MariaDB", async () => {
    const [shop, prisma] = [await startShop(MariadbServer), tool("prisma")];
    await expectUntouched(
      shop,
      ["migrate dev --name first", "migrate dev --name second", "db push"],
      (command, columns) =>
        prisma(command, {
          "prisma.config.ts": `export default { schema: "schema.prisma", datasource: { url: "${shop.url("socket")}" }, ${recipeFor("Prisma on")} };`,
          "schema.prisma": `datasource db {\nprovider = "mysql"\n}\nmodel orders {\nid Int @id\n${columns.map((name) => `${name} Int?\n`).join("")}}`,
        }),
    );
  });

  for (const [name, Server, skip] of gateSample([
    ["MariaDB", MariadbServer, NO_MARIADB],
    ["MySQL", MysqlServer, NO_MYSQL],
  ] as const)) {
    test.skipIf(skip)(`Drizzle on ${name}`, async () => {
      const shop = await startShop(Server);
      await pushWithDrizzle(shop, "mysql", shop.url("socketPath"));
    });
  }

  test("Drizzle on SQLite", async () => {
    const file = `${temporaryFolder()}/shop.db`;
    const db = closing(new Sqlite(file), (db) => db.close());
    const listing = "select sql from sqlite_master where name like 'ayes%' order by name";
    const query = async (text: string) => db.prepare(text).all();
    await pushWithDrizzle({ adapter: sqlite(() => new Sqlite(file)), query, listing }, "sqlite", file);
  });
});

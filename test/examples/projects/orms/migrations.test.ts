/** What the migration tools of the ORMs do with the tables of Ayes, and that the commands in the manual keep them apart. */

import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { DataSource, EntitySchema } from "typeorm";
import { describe, expect, test } from "vitest";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";
import {
  AYES,
  compiled,
  type Database,
  ORDERS,
  POLLING,
  run,
  start,
  TIMEOUT_MS,
  temporaryFolder,
  usePostgres,
} from "../harness.js";

const TABLES = ["ayes_changes", "ayes_decisions", "ayes_keys"];
const PRISMA_SCHEMA = readFileSync("postgres/schema.prisma", "utf8");
const DRIZZLE_SCHEMA = `import { pgTable, text } from "drizzle-orm/pg-core";
export const orders = pgTable("orders", { id: text().primaryKey(), item: text().notNull() });`;

describe.skipIf(NO_POSTGRES)("migrations", { timeout: TIMEOUT_MS }, () => {
  const createDatabase = usePostgres();

  test("Prisma wants to drop the tables in its schema, until they are moved", async () => {
    const database = await createDatabase();
    const { prisma } = projectOn(database);
    expect(await prisma("migrate", "dev", "--name", "first")).toMatchObject({ status: 0 });
    await runRecipe("prisma", database);
    expect((await prisma("migrate", "dev", "--name", "second")).output).toMatch(/Drift detected.*ayes_keys.*reset/s);
    expect((await prisma("db", "push")).output).toMatch(/about to drop the `ayes_keys` table/);
    expect(await prisma("migrate", "deploy")).toMatchObject({ status: 0 });
    expect(await tablesIn("public", database)).toEqual(TABLES);

    await database.query("create schema ayes");
    for (const table of TABLES) await database.query(`alter table ${table} set schema ayes`);
    await createOwnSchema(database);
    await runRecipe("prisma", database);
    expect(await prisma("migrate", "dev", "--name", "second")).toMatchObject({ status: 0 });
    await expectOwnSchema(database);
  });

  test("Prisma ignores the tables in their own schema", async () => {
    const database = await createDatabase();
    const { prisma, write } = projectOn(database);
    await createOwnSchema(database);
    expect(await prisma("migrate", "dev", "--name", "first")).toMatchObject({ status: 0 });
    await runRecipe("prisma", database);
    write("schema.prisma", `${PRISMA_SCHEMA}\nmodel customers {\n  id String @id\n}\n`);
    expect(await prisma("migrate", "dev", "--name", "second")).toMatchObject({ status: 0 });
    expect(await prisma("db", "push")).toMatchObject({ status: 0 });
    expect(await database.query("select * from public.customers")).toEqual([]);
    await expectOwnSchema(database);
  });

  test("drizzle-kit push wants to drop the tables in its schema, and their sequence despite tablesFilter", async () => {
    const database = await createDatabase(ORDERS);
    const { push } = projectOn(database);
    await runRecipe("drizzle", database);
    expect((await push()).output).toMatch(/about to delete ayes_keys table/);
    expect((await push({ tablesFilter: ["!ayes_*"] })).output).toMatch(/cannot drop sequence ayes_changes_number_seq/);
  });

  test("drizzle-kit push ignores the tables in their own schema", async () => {
    const database = await createDatabase();
    const { push } = projectOn(database);
    await createOwnSchema(database);
    expect((await push()).output).toMatch(/Changes applied/);
    await runRecipe("drizzle", database);
    expect((await push()).output).toMatch(/No changes detected/);
    await expectOwnSchema(database);
  });

  test("TypeORM's synchronize ignores the tables", async () => {
    const database = await createDatabase(ORDERS);
    await runRecipe("typeorm", database);
    const entities = [new EntitySchema({ name: "customers", columns: { id: { type: "text", primary: true } } })];
    const source = new DataSource({ type: "postgres", url: database.url, entities, synchronize: true });
    await (await source.initialize()).destroy();
    expect(await database.query("select * from customers")).toEqual([]);
    expect(await tablesIn("public", database)).toEqual(TABLES);
  });
});

/** Creates a project folder with the table `orders` for Prisma and for Drizzle. */
function projectOn({ url, env }: Database) {
  const folder = temporaryFolder();
  const write = (name: string, text: string) => writeFileSync(join(folder, name), text);
  const tool = (name: string, args: string[]) => run([resolve("node_modules/.bin", name), ...args], env, folder);
  symlinkSync(resolve("node_modules"), join(folder, "node_modules"));
  write("schema.prisma", PRISMA_SCHEMA);
  write("prisma.config.mjs", `export default ${JSON.stringify({ schema: "schema.prisma", datasource: { url } })};`);
  write("schema.ts", DRIZZLE_SCHEMA);
  const push = (options = {}) => {
    const config = { dialect: "postgresql", schema: "schema.ts", dbCredentials: { url }, ...options };
    write("drizzle.config.json", JSON.stringify(config));
    return tool("drizzle-kit", ["push"]);
  };
  return { write, push, prisma: (...args: string[]) => tool("prisma", args) };
}

/** Runs the shell commands for a separate schema from the manual, with this build of Ayes for `npx ayes`. */
async function createOwnSchema(database: Database): Promise<void> {
  const text = readFileSync("../../../docs/operations/schema.md", "utf8");
  const [, commands] = /^## A separate schema$.*?^```sh\n(.*?)^```/ms.exec(text) ?? [];
  const script = `npx() { shift; "${process.execPath}" "${AYES}" "$@"; }\n${commands}`;
  expect(await run(["bash", "-ec", script], database.env)).toMatchObject({ status: 0 });
}

async function runRecipe(name: string, { env }: Database): Promise<void> {
  const { child, output, ended } = start([process.execPath, compiled(`orms/${name}`)], env);
  await expect.poll(output, POLLING).toContain("Confirming order");
  child.kill();
  await ended;
}

async function tablesIn(schema: string, { query }: Database): Promise<unknown[]> {
  const rows = await query(`select tablename from pg_tables where schemaname = '${schema}' and tablename ~ '^ayes_'`);
  return rows.map(({ tablename }) => tablename).sort();
}

async function expectOwnSchema(database: Database): Promise<void> {
  expect([await tablesIn("ayes", database), await tablesIn("public", database)]).toEqual([TABLES, []]);
  expect(await database.query("select from ayes.ayes_changes")).not.toEqual([]);
}

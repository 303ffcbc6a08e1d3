/** What the migration tools of the ORMs do with the tables of Ayes, and that the commands in the manual keep them apart. */

import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { join as joinDatabases, type LogEntry, postgres } from "ayes";
import { drizzle } from "drizzle-orm/node-postgres";
import { Pool } from "pg";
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

const IN_SYNC = { status: 0, output: expect.stringMatching(/Already in sync/) };
const PRISMA_SCHEMA = readFileSync("postgres/schema.prisma", "utf8");
const DRIZZLE_SCHEMA = `import { pgTable, text } from "drizzle-orm/pg-core";
export const orders = pgTable("orders", { id: text().primaryKey(), item: text().notNull() });`;

describe.skipIf(NO_POSTGRES)("migrations", { timeout: TIMEOUT_MS }, () => {
  const createDatabase = usePostgres();

  test("Prisma wants to drop the tables in its schema, until they are moved", async () => {
    const database = await createDatabase();
    const { prisma, ayes } = projectOn(database);
    expect(await prisma("migrate", "dev", "--name", "first")).toMatchObject({ status: 0 });
    expect(await useWithoutSchema(database)).toEqual([expect.stringMatching(/which Prisma manages/)]);
    expect((await prisma("migrate", "dev", "--name", "second")).output).toMatch(/Drift detected.*ayes_keys.*reset/s);
    expect((await prisma("db", "push")).output).toMatch(/about to drop the `ayes_keys` table/);

    expect(await ayes("migrate", "--schema", "ayes")).toMatchObject({ status: 0 });
    await runRecipe("prisma", database);
    expect(await prisma("migrate", "dev", "--name", "second")).toMatchObject(IN_SYNC);
    await expectOwnSchema(database);
  });

  test("the five lines of the tutorial give a Prisma application its first job, and no drift", async () => {
    const database = await createDatabase();
    const { prisma, write, folder } = projectOn(database);
    expect(await prisma("migrate", "dev", "--name", "first")).toMatchObject({ status: 0 });
    const [, diff = ""] =
      /^```diff\n( import \{ PrismaPg.*?)^```/ms.exec(readFileSync("../../../docs/start/tutorial.md", "utf8")) ?? [];
    expect(diff.match(/^[+-]/gm)?.join("")).toBe("+++++");
    write("shop.mjs", diff.replace(/^[+ ]/gm, ""));
    const { output } = start([process.execPath, join(folder, "shop.mjs")], database.env);
    await expect.poll(output, POLLING).toMatch(/^mailing \{ order: '[\w-]+', item: 'tea' \}\n$/);

    expect(await prisma("migrate", "dev", "--name", "second")).toMatchObject(IN_SYNC);
    write("schema.prisma", `${PRISMA_SCHEMA}\nmodel customers {\n  id String @id\n}\n`);
    expect(await prisma("migrate", "dev", "--name", "second")).toMatchObject({ status: 0 });
    expect(await prisma("db", "push")).toMatchObject({ status: 0 });
    expect(await database.query("select * from public.customers")).toEqual([]);
    await expectOwnSchema(database);
  });

  test("the printed script is a Prisma migration, also in the shadow database", async () => {
    const database = await createDatabase();
    const { prisma, followManual } = projectOn(database);
    expect(await prisma("migrate", "dev", "--name", "first")).toMatchObject({ status: 0 });
    expect(await followManual("Prisma 5 to 7")).toMatchObject({ status: 0 });
    await expectOwnSchema(database);
    await runRecipe("prisma", database);
    expect(await prisma("migrate", "dev", "--name", "second")).toMatchObject(IN_SYNC);
  });

  test("drizzle-kit push wants to drop the tables in its schema, until they are moved", async () => {
    const database = await createDatabase();
    const { push, ayes } = projectOn(database);
    await push();
    await useWithoutSchema(database);
    expect((await push()).output).toMatch(/about to delete ayes_keys table/);
    expect((await push({ tablesFilter: ["!ayes_*"] })).output).toMatch(/cannot drop sequence ayes_\w+_seq/);
    expect(await ayes("migrate", "--schema", "ayes")).toMatchObject({ status: 0 });
    expect((await push()).output).toMatch(/No changes detected/);
  });

  test("drizzle-kit push ignores the tables in their own schema", async () => {
    const database = await createDatabase();
    const { push } = projectOn(database);
    expect((await push()).output).toMatch(/Changes applied/);
    await runRecipe("drizzle", database);
    expect((await push()).output).toMatch(/No changes detected/);
    await expectOwnSchema(database);
  });

  test("the printed script is a Drizzle migration", async () => {
    const database = await createDatabase();
    const { push, followManual } = projectOn(database);
    await push();
    expect(await followManual("Drizzle")).toMatchObject({ status: 0 });
    await expectOwnSchema(database);
    expect((await push()).output).toMatch(/No changes detected/);
  });

  test("a Drizzle client causes the warning after a push, which leaves no table of migrations", async () => {
    const database = await createDatabase();
    await projectOn(database).push();
    expect(await useWithoutSchema(database)).toEqual([]);
    expect(await useWithoutSchema(database, drizzle)).toEqual([expect.stringMatching(/which Drizzle manages/)]);
  });

  test("TypeORM's synchronize ignores the tables", async () => {
    const database = await createDatabase(ORDERS);
    await useWithoutSchema(database);
    const tables = await tablesIn("public", database);
    const entities = [new EntitySchema({ name: "customers", columns: { id: { type: "text", primary: true } } })];
    const source = new DataSource({ type: "postgres", url: database.url, entities, synchronize: true });
    await (await source.initialize()).destroy();
    expect(await database.query("select * from customers")).toEqual([]);
    expect(tables).toContain("ayes_jobs");
    expect(await tablesIn("public", database)).toEqual(tables);
  });
});

/** Creates a project folder with the table `orders` for Prisma and for Drizzle. */
function projectOn({ url, env }: Database) {
  const folder = temporaryFolder();
  const write = (name: string, text: string) => writeFileSync(join(folder, name), text);
  const tool = (name: string, args: string[]) => run([resolve("node_modules/.bin", name), ...args], env, folder);
  symlinkSync(resolve("node_modules"), join(folder, "node_modules"));
  write("schema.prisma", PRISMA_SCHEMA);
  const config = { schema: "schema.prisma", migrations: { path: "prisma/migrations" }, datasource: { url } };
  write("prisma.config.mjs", `export default ${JSON.stringify(config)};`);
  write("schema.ts", DRIZZLE_SCHEMA);
  const push = (options = {}) => {
    const config = { dialect: "postgresql", schema: "schema.ts", dbCredentials: { url }, ...options };
    write("drizzle.config.json", JSON.stringify(config));
    return tool("drizzle-kit", ["push"]);
  };
  /** Runs the shell commands that schema.md has for a tool, with this build of Ayes for `npx ayes`. */
  const followManual = (name: string) => {
    const text = readFileSync("../../../docs/operations/schema.md", "utf8");
    const commands = text.split(`With ${name}:\n\n\`\`\`sh\n`)[1]?.split("```")[0];
    const npx = `npx() { if [ $1 = ayes ]; then shift; "${process.execPath}" "${AYES}" "$@"; else node_modules/.bin/"$@"; fi; }`;
    return run(["bash", "-ec", `${npx}\n${commands}`], env, folder);
  };
  const ayes = (...args: string[]) => run([process.execPath, AYES, ...args, "--url", url]);
  return { folder, write, push, followManual, ayes, prisma: (...args: string[]) => tool("prisma", args) };
}

/** Resolves with the warnings of an application that lacks the option `schema`. */
async function useWithoutSchema({ url }: Database, clientOf = (pool: Pool): object => pool): Promise<string[]> {
  const pool = new Pool({ connectionString: url });
  // The default of 0.11.0 began an installation in `public`.
  await pool.query("create table if not exists public.ayes_decisions (txn text primary key, said text not null)");
  const warnings: string[] = [];
  const log = ({ event, says }: LogEntry) => void (event === "store-schema" && warnings.push(says));
  const app = await joinDatabases({ db: postgres(clientOf(pool) as Pool) }, { log });
  await app.put("a", 1);
  await app.send("reports", 1);
  await app.close();
  await pool.end();
  return warnings;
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
  expect(await tablesIn("ayes", database)).toContain("ayes_jobs");
  expect(await tablesIn("public", database)).toEqual([]);
  expect(await database.query("select from ayes.ayes_migrations")).not.toEqual([]);
}

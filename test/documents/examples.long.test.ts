/** Compiles and runs the TypeScript examples of the README and the manual, and compares their output with what the page shows. */

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { createConnection } from "mysql2/promise";
import { Client } from "pg";
import { serve } from "../../cli/commands/serving.js";
import { open } from "../../cli/terminal/engine.js";
import { gateSample, sample } from "../sample.js";
import { MariadbServer, NO_MARIADB } from "../servers/mariadb-server.js";
import { PGLITE_FLAGS } from "../servers/pglite-flags.js";
import { NO_POSTGRES, PostgresServer } from "../servers/postgres-server.js";
import { t } from "../tap.js";
import { allPages, ROOT } from "./pages.js";
import { type Program, programsIn } from "./programs.js";

const SETTINGS = {
  compilerOptions: {
    target: "es2022",
    lib: ["es2023", "esnext.disposable"],
    module: "nodenext",
    strict: true,
    types: ["node"],
  },
};

const cluster = await open({ temporary: true, replicas: 1 });
const serving = await serve(cluster, { port: 0, chaos: false });
const postgres = NO_POSTGRES ? undefined : await PostgresServer.start({ max_prepared_transactions: 0 });
const mariadb = NO_MARIADB ? undefined : await MariadbServer.start();
t.teardown(async () => {
  await serving.close();
  await cluster.close();
  await Promise.all([postgres?.stop(), mariadb?.stop()]);
});

const folder = t.testdir({ "package.json": '{"type": "module"}', "tsconfig.json": JSON.stringify(SETTINGS) });
mkdirSync(join(folder, "node_modules"));
symlinkSync(ROOT, join(folder, "node_modules", "ayes"));
for (const name of ["@types", "@electric-sql", "pg", "mysql2", "zod"]) {
  symlinkSync(join(ROOT, "node_modules", name), join(folder, "node_modules", name));
}
const programs = allPages().flatMap(programsIn);
for (const { name, code } of programs) {
  writeFileSync(join(folder, `${name}.ts`), code.replaceAll("http://127.0.0.1:7411", serving.url));
}

/** Gives a program empty databases with the tables that the manual assumes, and returns their URLs. */
async function databasesFor({ name, code }: Program): Promise<NodeJS.ProcessEnv> {
  const env: NodeJS.ProcessEnv = {};
  if (postgres && code.includes("DATABASE_URL")) {
    const { host, user } = postgres.options;
    for (const [database, statement] of [
      [postgres.options.database, `create database "${name}"`],
      // A reader of the README has no tables yet.
      [name, /^readme/i.test(name) ? "select 1" : "create table orders (id serial primary key, item text)"],
    ] as const) {
      const client = new Client({ host, user, database });
      await client.connect();
      await client.query(statement);
      await client.end();
    }
    env.DATABASE_URL = `postgres://${user}@/${name}?host=${host}`;
  }
  if (mariadb && code.includes("MYSQL_URL")) {
    const { socketPath, user, database } = mariadb.options;
    const connection = await createConnection(mariadb.options);
    await connection.query("create or replace table stock (item varchar(40), quantity int)");
    await connection.end();
    env.MYSQL_URL = `mysql://${user}@localhost/${database}?socketPath=${socketPath}`;
  }
  return env;
}

/** Runs a program in an empty folder. A service is sent SIGTERM once it has printed what the page shows. */
async function run(program: Program) {
  const cwd = join(folder, program.name);
  mkdirSync(cwd);
  const env = { ...process.env, ...(await databasesFor(program)), PORT: "0" };
  const flags = program.code.includes("PGlite") ? PGLITE_FLAGS : [];
  const child = spawn(process.execPath, [...flags, `${cwd}.js`], { cwd, env, timeout: 120_000, killSignal: "SIGKILL" });
  const output = { stdout: "", stderr: "" };
  child.stdout.on("data", (chunk) => {
    output.stdout += chunk;
    if (program.isService && output.stdout === program.prints) child.kill("SIGTERM");
  });
  child.stderr.on("data", (chunk) => {
    output.stderr += chunk;
  });
  const [code, signal] = await once(child, "close");
  return { ...output, ended: code ?? signal };
}

t.test("every example compiles", async (t) => {
  t.ok(programs.length >= 20, `${programs.length} programs`);
  const tsc = promisify(execFile)(join(ROOT, "node_modules", ".bin", "tsc"), ["-p", "."], { cwd: folder });
  const { stdout } = await tsc.catch((error: { stdout: string }) => error);
  // PGlite's own types need those of browsers.
  t.same(
    stdout.split("\n").filter((line: string) => line && !line.includes("@electric-sql/")),
    [],
  );
});

for (const program of gateSample(sample(programs), { outerStride: 2 })) {
  const { name, code, prints, isService } = program;
  const skip = (code.includes("DATABASE_URL") && NO_POSTGRES) || (code.includes("MYSQL_URL") && NO_MARIADB);
  t.test(name, { skip }, async (t) => {
    const { stdout, stderr, ended } = await run(program);
    // The reference shows a job and a saga that fail, and each failure is a warning.
    if (name.startsWith("docs-reference-api-jobs")) t.match(stderr, /^\S+ \[AYES_JOB\] .*no such address\n.*\n$/);
    else if (name.startsWith("docs-reference-api-sagas")) t.match(stderr, /^\S+ \[AYES_JOB\] .*not approved\n.*\n$/);
    else t.equal(stderr, "");
    t.equal(ended, isService && !code.includes("SIGTERM") ? "SIGTERM" : 0);
    if (code.includes("node:test")) t.match(stdout, /pass 1$/m);
    else t.equal(stdout, prints);
  });
}

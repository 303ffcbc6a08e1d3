/** Ordinary programs observe the same with this tree as with the last release, except where that release is listed as wrong. */

import { execFile } from "node:child_process";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { createConnection } from "mysql2/promise";
import { Client, type ClientConfig } from "pg";
import { HAS_LIBRARIES } from "../combinations/client.js";
import { ROOT, textOf } from "../documents/pages.js";
import { skipWithout } from "../requirements.js";
import { NO_HISTORY, type Release, releasedPackage } from "../runtime/released.js";
import { sample, takesAll } from "../sample.js";
import { MariadbServer, NO_MARIADB } from "../servers/mariadb-server.js";
import { NO_PGBOUNCER, PgBouncerServer } from "../servers/pgbouncer-server.js";
import { NO_POSTGRES, PostgresServer } from "../servers/postgres-server.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import { CORRECTIONS, LAST_RELEASE } from "./corrections.js";
import type { Program, Setting } from "./program.js";
import { PROGRAMS, type ProgramName } from "./programs.js";

const ENTRY = fileURLToPath(new URL("./program-entry.js", import.meta.url));
const NO_LIBRARIES = skipWithout("A client library of npm run examples:install", HAS_LIBRARIES);
const skip = NO_HISTORY || NO_LIBRARIES || NO_POSTGRES || NO_PGBOUNCER || NO_MARIADB;
const PROGRAM_LIMIT_MS = takesAll ? 600_000 : 150_000;

type Servers = { postgres: PostgresServer; pooler: PgBouncerServer; mariadb: MariadbServer };
type Run = { observed: string[]; hasFinished: boolean; stderr: string };

async function ask(options: ClientConfig, text: string) {
  const client = new Client(options);
  await client.connect();
  return (await client.query(text).finally(() => client.end())).rows;
}

let runs = 0;

async function prepare(t: Test, servers: Servers, { needs = [] }: Program, installed: string): Promise<Setting> {
  const [folder, database] = [temporaryFolder(t), `shop${++runs}`];
  mkdirSync(`${folder}/node_modules`);
  symlinkSync(installed, `${folder}/node_modules/ayes`);
  writeFileSync(`${folder}/package.json`, "{}");
  writeFileSync(`${folder}/ayes.mjs`, 'export * from "ayes";');
  const { options } = servers.postgres;
  if (needs.includes("postgres")) await ask(options, `create database ${database}`);
  if (needs.includes("second")) await ask(options, `create database ${database}_stock`);
  if (needs.includes("mariadb")) {
    const connection = await createConnection(servers.mariadb.options);
    await connection.query(`create database ${database}`).finally(() => connection.end());
  }
  return {
    folder,
    postgres: { ...options, database },
    second: { ...options, database: `${database}_stock` },
    pooled: { ...servers.pooler.options, database },
    mariadb: { ...servers.mariadb.options, database },
  };
}

async function runWith(t: Test, servers: Servers, name: ProgramName, installed: string): Promise<Run> {
  const program: Program = PROGRAMS[name];
  const setting = await prepare(t, servers, program, installed);
  const [executable = process.execPath, ...words] = program.command ?? [];
  const quiet = { BUN_RUNTIME_TRANSPILER_CACHE_PATH: "0", DO_NOT_TRACK: "1", DENO_NO_UPDATE_CHECK: "1" };
  const env = { ...process.env, ...quiet, DENO_DIR: `${setting.folder}/deno` };
  const options = { cwd: setting.folder, env, timeout: PROGRAM_LIMIT_MS };
  const [exit, stdout, stderr] = await new Promise<[unknown, string, string]>((resolve) => {
    execFile(executable, [...words, ENTRY, name, JSON.stringify(setting)], options, (error, ...output) =>
      resolve([error ? (error.signal ?? error.code) : 0, ...output]),
    );
  });
  const lines = stdout.split("\n");
  const observed = [...lines.filter((line) => line.startsWith("saw ")), `exit code: ${exit}`];
  if (program.rows) observed.push(`rows: ${JSON.stringify(await ask(setting.postgres, program.rows))}`);
  return { observed, hasFinished: lines.includes("finished"), stderr };
}

t.test("each correction has its line in the changelog", async (t) => {
  const changes = textOf("CHANGELOG.md").split(`\n## ${LAST_RELEASE}\n`)[0]?.replaceAll(/\s+/g, " ");
  t.same(
    Object.values(CORRECTIONS).filter(({ changelog }) => !changes?.includes(changelog)),
    [],
  );
});

t.test("programs", { skip }, async (t) => {
  const [postgres, mariadb] = await Promise.all([PostgresServer.start(), MariadbServer.start()]);
  const servers = { postgres, mariadb, pooler: await PgBouncerServer.start(postgres, "transaction", 4) };
  t.teardown(() => Promise.all(Object.values(servers).map((server) => server.stop())));
  const names = Object.keys(PROGRAMS) as ProgramName[];
  const costly = names.filter((name) => "isCostly" in PROGRAMS[name]);
  for (const name of [...names.filter((one) => !costly.includes(one)), ...sample(costly, { stride: 4 })]) {
    await t.test(name, async (t) => {
      const observeWith = async (release: Release) =>
        (await runWith(t, servers, name, await releasedPackage(release))).observed;
      const right = CORRECTIONS[name]?.right ?? LAST_RELEASE;
      const [now, expected] = await Promise.all([
        runWith(t, servers, name, ROOT),
        typeof right === "string" ? observeWith(right) : right,
      ]);
      // Two runs that fail alike prove nothing.
      const isWhole = now.hasFinished || ("mayCrash" in PROGRAMS[name] && now.observed[0]?.startsWith("saw "));
      t.ok(isWhole, "the program has run", { stderr: now.stderr });
      t.strictSame(now.observed, expected, typeof right === "string" ? `as with ${right}` : "as listed");
      // A wrong release can hang until a deadline, so the usual run leaves this out.
      if (takesAll && name in CORRECTIONS)
        t.strictNotSame(await observeWith(LAST_RELEASE), expected, "the last release needs this correction");
    });
  }
});

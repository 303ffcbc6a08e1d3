/**
 * `npm run update:job-formats` writes the missing files of `FIXTURES` with their releases. It needs the history of git, PostgreSQL and
 * Debian's `faketime`. The clock is in the past, so that every delay, lease and retention has ended on any later day.
 */

import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { startSqlServer } from "../../servers/sql-servers.js";
import { openSqlite } from "../../servers/sqlite-file.js";
import { temporaryFolder } from "../../storage/folder.js";
import { type Test, t } from "../../tap.js";
import { pack } from "../golden.js";
import { FIXTURES, type Fixture } from "./fixtures.js";
import type { Order } from "./leave.js";

const ROOT = fileURLToPath(new URL("../../../../", import.meta.url));
const LEAVE = fileURLToPath(new URL("./leave.js", import.meta.url));

/** Compiles a commit within `dist`, where it finds the packages of this checkout. Resolves with the path of its library. */
async function compile(t: Test, commit: string): Promise<string> {
  const folder = mkdtempSync(`${ROOT}dist/.release-${commit}-`);
  t.teardown(() => rmSync(folder, { recursive: true }));
  const paths = ["actors", "storage", "runtime", "tsconfig.json", "package.json"];
  const input = execFileSync("git", ["archive", commit, ...paths], { cwd: ROOT, maxBuffer: 2 ** 28 });
  execFileSync("tar", ["-xm", "-C", folder], { input });
  const sources = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".ts"));
  await build({ absWorkingDir: folder, entryPoints: sources, outdir: "dist", target: "node20" });
  return join(folder, "dist/runtime/client.js");
}

async function make(t: Test, fixture: Fixture): Promise<void> {
  const { commit, medium, file } = fixture;
  const server = medium.startsWith("postgres") ? await startSqlServer(t, "PostgreSQL") : undefined;
  const [folder, url] = [temporaryFolder(t), (await server?.database())?.url];
  const order: Order = { ...fixture, folder, url, library: await compile(t, commit) };
  const { signal, stderr } = spawnSync(process.execPath, [LEAVE, JSON.stringify(order)], { encoding: "utf8" });
  if (signal !== "SIGKILL") throw new Error(stderr);
  if (medium === "sqlite") {
    const db = openSqlite(join(folder, "app.db"));
    db.exec("vacuum; pragma wal_checkpoint(truncate)");
    db.close();
    rmSync(join(folder, "app.db-shm"), { force: true });
  }
  if (url === undefined) return pack(folder, file);
  const dump = execFileSync("pg_dump", ["--inserts", "--no-owner", "--no-privileges", url], { encoding: "utf8" });
  // The lines with a backslash are commands of psql, and the empty search path would stay in the connection.
  writeFileSync(file, gzipSync(dump.replace(/^(\\|SELECT pg_catalog.set_config).*\n/gm, ""), { level: 9 }));
}

if (new Date().getUTCFullYear() !== 2020) throw new Error("the clock must be in 2020: use npm run update:job-formats");
t.setTimeout(0);
for (const fixture of FIXTURES) if (!existsSync(fixture.file)) t.test(fixture.file, (t) => make(t, fixture));

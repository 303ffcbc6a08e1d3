/** PGlite databases for tests. To make an empty database takes five seconds of processor time, so it is made once and copied. */

import { cpSync, existsSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { PGlite, type PGliteOptions } from "@electric-sql/pglite";
import { skipUnlessChosen } from "../requirements.js";
import { archiveOf } from "./archives.js";
import { compilePgliteCheaply } from "./pglite-flags.js";

/** PGlite is a development dependency, so it is always installed. */
export const NO_PGLITE = skipUnlessChosen("pglite");

const PACKAGE = join(createRequire(import.meta.url).resolve("@electric-sql/pglite"), "../../package.json");
const { version } = JSON.parse(readFileSync(PACKAGE, "utf8")) as { version: string };
const MADE = fileURLToPath(new URL(`../pglite-${version}`, import.meta.url));

let making: Promise<void> | undefined;

/** Resolves with an empty database in memory. The caller closes it. */
export async function newPglite(options: PGliteOptions = {}): Promise<PGlite> {
  compilePgliteCheaply();
  const archive = await archiveOf(["PGlite", version], async (path) => {
    const db = await PGlite.create();
    writeFileSync(path, Buffer.from(await (await db.dumpDataDir("none")).arrayBuffer()));
    await db.close();
  });
  return PGlite.create({ ...options, loadDataDir: new Blob([readFileSync(archive)]) });
}

/** Resolves with a temporary folder that holds an empty database. The caller removes it. */
export async function newPgliteFolder(): Promise<string> {
  compilePgliteCheaply();
  if (!existsSync(MADE)) {
    making ??= make();
    await making;
  }
  const folder = mkdtempSync(join(tmpdir(), "ayes-pglite-"));
  cpSync(MADE, folder, { recursive: true });
  return folder;
}

async function make(): Promise<void> {
  const own = `${MADE}-${process.pid}`;
  const db = new PGlite(own);
  await db.waitReady;
  await db.close();
  // Another file of the tests may have been faster.
  if (existsSync(MADE)) rmSync(own, { recursive: true });
  else renameSync(own, MADE);
}

/** The library of 0.1.0, build 3, which stores jobs as keys, for tests of upgrades. */

import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "esbuild";
import type * as current from "../../runtime/client.js";

const RELEASE = "e813e223";
const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

export const NO_HISTORY =
  spawnSync("git", ["cat-file", "-e", `${RELEASE}^{commit}`], { cwd: ROOT }).status !== 0 &&
  `this clone does not have the commit ${RELEASE}`;

/** Builds the released library within `dist`, where it finds the packages of this checkout. Test files run in parallel, so each has its own folder. */
export async function released(): Promise<typeof current> {
  const folder = mkdtempSync(`${ROOT}dist/.release-${RELEASE}-`);
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  const paths = ["actors", "storage", "runtime", "tsconfig.json"];
  const input = execFileSync("git", ["archive", RELEASE, ...paths], { cwd: ROOT, maxBuffer: 2 ** 28 });
  execFileSync("tar", ["-x", "-C", folder], { input });
  const [entryPoints, outdir] = [[`${folder}/runtime/client.ts`], `${folder}/built`];
  await build({
    entryPoints,
    outdir,
    bundle: true,
    splitting: true,
    format: "esm",
    platform: "node",
    packages: "external",
  });
  return import(pathToFileURL(`${outdir}/client.js`).href);
}

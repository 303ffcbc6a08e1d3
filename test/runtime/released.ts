/** The library of the last release, for tests of rolling deployments. */

import { execFile, execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { build, version } from "esbuild";
import type { Library } from "../fixture.js";
import { skipWithout } from "../requirements.js";

/** The commit of 0.11.0. */
const LAST_RELEASE = "c8c230e0";
/** The commit of 0.12.0, the oldest server to which a client connects. */
export const OLDEST_SERVER = "810f6ba2";
const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

export const NO_HISTORY = skipWithout(
  `The history of git back to the commit ${LAST_RELEASE}`,
  spawnSync("git", ["cat-file", "-e", `${LAST_RELEASE}^{commit}`], { cwd: ROOT }).status === 0,
);

/** Unpacks the release within `dist`, where it finds the packages of this checkout. Test files run in parallel, so each has its own folder. */
function unpack(more: readonly string[] = [], commit = LAST_RELEASE): string {
  const folder = mkdtempSync(`${ROOT}dist/.release-${commit}-`);
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  const paths = ["actors", "storage", "runtime", "tsconfig.json", ...more];
  const input = execFileSync("git", ["archive", commit, ...paths], { cwd: ROOT, maxBuffer: 2 ** 28 });
  execFileSync("tar", ["-x", "-C", folder], { input });
  return folder;
}

/** Runs the release's own build, without the dashboard, and resolves with the folder of the package. Only that build needs `@hono/zod-openapi`. */
export function releasedPackage(commit = LAST_RELEASE): Promise<string> {
  return builtOnce(`package-${commit}`, async () => {
    const cwd = unpack(["cli", "package.json", "package-lock.json"], commit);
    symlinkSync(`${ROOT}node_modules`, `${cwd}/node_modules`);
    await promisify(execFile)(`${ROOT}node_modules/.bin/tsc`, ["-b", "cli", "--noCheck"], { cwd });
    await promisify(execFile)(process.execPath, ["dist/cli/build/bundle.js"], { cwd });
    return cwd;
  });
}

/** Resolves with only the library of the release. It can join a database or connect to a server, but not open a cluster. */
export async function released(commit = LAST_RELEASE): Promise<Library> {
  const kept = await builtOnce(`library-${commit}-${version}`, async () => {
    const folder = unpack([], commit);
    await build({
      entryPoints: [`${folder}/runtime/client.ts`],
      outdir: `${folder}/built`,
      bundle: true,
      splitting: true,
      format: "esm",
      platform: "node",
      packages: "external",
      // Only a server loads it.
      external: ["#openapi"],
    });
    return folder;
  });
  return import(pathToFileURL(`${kept}/built/client.js`).href);
}

/** A build takes seconds of processor time, so all test files share it. `make` resolves with a new folder. */
async function builtOnce(name: string, make: () => Promise<string>): Promise<string> {
  const target = `${ROOT}dist/.${name}`;
  if (existsSync(target)) return target;
  const folder = await make();
  try {
    renameSync(folder, target);
  } catch (error) {
    // Another test file may have been faster.
    if (!existsSync(target)) throw error;
  }
  return target;
}

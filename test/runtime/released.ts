/** The libraries of released commits, for tests of upgrades. */

import { execFile, execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { build, version } from "esbuild";
import type * as current from "../../runtime/client.js";
import { skipWithout } from "../requirements.js";
import { sample } from "../sample.js";

/** `keyJobs` is the last build of 0.1.0 that stores jobs as keys. */
const RELEASES = {
  keyJobs: "e813e223",
  "0.2.0": "6009fcd2",
  "0.3.0": "a497c103",
  "0.4.0": "47ff66fc",
  "0.5.0": "bf009ca4",
  "0.6.0": "22de41df",
  "0.7.0": "ef0491f2",
  "0.8.0": "86f87a80",
  "0.9.0": "94a7c20f",
  "0.10.0": "4dccf1d4",
  "0.11.0": "c8c230e0",
} as const;
export type Release = keyof typeof RELEASES;
/** The releases that run next to this checkout in the tests of rolling deployments. The older ones take turns. */
export const ROLLING: readonly Release[] = [
  ...sample<Release>(["0.4.0", "0.3.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0"], { stride: 7 }),
  "0.10.0",
];
const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

/** The other commits are descendants of this one. */
export const NO_HISTORY = skipWithout(
  `The history of git back to the commit ${RELEASES.keyJobs}`,
  spawnSync("git", ["cat-file", "-e", `${RELEASES.keyJobs}^{commit}`], { cwd: ROOT }).status === 0,
);

/** Unpacks a release within `dist`, where it finds the packages of this checkout. Test files run in parallel, so each has its own folder. */
function unpack(release: Release, more: readonly string[] = []): string {
  const commit = RELEASES[release];
  const folder = mkdtempSync(`${ROOT}dist/.release-${commit}-`);
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  const paths = ["actors", "storage", "runtime", "tsconfig.json", ...more];
  const input = execFileSync("git", ["archive", commit, ...paths], { cwd: ROOT, maxBuffer: 2 ** 28 });
  execFileSync("tar", ["-x", "-C", folder], { input });
  return folder;
}

/** Runs the release's own build, without the dashboard, and resolves with the folder of the package. */
export function releasedPackage(release: Release): Promise<string> {
  return builtOnce(`package-${RELEASES[release]}`, async () => {
    const cwd = unpack(release, ["cli", "package.json", "package-lock.json"]);
    symlinkSync(`${ROOT}node_modules`, `${cwd}/node_modules`);
    await promisify(execFile)(`${ROOT}node_modules/.bin/tsc`, ["-b", "cli", "--noCheck"], { cwd });
    await promisify(execFile)(process.execPath, ["dist/cli/build/bundle.js"], { cwd });
    return cwd;
  });
}

/** Resolves with only the library of a release. It can join a database or connect to a server, but not open a cluster. */
export async function released(release: Release = "0.11.0"): Promise<typeof current> {
  const kept = await builtOnce(`library-${RELEASES[release]}-${version}`, async () => {
    const folder = unpack(release);
    await build({
      entryPoints: [`${folder}/runtime/client.ts`],
      outdir: `${folder}/built`,
      bundle: true,
      splitting: true,
      format: "esm",
      platform: "node",
      packages: "external",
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

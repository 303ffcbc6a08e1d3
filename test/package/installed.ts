/** Installs the package that `npm pack` makes as `npm install --global` would, but without the network. */

import { execFileSync } from "node:child_process";
import { chmodSync, cpSync, existsSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../documents/pages.js";

type Packages = Record<string, { dev?: true; bin?: Record<string, string> }>;

/** Runs `npm pack` into `folder`. That takes up to 15 s of processor time, so `.ci/run` does it once and names the folder with its result. */
export function pack(folder: string): { tarball: string; paths: string[] } {
  const prepared = process.env.AYES_TEST_PACKAGE;
  const words = ["pack", "--json", "--ignore-scripts", "--pack-destination", folder];
  const report = prepared
    ? readFileSync(join(prepared, "report.json"), "utf8")
    : execFileSync("npm", words, { cwd: ROOT, encoding: "utf8", stdio: "pipe" });
  const [{ filename, files }] = JSON.parse(report) as [{ filename: string; files: { path: string }[] }];
  return { tarball: join(prepared || folder, filename), paths: files.map(({ path }) => path) };
}

/** Installs it below `prefix`: `ayes` is in `bin`, as is the Node that runs this. */
export function installAt(prefix: string): void {
  const home = join(prefix, "lib", "node_modules", "ayes");
  mkdirSync(home, { recursive: true });
  mkdirSync(join(prefix, "bin"));
  execFileSync("tar", ["-xzf", pack(prefix).tarball, "-C", home, "--strip-components", "1"]);
  const { packages } = JSON.parse(readFileSync(join(ROOT, "package-lock.json"), "utf8")) as { packages: Packages };
  for (const [path, { dev }] of Object.entries(packages)) {
    // Binaries for other machines are not there.
    if (path === "" || dev || !existsSync(join(ROOT, path))) continue;
    cpSync(join(ROOT, path), join(home, path), { recursive: true });
  }
  const { bin } = JSON.parse(readFileSync(join(home, "package.json"), "utf8")) as { bin: { ayes: string } };
  chmodSync(join(home, bin.ayes), 0o755);
  symlinkSync(join(home, bin.ayes), join(prefix, "bin", "ayes"));
  symlinkSync(process.execPath, join(prefix, "bin", "node"));
}

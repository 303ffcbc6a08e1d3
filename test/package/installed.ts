/** Installs the package that `npm pack` makes as `npm install --global` would, but without the network. */

import { execFileSync } from "node:child_process";
import { chmodSync, cpSync, existsSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join, posix } from "node:path";
import { ROOT } from "../documents/pages.js";

type Package = { dependencies?: object; optionalDependencies?: object; hasInstallScript?: true; license?: string };

/** The packages of the lock file that users get, by their paths. The lock file does not tell them from the tools of the build. */
export function installedPackages(): Map<string, Package> {
  const lock = JSON.parse(readFileSync(join(ROOT, "package-lock.json"), "utf8")) as {
    packages: Record<string, Package>;
  };
  const find = (from: string, name: string): string => {
    const path = posix.join(from, "node_modules", name);
    return path in lock.packages || from === "." ? path : find(posix.dirname(from), name);
  };
  const found = new Map([[".", lock.packages[""] as Package]]);
  for (const [from, { dependencies, optionalDependencies }] of found) {
    for (const path of Object.keys({ ...dependencies, ...optionalDependencies }).map((name) => find(from, name)))
      found.set(path, lock.packages[path] ?? {});
  }
  found.delete(".");
  return found;
}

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
  for (const path of installedPackages().keys()) {
    // Binaries for other machines are not there.
    if (!existsSync(join(ROOT, path))) continue;
    cpSync(join(ROOT, path), join(home, path), { recursive: true });
  }
  const { bin } = JSON.parse(readFileSync(join(home, "package.json"), "utf8")) as { bin: { ayes: string } };
  chmodSync(join(home, bin.ayes), 0o755);
  symlinkSync(join(home, bin.ayes), join(prefix, "bin", "ayes"));
  symlinkSync(process.execPath, join(prefix, "bin", "node"));
}

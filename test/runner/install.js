/** Installs the packages of the tests, which a plain `npm ci` leaves out. This is JavaScript, because it runs before the compiler. */

import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";

const { devDependencies } = JSON.parse(readFileSync("package.json", "utf8"));
if (Object.keys(devDependencies).some((name) => !existsSync(`node_modules/${name}/package.json`))) {
  console.error("Installing the packages of the tests. This happens once after `npm ci`.");
  // The standard output is for the results of the tests.
  const command = "npm install --include=dev --no-save --ignore-scripts --no-audit --no-fund";
  process.exitCode = spawnSync(command, { shell: true, stdio: ["ignore", 2, 2] }).status ?? 1;
}

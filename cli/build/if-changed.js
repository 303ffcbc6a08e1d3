/** Builds the checkout in the working directory if a file has changed. This is JavaScript, because it runs before the compiler. */

import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const SOURCES = ["actors", "storage", "runtime", "cli", "tsconfig.json", "package.json", "package-lock.json"];
const OUTPUTS = ["dist/bundled", "dist/cli/dashboard-page"];
const STAMP = "dist/.build/last-start";

function stateOf(path) {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats?.isDirectory()) return readdirSync(path).flatMap((name) => stateOf(join(path, name)));
  return `${path} ${stats?.size} ${stats?.ctimeMs}`;
}

function digestOf(paths) {
  return createHash("sha256").update(paths.flatMap(stateOf).join("\n")).digest("hex");
}

// This digest comes first, so that the next start notices an edit that was made during the build.
const sources = digestOf(SOURCES);
if (!existsSync(STAMP) || readFileSync(STAMP, "utf8") !== sources + digestOf(OUTPUTS)) {
  process.exitCode = spawnSync("npm run -s build:package", { shell: true, stdio: "inherit" }).status ?? 1;
  if (process.exitCode === 0) writeFileSync(STAMP, sources + digestOf(OUTPUTS));
}

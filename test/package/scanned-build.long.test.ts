/** Windows renames no folder while a virus scanner reads one of its new files. */

import { spawnSync } from "node:child_process";
import { cpSync, existsSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
/** The platform changes late, because the bundler chooses its binary by it. */
const SCANNER = `
  const fs = require("node:fs");
  const { renameSync } = fs;
  let refusals = 3;
  fs.renameSync = (source, target) => {
    if (refusals-- <= 0) return renameSync(source, target);
    Object.defineProperty(process, "platform", { value: "win32" });
    throw Object.assign(new Error("a virus scanner holds a file"), { code: "EPERM" });
  };
  require("node:module").syncBuiltinESMExports();`;

t.test("the build waits for a virus scanner", async (t) => {
  const cwd = temporaryFolder(t);
  const compiled = ["actors", "storage", "runtime", "cli", ".build"].map((name) => join("dist", name));
  for (const path of [...compiled, "package.json", "package-lock.json"])
    cpSync(join(ROOT, path), join(cwd, path), { recursive: true });
  symlinkSync(join(ROOT, "node_modules"), join(cwd, "node_modules"), "junction");
  writeFileSync(join(cwd, "scanner.cjs"), SCANNER);
  const words = ["--require", "./scanner.cjs", "dist/cli/build/bundle.js"];
  const { status, stderr } = spawnSync(process.execPath, words, { cwd, encoding: "utf8" });
  t.equal(status, 0, stderr);
  t.ok(existsSync(join(cwd, "dist/bundled/cli-main.cjs")));
});

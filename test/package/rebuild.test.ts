/** `npm start` builds only what has changed. */

import { execSync, spawnSync } from "node:child_process";
import { appendFileSync, cpSync, mkdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { pagesDigest } from "../../cli/build/page-sources.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const BUILD = `
  const { existsSync, mkdirSync } = require("node:fs");
  console.log("built");
  mkdirSync("dist/.build", { recursive: true });
  process.exitCode = Number(existsSync("cli/broken.ts"));`;

t.test("npm start leaves a current build alone", async (t) => {
  const built = ["dist/bundled/cli-main.cjs", "dist/cli/dashboard-page/index.html"];
  const writtenAt = () => built.map((path) => statSync(join(ROOT, path)).mtimeMs);
  const before = writtenAt();
  t.match(execSync("npm start --silent -- --version", { cwd: ROOT, encoding: "utf8" }), /\d+\.\d+\.\d+/);
  t.same(writtenAt(), before);
});

t.test("the pages are built again after a change to their sources, to a module or to a package", async (t) => {
  const copy = temporaryFolder(t);
  for (const path of ["cli/dashboard", "dist/.build", "package-lock.json"])
    cpSync(join(ROOT, path), join(copy, path), { recursive: true });
  const digests = [pagesDigest(pathToFileURL(`${copy}/`))];
  for (const path of ["cli/dashboard/style/page.css", "dist/.build/actors.tsbuildinfo", "package-lock.json"]) {
    appendFileSync(join(copy, path), " ");
    digests.push(pagesDigest(pathToFileURL(`${copy}/`)));
  }
  t.equal(new Set(digests).size, 4);
});

t.test("npm start runs the build after any change, and only then", async (t) => {
  const cwd = temporaryFolder(t);
  const write = (path: string, text = " "): void => {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    appendFileSync(join(cwd, path), text);
  };
  const { prestart } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")).scripts;
  const scripts = { "build:package": "node build.cjs" };
  write("build.cjs", BUILD);
  write("package.json", JSON.stringify({ type: "module", scripts }));
  cpSync(join(ROOT, "cli/build"), join(cwd, "cli/build"), { recursive: true });
  const start = (): string => {
    const { status, stdout } = spawnSync(prestart, { cwd, shell: true, encoding: "utf8" });
    return status === 0 ? stdout.trim() : "failed";
  };
  t.same([start(), start()], ["built", ""]);
  const sources = ["actors/a.ts", "storage/a.ts", "runtime/b/a.ts", "cli/dashboard/a.css", "tsconfig.json"];
  for (const path of [...sources, "package.json", "package-lock.json", "dist/bundled/a.js"]) {
    write(path);
    t.equal(start(), "built", path);
  }
  rmSync(join(cwd, "runtime/b/a.ts"));
  t.same([start(), start()], ["built", ""], "a deleted file");
  write("cli/broken.ts");
  t.same([start(), start()], ["failed", "failed"]);
});

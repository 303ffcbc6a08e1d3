/** `npm start` builds only what has changed. */

import { execSync } from "node:child_process";
import { appendFileSync, cpSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { pagesDigest } from "../../cli/build/page-sources.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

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

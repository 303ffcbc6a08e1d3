/** Our programs keep what Node has compiled beside their bundles, and run as well where nothing can be kept. */

import { execFileSync } from "node:child_process";
import { cpSync, existsSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { VERSION } from "../../runtime/support/version.js";
import { ROOT } from "../documents/pages.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";

t.test("it is kept in the package alone", async (t) => {
  const folder = temporaryFolder(t);
  const kept = join(folder, "dist", "compiled");
  cpSync(join(ROOT, "dist", "bundled"), join(folder, "dist", "bundled"), { recursive: true });
  cpSync(join(ROOT, "package.json"), join(folder, "package.json"));
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"), "junction");
  const run = () => execFileSync(process.execPath, [join(folder, "dist", "bundled", "cli-main.cjs"), "--version"]);
  t.equal(run().toString().trim(), VERSION);
  t.ok(existsSync(kept));
  t.equal(run().toString().trim(), VERSION, "with what was kept");
  rmSync(kept, { recursive: true, force: true });
  writeFileSync(kept, "no folder can be made here");
  t.equal(run().toString().trim(), VERSION);
});

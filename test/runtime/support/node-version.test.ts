/** A Node that cannot run this is told so at once, by the program and by the library, and `package.json` names the same ones. */

import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { programOf } from "../../../runtime/support/entry-files.js";
import { OLDEST_NODE } from "../../../runtime/support/node-version.js";
import { MAIN } from "../../cli/ayes.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

const LIBRARY = new URL("runtime-client.js", programOf(new URL("../../../runtime/client.js", import.meta.url))).href;
const SAYS = /ayes does not run on Node 25\.9\.0: install Node 26 or later/;

t.test("npm is told the same", async (t) => {
  const { engines } = JSON.parse(readFileSync(new URL("../../../../package.json", import.meta.url), "utf8"));
  t.same(engines, { node: `>=${OLDEST_NODE}` });
});

t.test("an older Node is refused at once, by the program before any package is loaded", async (t) => {
  const older = join(temporaryFolder(t), "older.cjs");
  const all = 'const { Module } = require("node:module"); const load = Module._load;';
  const tell =
    'Module._load = (name, ...rest) => { if (/^(?!node:)[@a-z]/.test(name)) console.log("loads", name); return load(name, ...rest); };';
  const forget = 'Object.defineProperty(process.versions, "node", { value: "25.9.0" });';
  writeFileSync(older, `${forget} ${all} ${tell}`);
  const run = (...words: string[]) =>
    spawnSync(process.execPath, ["--require", older, ...words], { encoding: "utf8", env: {} });
  const program = run(MAIN, "up");
  t.match(program, { status: 2, stdout: "", stderr: SAYS });
  t.notMatch(program.stderr, /at .*\.cjs/, "no stack");
  t.match(run("--input-type=module", "-e", `import ${JSON.stringify(LIBRARY)};`), { status: 1, stderr: SAYS });
});

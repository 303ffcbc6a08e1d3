/** A bundle runs only while it is made of what its modules are: after `tsc` alone the modules run. */

import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { bundlesOf, digestOf, isCurrent, MADE_OF, programOf } from "../../../runtime/support/entry-files.js";
import { t } from "../../tap.js";

const folder = mkdtempSync(join(tmpdir(), "ayes-programs-"));
t.teardown(() => rmSync(folder, { recursive: true, force: true }));

function compile(): URL {
  const compiled = pathToFileURL(`${join(folder, "compiled")}/`);
  mkdirSync(new URL(".build/", compiled), { recursive: true });
  for (const part of ["actors", "storage", "runtime", "cli"]) {
    writeFileSync(new URL(`.build/${part}.tsbuildinfo`, compiled), `all of ${part}`);
  }
  mkdirSync(bundlesOf(compiled));
  writeFileSync(new URL(MADE_OF, bundlesOf(compiled)), digestOf(compiled));
  return compiled;
}

t.test("they are current until something is compiled again", async (t) => {
  const compiled = compile();
  t.ok(isCurrent(compiled));
  const copy = pathToFileURL(`${join(folder, "copy")}/`);
  cpSync(compiled, copy, { recursive: true });
  t.ok(isCurrent(copy), "also where they are copied to, with other times");
  writeFileSync(new URL(".build/actors.tsbuildinfo", copy), "some of actors");
  t.notOk(isCurrent(copy), "not when a module differs");
  rmSync(new URL(".build", copy), { recursive: true });
  t.ok(isCurrent(copy), "a package holds nothing else");
  rmSync(bundlesOf(compiled), { recursive: true });
  t.notOk(isCurrent(compiled), "not when there are none");
});

t.test("every program has a file to begin with", async (t) => {
  const compiled = new URL("../../../", import.meta.url);
  for (const entry of [
    "runtime/nodes/hosts/thread-entry.js",
    "runtime/nodes/hosts/process-entry.js",
    "runtime/cluster/examiner/examiner-entry.js",
    "cli/main.js",
    "cli/prove/bench/worker.js",
    "cli/prove/simulation/many-worker.js",
  ]) {
    const program = programOf(new URL(entry, compiled));
    t.ok(existsSync(program), program.pathname);
    t.equal(program.pathname.includes("/bundled/"), isCurrent(compiled));
  }
});

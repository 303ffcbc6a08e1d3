/** The files that `.ci/run` selects, and the versions that run them. */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { OLDEST_NODE } from "../../runtime/support/node-version.js";
import { contains, t } from "../tap.js";
import { filesBelow } from "../tree.js";
import { SHORT_SUITE } from "./selection.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const PASSES = fileURLToPath(new URL("./passes.js", import.meta.url));
const FILES = filesBelow(join(ROOT, "test"))
  .filter((path) => path.endsWith(".test.ts"))
  .map((path) => `test/${path}`);

const read = (path: string) => readFileSync(join(ROOT, path), "utf8");

function filesOf(pass: string, flags: string[] = [], seed = ""): string[] {
  const env = { ...process.env, AYES_TEST_SEED: seed, AYES_TEST_ALL: undefined };
  const passes = execFileSync(process.execPath, [PASSES, ...flags], { cwd: ROOT, env, encoding: "utf8" });
  return new RegExp(`^${pass} (test/.*)`, "m").exec(passes)?.[1]?.split(" ") ?? [];
}

t.test("--all or three seeds run every file, and the short suite's clusters again with late commits", async (t) => {
  const gates = ["3", "4", "5"].map((seed) => filesOf("debian", [], seed));
  for (const files of [gates.flat(), filesOf("debian", ["--all"])])
    t.same([...new Set(files)].sort(), FILES.toSorted());
  const left = FILES.filter((file) => !gates[0]?.includes(file)).join("\n");
  t.notMatch(left, /(?<!\.long)\.test\.ts|^test\/(crash|formats|runtime\/cluster)\//m, "every gate has the core");
  t.not(
    filesOf("newest", [], "4").join(),
    filesOf("newest").join(),
    "another seed gives the newest PostgreSQL other files",
  );
  const late = filesOf("debian --late-commits");
  t.ok(late.includes("test/crash/kill.test.ts") && !late.includes("test/actors/file.test.ts"));
});

t.test("--all adds the newest PostgreSQL, and the model checker's larger bounds", async (t) => {
  const newest = new Set(filesOf("newest", ["--all"]));
  t.same([...new Set([...SHORT_SUITE, "test/contract/store.test.ts"]).difference(newest)], []);
  t.ok(filesOf("debian --every-case", ["--all"]).includes("test/cli/prove/exploration/requests.long.test.ts"));
});

t.test("the script, the images and the manual name the supported version of Node", async (t) => {
  t.match(read(".ci/run"), contains(`\nnode=${OLDEST_NODE}\n`));
  for (const path of [".docker/Dockerfile", ".github/workflows/shards.yml"])
    t.same([...new Set(read(path).match(/(?<=node:)\d+/g))], [String(OLDEST_NODE)], path);
  t.match(read("docs/integrations/tested.md"), contains(`Node ${OLDEST_NODE}`));
});

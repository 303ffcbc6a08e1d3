/** The files that `.ci/run` selects, and the versions that run them. */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { OLDEST_NODE } from "../../runtime/support/node-version.js";
import { temporaryFolder } from "../storage/folder.js";
import { contains, t } from "../tap.js";
import { filesBelow } from "../tree.js";
import { COSTS, SHORT_SUITE, SUBJECTS } from "./costs.js";
import { type Pass, passesOf, unaffectedFiles } from "./gate.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const FILES = filesBelow(join(ROOT, "test"))
  .filter((path) => path.endsWith(".test.ts"))
  .map((path) => `test/${path}`)
  .sort();
/** On two cores, this much processor time leaves some of the gate's 50 minutes for the build, and for files whose subjects have changed. */
const BUDGET_MINUTES = 84;

const [gate, all] = [passesOf(FILES, false), passesOf(FILES, true)];
const serversOf = (passes: Pass[], file: string) =>
  passes.filter(({ files, options }) => options.length === 0 && files.includes(file)).map(({ postgres }) => postgres);
const read = (path: string) => readFileSync(join(ROOT, path), "utf8");

t.test("the gate runs or counts every file, and its cases follow from the seed", async (t) => {
  const program = fileURLToPath(new URL("./passes.js", import.meta.url));
  const list = (seed: string, ...words: string[]) => {
    const env = { ...process.env, AYES_TEST_SEED: seed };
    return execFileSync(process.execPath, [program, ...words], { cwd: ROOT, env, encoding: "utf8" });
  };
  const filesIn = (passes: string) => [...new Set(passes.match(/test\/\S+/g))];
  const [plain, leftOut] = [list(""), unaffectedFiles(ROOT)];
  t.same([...filesIn(plain), ...leftOut].sort(), FILES);
  t.match(plain, contains(`\n# ${leftOut.length} expensive files wait`));
  t.not(list("4"), plain, "another seed gives the newest PostgreSQL other files");
  t.same(filesIn(list("", "--all")).sort(), FILES);
});

t.test("the files that always run stay within the gate's budget", async (t) => {
  const always = gate.flatMap(({ files }) => files).filter((file) => !SUBJECTS.has(file));
  const minutes = always.reduce((sum, file) => sum + (COSTS.get(file) ?? 0) / 60, 0);
  t.ok(minutes <= BUDGET_MINUTES, `${minutes.toFixed(1)} minutes`);
  const deleted = [...COSTS.keys()].filter((file) => !FILES.includes(file));
  t.same(deleted, [], "every file in test/runner/costs.txt exists");
});

t.test("only the 100 most expensive files may wait, and none that guards a promise to our users", async (t) => {
  const expensive = [...COSTS].sort(([, one], [, other]) => other - one).map(([file]) => file);
  const mayWait = expensive.slice(0, 100).filter((file) => !/^test\/(crash|contract|releases|formats)\//.test(file));
  const wrong = [...SUBJECTS.keys()].filter((file) => !mayWait.includes(file));
  t.same(wrong, []);
  const missing = [...SUBJECTS.values()].flat().filter((path) => !existsSync(join(ROOT, path)));
  t.same(missing, [], "every subject exists");
});

t.test("an expensive file runs when it or its subject has changed, whether or not that is committed", async (t) => {
  const root = temporaryFolder(t);
  const git = (...words: string[]) =>
    execFileSync("git", ["-c", "user.name=A", "-c", "user.email=a@example.com", ...words], {
      cwd: root,
      stdio: "pipe",
    });
  const commit = () => git("add", ".") && git("commit", "--no-gpg-sign", "--allow-empty", "-m", "a change");
  const write = (path: string) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), "");
  };
  git("init");
  commit();
  const verified = String(git("rev-parse", "HEAD")).trim();
  const [page, grader] = ["test/browser/dashboard.long.test.ts", "test/compat/solutions.long.test.ts"];
  const waiting = () => [page, grader].filter((file) => unaffectedFiles(root, verified).includes(file));
  write("runtime/client.ts");
  t.same(waiting(), [page, grader]);
  write("cli/dashboard/new.tsx");
  t.same(waiting(), [grader]);
  commit();
  commit();
  t.same(waiting(), [grader]);
  write(grader);
  t.same(waiting(), []);
  t.same(unaffectedFiles(root, "0123abcd"), [], "without the history, every file runs");
});

t.test("the gate runs the short suite's clusters with late commits", async (t) => {
  const late = gate.find(({ options }) => options.includes("--late-commits"));
  t.ok(late?.files.includes("test/crash/kill.test.ts") && !late.files.includes("test/actors/file.test.ts"));
});

t.test("the script, the images and the manual name the supported version of Node", async (t) => {
  t.match(read(".ci/run"), contains(`\nnode=${OLDEST_NODE}\n`));
  for (const path of [".docker/Dockerfile", ".github/workflows/shards.yml"])
    t.same([...new Set(read(path).match(/(?<=node:)\d+/g))], [String(OLDEST_NODE)], path);
  t.match(read("docs/integrations/tested.md"), contains(`Node ${OLDEST_NODE}`));
});

t.test("--all adds the newest PostgreSQL, and the model checker's larger bounds", async (t) => {
  t.same(
    all
      .filter(({ files }) => [...SHORT_SUITE.keys()].every((file) => files.includes(file)))
      .map(({ postgres }) => postgres),
    ["debian", "newest"],
  );
  t.same(serversOf(all, "test/contract/store.test.ts"), ["debian", "newest"]);
  const deep = all.find(({ options }) => options.includes("--every-case"));
  t.ok(deep?.files.includes("test/cli/prove/exploration/requests.long.test.ts"));
});

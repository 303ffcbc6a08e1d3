/** The files that `.ci/run` selects, and the versions that run them. */

import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { LIBRARIES_NODE } from "../requirements.js";
import { temporaryFolder } from "../storage/folder.js";
import { contains, t } from "../tap.js";
import { filesBelow } from "../tree.js";
import { seedOf } from "../turn.js";
import { SHORT_SUITE } from "./costs.js";
import { changedSinceRaise, NODES, ONLY_WITH_ALL, type Pass, passesOf } from "./gate.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const ALL_FILES = filesBelow(join(ROOT, "test"))
  .filter((path) => path.endsWith(".test.ts"))
  .map((path) => `test/${path}`)
  .sort();
const FILES = ALL_FILES.filter((file) => !ONLY_WITH_ALL.test(file));
/** Twelve numbers have every pair of a turn and a version of Node. */
const NUMBERS = Array.from({ length: 12 }, (_, turn) => turn);

const gate = (turn: number, changed: string[] = []) =>
  passesOf(ALL_FILES, { turn, changed: new Set(changed), runsAll: false });
const filesOf = (passes: Pass[]) => [...new Set(passes.flatMap(({ files }) => files))].sort();
const nodesOf = (passes: Pass[], file: string) =>
  passes.filter(({ files, options }) => options.length === 0 && files.includes(file)).map(({ node }) => node);
const read = (path: string) => readFileSync(join(ROOT, path), "utf8");

t.test("any three consecutive numbers reach every file, and no single number does", async (t) => {
  for (const turn of NUMBERS) {
    t.same(filesOf([...gate(turn), ...gate(turn + 1), ...gate(turn + 2)]), FILES, `from ${turn}`);
    t.ok(filesOf(gate(turn)).length < FILES.length - 100);
  }
});

t.test("a file runs in every gate or in one turn of three, whatever its name", async (t) => {
  const turns = [0, 1, 2].map((turn) => filesOf(gate(turn)));
  const countOf = (file: string) => turns.filter((files) => files.includes(file)).length;
  t.same([...new Set(FILES.map(countOf))].sort(), [1, 3]);
  t.same(["test/contract/store.test.ts", "test/failover/moving.long.test.ts"].map(countOf), [1, 1]);
});

t.test("a file that takes turns meets consecutive seeds, so its samples reach every case", async (t) => {
  const file = "test/failover/moving.long.test.ts";
  t.same(NUMBERS.filter((turn) => filesOf(gate(turn)).includes(file)).map(seedOf), [0, 1, 2, 3]);
});

t.test("every gate has the files that guard most, and runs the short suite's clusters with late commits", async (t) => {
  const places = [
    "cli/prove/simulation/",
    "cli/prove/exploration/",
    "golden/",
    "storage/",
    "differential/",
    "formats/",
  ];
  places.push("machines/advice/", "workload/cluster.", "workload/postgres.", "runtime/server/access/");
  places.push("compat/solutions.", "documents/reference.", "documents/security.");
  for (const place of places) {
    const wanted = FILES.filter((file) => file.startsWith(`test/${place}`));
    const missing = NUMBERS.flatMap((turn) => wanted.filter((file) => !nodesOf(gate(turn), file).length));
    t.same({ exists: wanted.length > 0, missing }, { exists: true, missing: [] }, place);
  }
  for (const turn of NUMBERS) {
    const late = gate(turn).find(({ options }) => options.includes("--late-commits"));
    t.ok(late?.files.includes("test/crash/kill.test.ts") && !late.files.includes("test/actors/file.test.ts"));
  }
});

t.test("the oldest and the newest Node run the short suite, and all take turns at contracts and package", async (t) => {
  for (const turn of NUMBERS) {
    const passes = gate(turn);
    const runsOnBoth = (file: string) => [20, 26].every((node) => nodesOf(passes, file).includes(node));
    t.ok([...SHORT_SUITE.keys(), "test/runtime/participants/database/lent-methods.test.ts"].every(runsOnBoth));
  }
  for (const file of FILES.filter((file) => /^test\/(contract|package)\//.test(file))) {
    const nodes = new Set(NUMBERS.flatMap((turn) => nodesOf(gate(turn), file)));
    t.same([...nodes].sort(), [20, 22, 24, 26], file);
  }
});

t.test("no file that needs the newest client libraries runs on a Node that is too old for them", async (t) => {
  const needsThem = (file: string) => file.includes("/examples/projects/") || /HAS_LIBRARIES\b/.test(read(file));
  const files = FILES.filter((file) => !file.startsWith("test/runner/") && needsThem(file));
  // The number 0 is the turn of Node 20.
  const passes = [...gate(0, FILES), ...passesOf(FILES, { turn: 0, changed: new Set(), runsAll: true })];
  const onOldNode = filesOf(passes.filter(({ node }) => node < LIBRARIES_NODE));
  t.ok(files.length > 30);
  t.same(
    files.filter((file) => onOldNode.includes(file)),
    [],
  );
});

t.test("the script and the manual name the versions of the passes", async (t) => {
  t.match(read(".ci/run"), contains(`\nnodes=(${NODES.join(" ")})\n`));
  t.match(read("docs/integrations/tested.md"), contains(`Node ${NODES.slice(0, -1).join(", ")} and ${NODES.at(-1)}`));
});

t.test("--all runs every file, and the short suite on every version", async (t) => {
  const program = fileURLToPath(new URL("./passes.js", import.meta.url));
  const lines = execFileSync(process.execPath, [program, "--all"], { cwd: ROOT, encoding: "utf8" }).trim().split("\n");
  const passes = lines.map((line) => line.split(" "));
  t.same([...new Set(passes.slice(0, 2).flatMap((words) => words.slice(2)))].sort(), ALL_FILES);
  const complete = passes.filter((words) => [...SHORT_SUITE.keys()].every((file) => words.includes(file)));
  t.same(
    complete.map((words) => words.slice(0, 2).join(" ")),
    ["20 debian", "22 debian", "24 newest", "26 newest"],
  );
});

t.test("a changed file runs outside of its turn", async (t) => {
  const [resting = ""] = FILES.filter((file) => !filesOf(gate(0)).includes(file));
  t.same(filesOf(gate(0, [resting, "runtime/client.ts"])), [...filesOf(gate(0)), resting].sort());
});

t.test("the changes count from the last raise of the number, whether or not they are committed", async (t) => {
  const root = temporaryFolder(t);
  const git = (...words: string[]) =>
    execFileSync("git", ["-c", "user.name=A", "-c", "user.email=a@example.com", ...words], {
      cwd: root,
      stdio: "pipe",
    });
  const write = (path: string, text = path) => writeFileSync(join(root, path), text);
  const commit = () => git("add", ".") && git("commit", "--no-gpg-sign", "-m", "a change");
  const changed = () => [...changedSinceRaise(root)].sort();
  git("init");
  mkdirSync(join(root, ".ci"));
  write(".ci/turn", "1");
  commit();
  write("earlier");
  commit();
  write(".ci/turn", "2");
  write("with-the-raise");
  t.same(changed(), [".ci/turn", "with-the-raise"]);
  commit();
  t.same(changed(), [".ci/turn", "with-the-raise"]);
  write("later");
  commit();
  write("untracked");
  t.same(changed(), [".ci/turn", "later", "untracked", "with-the-raise"]);

  const clone = join(temporaryFolder(t), "clone");
  git("clone", "--depth=1", pathToFileURL(root).href, clone);
  t.throws(() => changedSinceRaise(clone), /git fetch --unshallow/);
  git("-C", clone, "fetch", "--unshallow");
  t.same([...changedSinceRaise(clone)].sort(), [".ci/turn", "later", "with-the-raise"], "the advice works");
});

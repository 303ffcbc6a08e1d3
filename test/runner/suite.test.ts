/** The test runner: second runs, flaky files, skipped tests, missing servers, and files named by their source paths. */

import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { Parser } from "tap-parser";
import { until } from "../../cli/terminal/polling.js";
import { freePorts } from "../contract/ports.js";
import { temporaryFolder } from "../storage/folder.js";
import { contains, type Test, t } from "../tap.js";
import { RETRIED } from "./retries.js";
import { SHORT_SUITE } from "./selection.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const SUITE = fileURLToPath(new URL("./suite.js", import.meta.url));
/** Every generated file logs its start and its end, and knows whether this is its first run. */
const PRELUDE = `
  import { appendFileSync, readFileSync } from "node:fs";
  import t from "${new URL("../node_modules/tap/index.js", import.meta.url)}";
  import { skipUnlessChosen, skipWithout } from "${new URL("../requirements.js", import.meta.url)}";
  const name = process.argv[1];
  const isFirstRun = !readFileSync("runs", "utf8").includes("start " + name);
  appendFileSync("runs", "start " + name + "\\n");
  process.on("exit", () => appendFileSync("runs", "end " + name + "\\n"));`;
const LISTED = "dist/test/documents/tutorials.long.test.mjs";
/** `stalls.ts` begins a thread's first stall within this time. */
const LONGEST_GAP_MS = 12_000;
const PASSES = "t.pass();";
const FAILS_ONCE = 't.notOk(isFirstRun, "the first run fails");';
const NEEDS_A_SERVER = 't.test("orders", { skip: skipWithout("Oracle", false) }, async (t) => t.pass()); t.pass();';

function runSuite(cwd: string, words: string[], variables: NodeJS.ProcessEnv = {}) {
  const env = { ...process.env, CI: "", AYES_TEST_DATABASE: "", ...variables };
  const { status, stdout, stderr } = spawnSync(process.execPath, [SUITE, ...words], { cwd, env, encoding: "utf8" });
  return { status, stdout, stderr, lastLines: stdout.trimEnd().split("\n").slice(-3) };
}

function runFiles(t: Test, files: Record<string, string>, variables?: NodeJS.ProcessEnv, flags: string[] = []) {
  const cwd = temporaryFolder(t);
  writeFileSync(join(cwd, "runs"), "");
  for (const [name, code] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    writeFileSync(join(cwd, name), `${PRELUDE}\n${code}`);
  }
  const result = runSuite(cwd, [...flags, ...Object.keys(files)], variables);
  const runs = readFileSync(join(cwd, "runs"), "utf8").trimEnd().split("\n");
  return { ...result, runs: runs.map((line) => line.replace(/ .*\//, " ")) };
}

t.test("a file that passes in its second run is named as flaky", async (t) => {
  const { status, stdout, lastLines, runs } = runFiles(t, { [LISTED]: FAILS_ONCE, "b.mjs": PASSES });
  t.equal(status, 0);
  t.match(stdout, /^FLAKY: \S+tutorials\S+\n +not ok 1 - the first run fails$/m);
  t.same(lastLines, [`1 flaky: ${LISTED}`, "0 skipped", "2 passed, 0 failed"]);
  t.same(
    runs.slice(4),
    ["start tutorials.long.test.mjs", "end tutorials.long.test.mjs"],
    "the second run begins after all other files have ended",
  );
});

t.test("a runner that is terminated takes its files along", { skip: process.platform === "win32" }, async (t) => {
  const [port] = await freePorts(1);
  const server = `const { createServer } = await import("node:http");
    createServer((_, answer) => answer.end()).listen(${port}, "127.0.0.1", () => process.kill(process.ppid));`;
  t.equal(runFiles(t, { "a.mjs": server }).status, null, "the signal ends the runner");
  const isClosed = () => fetch(`http://127.0.0.1:${port}`).then(({ ok }) => !ok, Boolean);
  await until("the file has ended", isClosed);
});

t.test("a file that fails twice fails the run, and counts once", async (t) => {
  const { status, stdout, runs } = runFiles(t, { [LISTED]: "t.fail();" });
  t.equal(status, 1);
  t.match(stdout, /\n0 passed, 1 failed\n$/);
  t.notMatch(stdout, /^\d+ flaky/m);
  t.equal(runs.length, 4);
});

t.test("only the listed files get a second run", async (t) => {
  const { status, stdout, runs } = runFiles(t, {
    "dist/test/contract/job-store.test.mjs": FAILS_ONCE,
    "a.mjs": FAILS_ONCE,
  });
  t.equal(status, 1);
  t.match(stdout, /\n0 passed, 2 failed\n$/);
  t.match(stdout, contains("\nFAILING: a.mjs: not ok 1 - the first run fails\n"));
  t.equal(runs.length, 4);
  t.same(
    RETRIED.filter((file) => !existsSync(join(ROOT, file))),
    [],
    "every listed file exists",
  );
});

t.test("the seed is printed, and consecutive seeds reach every case and every pair of cases", async (t) => {
  const code = `import { sample, seeds } from "${new URL("../sample.js", import.meta.url)}";
    t.pass("took " + sample(["a", "b"]) + sample([1, 2, 3], { outerStride: 2 }) + " " + seeds(2));`;
  for (const [seed, taken] of ["a1,3 1,2", "b1,3 3,4", "a2 5,6", "b2 7,8"].entries()) {
    const variables = { AYES_TEST_SEED: String(seed), AYES_TEST_ALL: undefined };
    const { stdout } = runFiles(t, { "a.mjs": code }, variables, ["--tap"]);
    t.match(stdout, contains(`took ${taken}\n`));
    t.match(stdout, contains(`AYES_TEST_SEED=${seed}.\n`));
  }
  t.match(runSuite(ROOT, ["--list"], { AYES_TEST_SEED: "x" }), { status: 1, stderr: /must be an integer/ });
});

t.test("without a seed, a run has the seed of the gate", async (t) => {
  const code = 't.equal(process.env.AYES_TEST_SEED, "3");';
  t.equal(runFiles(t, { "a.mjs": code }, { AYES_TEST_SEED: undefined }).lastLines[2], "1 passed, 0 failed");
});

t.test("the report has one line for each file, the failures in full, and the totals last", async (t) => {
  const passing = 't.test("quiet", async (t) => { for (let count = 0; count < 500; count += 1) t.pass(); });';
  const failing = `${passing}
    t.test("orders", async (t) => { console.log("a hint"); t.pass("right"); t.same({ total: 1 }, { total: 2 }, "the total"); });`;
  const good = runFiles(t, { "a.mjs": passing, "b.mjs": PASSES }, {}, ["--serial"]).stdout.trimEnd().split("\n");
  t.match(good, [
    /^Running 2 test files on Node /,
    /^ok +a\.mjs: 500 passed \(/,
    /^ok +b\.mjs: 1 passed \(/,
    /^The run took /,
    "0 skipped",
    "501 passed, 0 failed",
  ]);
  const { status, stdout, lastLines } = runFiles(t, { "a.mjs": failing });
  t.equal(status, 1);
  t.match(stdout, /^FAIL a\.mjs: 501 passed, 1 failed \(/m);
  t.match(stdout, /^FAILED: a\.mjs\n.*# Subtest: orders\n.*not ok 2 - the total\n.*total.*not ok 2 - orders/ms);
  t.match(stdout, contains("a hint"));
  t.notMatch(stdout, /Subtest: quiet|ok \d+ - (quiet|right)|Test\.runMain/);
  t.same(lastLines, ["0 skipped", "failed: a.mjs", "501 passed, 1 failed"]);
});

t.test("a file that ends inside a test is reported with the name of that test", async (t) => {
  const code = `t.test("first", async (t) => t.pass());
    t.test("second", async (t) => { t.pass(); await new Promise((end) => setTimeout(end, 50)); process.kill(process.pid, "SIGKILL"); });`;
  const { stdout, lastLines } = runFiles(t, { "a.mjs": code });
  t.match(stdout, contains("\nFAILED: a.mjs\n  # Subtest: second\n  # it ended by SIGKILL\n"));
  t.equal(lastLines[2], "0 passed, 1 failed");
});

t.test("--tap prints every assertion as TAP", async (t) => {
  const { stdout } = runFiles(t, { "a.mjs": 't.pass("one");', "b.mjs": 't.fail("two");' }, {}, ["--tap", "--serial"]);
  const events = Parser.parse(stdout, { strict: true });
  const [, result] = events.find(([kind]) => kind === "complete") ?? [];
  t.match(result, { count: 2, pass: 1, fail: 1, failures: [{ name: "b.mjs" }] });
  t.match(stdout, /^ {4}ok 1 - one$.*^ {4}not ok 1 - two$.*\n# \{ total: 2, pass: 1, fail: 1 \}\n$/ms);
});

t.test("npm test runs the listed files, and the other selections have all the rest", async (t) => {
  const listed = (...words: string[]): string[] => runSuite(ROOT, ["--list", ...words]).stdout.match(/.+/g) ?? [];
  const short = listed().sort();
  t.same(short, SHORT_SUITE.toSorted());
  t.same([...short, ...listed("--long"), ...listed("--examples")].sort(), listed("--all").sort());
  const kinds = listed("--all").map((file) => (file.includes(".long.") ? "L" : "s"));
  t.match(kinds.join(""), /^L+s+$/, "the long files begin first");
});

t.test("--stalls blocks the test's thread, and a thread that starts without its flags", async (t) => {
  const waits = `await new Promise((resolve) => setTimeout(resolve, ${LONGEST_GAP_MS}));`;
  const code = `import { Worker } from "node:worker_threads";
    appendFileSync("thread.mjs", ${JSON.stringify(waits)});
    new Worker("./thread.mjs", { execArgv: [] });
    ${waits} ${PASSES}`;
  const { status, stdout } = runFiles(t, { "a.mjs": code }, {}, ["--stalls", "--tap"]);
  t.equal(status, 0);
  for (const thread of [0, 1]) t.match(stdout, contains(`# thread ${thread} stalls for `));
});

t.test("--late-commits delays a commit at replicas in threads and in processes", async (t) => {
  const code = `import { NO_RESENDS, open, settled } from "${new URL("../fixture.js", import.meta.url)}";
    for (const hosts of ["threads", "processes"]) {
      const cluster = await open({ temporary: true, replicas: 2, hosts, settings: NO_RESENDS });
      // A background message of the sender can release a commit early.
      let late = 0;
      for (let key = 0; key < 20 && late < 3; key += 1) {
        const began = performance.now();
        await cluster.put(String(key), 1);
        await settled(cluster);
        if (performance.now() - began > 290) late += 1;
      }
      t.equal(late, 3, hosts);
      await cluster.close();
    }`;
  const { stdout } = runFiles(t, { "a.mjs": code, "b.mjs": PASSES }, {}, ["--late-commits"]);
  t.match(stdout, /\n3 passed, 0 failed\n$/);
});

t.test("tap's own command runs a TypeScript file", async (t) => {
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("TAP")));
  const ran = spawnSync("npx tap test/actors/file.test.ts", { cwd: ROOT, env, shell: true, encoding: "utf8" });
  t.match(ran, { status: 0, stdout: /^ok 1 - test\/actors\/file\.test\.ts .*total: (\d\d+), pass: \1 /ms });
});

t.test("each file is in exactly one shard", async (t) => {
  const listed = (shard: string): string[] =>
    runSuite(ROOT, ["--all", "--list", "--shard", shard]).stdout.trim().split("\n");
  const [first, second] = [listed("1/2"), listed("2/2")];
  t.same([...first, ...second].sort(), listed("1/1").sort());
  t.ok(first.length - second.length <= 1 && second.length > 100);
  t.match(runSuite(ROOT, ["--shard", "3/2"]), { status: 2, stderr: /K from 1 to N/ });
});

t.test("a missing server is a named skip, and a failure under CI", async (t) => {
  const local = runFiles(t, { "a.mjs": NEEDS_A_SERVER });
  t.equal(local.status, 0);
  t.equal(local.lastLines[1], "1 skipped: a.mjs: orders (Oracle is not installed)");
  const inCi = runFiles(t, { "a.mjs": NEEDS_A_SERVER }, { CI: "true" });
  t.equal(inCi.status, 1);
  t.match(inCi.stdout, contains("Oracle is not installed. Under CI this is a failure"));
});

t.test("AYES_TEST_DATABASE skips the tests of the other databases", async (t) => {
  const code = `for (const database of ["sqlite", "etcd"])
    t.test(database, { skip: skipUnlessChosen(database) }, async (t) => t.pass());`;
  const limited = runFiles(t, { "a.mjs": code }, { AYES_TEST_DATABASE: "sqlite" });
  t.equal(limited.lastLines[1], "1 skipped: a.mjs: etcd (AYES_TEST_DATABASE is sqlite)");
  const misspelled = runFiles(t, { "a.mjs": code }, { AYES_TEST_DATABASE: "postgre" });
  t.equal(misspelled.status, 1);
  t.match(misspelled.stderr, contains('AYES_TEST_DATABASE is "postgre", but it must be one of postgres, '));
});

t.test("a folder stands for its test files, so that no script needs a shell that expands a pattern", async (t) => {
  const listed = (...words: string[]): string[] =>
    runSuite(ROOT, ["--list", ...words])
      .stdout.trim()
      .split("\n")
      .sort();
  const inPackage = listed("--all").filter((file) => file.startsWith("test/package/"));
  t.same(listed("test/package/", "--all"), inPackage);
  t.same(
    listed("test/package", "test/package/manifest.test.ts"),
    inPackage.filter((file) => !file.includes(".long.")),
  );
  t.match(runSuite(ROOT, ["docs"]), { status: 2, stderr: /No test file to run in docs/ });
  const { scripts } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  t.notMatch(Object.values(scripts).join("\n"), /\*/);
  for (const script of [scripts.check, scripts["test:portable"]]) {
    t.match(runSuite(ROOT, ["--list", ...script.split("npm test -- ")[1].split(" ")]), { status: 0, stderr: "" });
  }
});

t.test("a failure names its line in the TypeScript source", async (t) => {
  const { stdout } = runSuite(ROOT, ["test/runner/failing.ts"]);
  const source = readFileSync(join(ROOT, "test/runner/failing.ts"), "utf8").split("\n");
  const line = source.findIndex((text) => text.includes("t.same(")) + 1;
  t.match(stdout, new RegExp(`fileName: test/runner/failing.ts\\s+lineNumber: ${line}\\n`));
});

t.test("a file is named by its source path", async (t) => {
  const { status, stdout } = runSuite(ROOT, ["test/actors/value.test.ts"]);
  t.equal(status, 0);
  t.match(stdout, /^ok +test\/actors\/value\.test\.ts: /m);
  t.match(runSuite(ROOT, ["test/absent.test.ts"]), { status: 2, stderr: /Not a test file or an option: test\/absent/ });
});

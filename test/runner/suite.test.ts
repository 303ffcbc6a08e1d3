/** The test runner: its report, its selections, skipped tests, missing servers, and files named by their source paths. */

import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { until } from "../../cli/terminal/polling.js";
import { freePorts } from "../contract/ports.js";
import { temporaryFolder } from "../storage/folder.js";
import { contains, type Test, t } from "../tap.js";
import { SHORT_SUITE } from "./selection.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const SUITE = fileURLToPath(new URL("./suite.js", import.meta.url));
const PRELUDE = `
  import t from "${new URL("../node_modules/tap/index.js", import.meta.url)}";
  import { skipUnlessChosen, skipWithout } from "${new URL("../requirements.js", import.meta.url)}";`;
/** `stalls.ts` begins a thread's first stall within this time. */
const LONGEST_GAP_MS = 12_000;
const PASSES = "t.pass();";
const NEEDS_A_SERVER = 't.test("orders", { skip: skipWithout("Oracle", false) }, async (t) => t.pass()); t.pass();';

function runSuite(cwd: string, words: string[], variables: NodeJS.ProcessEnv = {}) {
  const env = { ...process.env, CI: "", AYES_TEST_DATABASE: "", ...variables };
  const { status, stdout, stderr } = spawnSync(process.execPath, [SUITE, ...words], { cwd, env, encoding: "utf8" });
  return { status, stdout, stderr, lastLines: stdout.trimEnd().split("\n").slice(-3) };
}

function runFiles(t: Test, files: Record<string, string>, variables?: NodeJS.ProcessEnv, flags: string[] = []) {
  const cwd = temporaryFolder(t);
  for (const [name, code] of Object.entries(files)) writeFileSync(join(cwd, name), `${PRELUDE}\n${code}`);
  return runSuite(cwd, [...flags, ...Object.keys(files)], variables);
}

function listed(...words: string[]): string[] {
  return runSuite(ROOT, ["--list", ...words]).stdout.match(/.+/g) ?? [];
}

t.test("a runner that is terminated takes its files along", { skip: process.platform === "win32" }, async (t) => {
  const [port] = await freePorts(1);
  const server = `const { createServer } = await import("node:http");
    createServer((_, answer) => answer.end()).listen(${port}, "127.0.0.1", () => process.kill(process.ppid));`;
  t.equal(runFiles(t, { "a.mjs": server }).status, null, "the signal ends the runner");
  const isClosed = () => fetch(`http://127.0.0.1:${port}`).then(({ ok }) => !ok, Boolean);
  await until("the file has ended", isClosed);
});

t.test("the seed is printed, and consecutive seeds reach every case and every pair of cases", async (t) => {
  const code = `import { sample, seeds } from "${new URL("../sample.js", import.meta.url)}";
    t.fail("took " + sample(["a", "b"]) + sample([1, 2, 3], { outerStride: 2 }) + " " + seeds(2));`;
  for (const [seed, taken] of ["a1,3 1,2", "b1,3 3,4", "a2 5,6", "b2 7,8"].entries()) {
    const variables = { AYES_TEST_SEED: String(seed), AYES_TEST_ALL: undefined };
    const { stdout } = runFiles(t, { "a.mjs": code }, variables);
    t.match(stdout, contains(`took ${taken}\n`));
    t.match(stdout, contains(`AYES_TEST_SEED=${seed}.\n`));
  }
  t.match(runSuite(ROOT, ["--list"], { AYES_TEST_SEED: "x" }), { status: 1, stderr: /must be an integer/ });
});

t.test("only the gate takes the smaller samples", async (t) => {
  const code = `import { gateRounds, gateSample } from "${new URL("../sample.js", import.meta.url)}";
    t.fail("took " + gateSample(["a", "b"], { stride: 3, first: 2 }) + gateRounds(1, 2));`;
  const took = (AYES_TEST_GATE?: string, AYES_TEST_ALL?: string) =>
    /took (.*)/.exec(
      runFiles(t, { "a.mjs": code }, { AYES_TEST_SEED: "0", AYES_TEST_GATE, AYES_TEST_ALL }).stdout,
    )?.[1];
  t.same([took("1"), took(), took("1", "1")], ["a1", "a,b2", "a,b2"]);
});

t.test("without a seed, a run has the seed of the gate", async (t) => {
  const code = 't.equal(process.env.AYES_TEST_SEED, "3");';
  t.equal(runFiles(t, { "a.mjs": code }, { AYES_TEST_SEED: undefined }).lastLines[2], "1 passed, 0 failed");
});

t.test("the report has one line for each file, the failures in full, and the totals last", async (t) => {
  const passing = 't.test("quiet", async (t) => { for (let count = 0; count < 500; count += 1) t.pass(); });';
  const failing = `${passing}
    t.test("orders", async (t) => { console.log("a hint"); t.pass("right"); t.same({ total: 1 }, { total: 2 }, "the total"); });`;
  const good = runFiles(t, { "a.mjs": passing, "b.mjs": PASSES }).stdout.trimEnd().split("\n");
  t.match(good.toSpliced(1, 2, ...good.slice(1, 3).sort()), [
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
  t.match(stdout, /^FAILING: a\.mjs: not ok 2 - the total$/m);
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

t.test("npm test runs the listed files, and the other selections have all the rest", async (t) => {
  const short = listed().sort();
  t.same(short, SHORT_SUITE.toSorted());
  t.same([...short, ...listed("--long"), ...listed("--examples")].sort(), listed("--all").sort());
  const kinds = listed("--all").map((file) => (file.includes(".long.") ? "L" : "s"));
  t.match(kinds.join(""), /^L+s+$/, "the long files begin first");
});

t.test("--stalls blocks the test's thread, and a thread that starts without its flags", async (t) => {
  const waits = `await new Promise((resolve) => setTimeout(resolve, ${LONGEST_GAP_MS}));`;
  const code = `import { Worker } from "node:worker_threads";
    import { writeFileSync } from "node:fs";
    writeFileSync("thread.mjs", ${JSON.stringify(waits)});
    new Worker("./thread.mjs", { execArgv: [] });
    ${waits} t.fail("the report shows the output of a failed file");`;
  const { stdout } = runFiles(t, { "a.mjs": code }, {}, ["--stalls"]);
  t.match(stdout, /^FAILING: a\.mjs: not ok 1 - the report shows.*\n0 passed, 1 failed\n$/ms);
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

t.test("tap's own command runs a TypeScript file, also one that starts a cluster", async (t) => {
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("TAP")));
  const tap = (file: string) => spawnSync(`npx tap ${file}`, { cwd: ROOT, env, shell: true, encoding: "utf8" });
  const plain = /^ok 1 - test\/actors\/file\.test\.ts .*total: (\d\d+), pass: \1 /ms;
  t.match(tap("test/actors/file.test.ts"), { status: 0, stdout: plain });
  t.match(tap("test/crash/portable.test.ts"), { status: 0, stdout: /ok \d+ - this process is refused a second time/ });
});

t.test("each file is in exactly one shard", async (t) => {
  const [first = [], second = []] = ["1/2", "2/2"].map((shard) => listed("--all", "--shard", shard));
  t.same([...first, ...second].sort(), listed("--all").sort());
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

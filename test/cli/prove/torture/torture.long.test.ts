/** `ayes torture`, a short slice of it: real processes, real faults, nothing broken and nothing left behind. */

import { spawn } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { strayProcesses } from "../../../../cli/prove/torture/audit.js";
import { t } from "../../../tap.js";
import { MAIN } from "../../ayes.js";

const temporary = mkdtempSync(join(tmpdir(), "ayes-t-"));
t.teardown(() => rmSync(temporary, { recursive: true, force: true }));

type Ended = { code: number | null; out: string; remarks: string };

/** Sends Ctrl-C, once, when the remarks have the text `stopAt`. */
function torture(words: readonly string[], stopAt?: string) {
  const { NODE_OPTIONS: _options, ...env } = process.env;
  const child = spawn(process.execPath, [MAIN, "torture", ...words], { env: { ...env, TMPDIR: temporary } });
  let [out, remarks] = ["", ""];
  child.stdout.on("data", (chunk) => {
    out += chunk;
  });
  child.stderr.on("data", (chunk) => {
    const isNew = stopAt !== undefined && !remarks.includes(stopAt);
    remarks += chunk;
    if (isNew && remarks.includes(stopAt)) child.kill("SIGINT");
  });
  return new Promise<Ended>((resolve) => child.once("close", (code) => resolve({ code, out, remarks })));
}

function leftBehind(): string[] {
  const mounts = readMounts().filter((line) => line.includes(temporary));
  return [...readdirSync(temporary), ...mounts, ...strayProcesses(temporary)];
}

function readMounts(): string[] {
  try {
    return readFileSync("/proc/mounts", "utf8").split("\n");
  } catch {
    return [];
  }
}

t.test("some seconds of it", async (t) => {
  const mixed = ["--protocol", "mixed", "--coordinators", "2"];
  const { code, out, remarks } = await torture(["--minutes", "0.1", "--seed", "11", ...mixed, "--json"]);
  const report = JSON.parse(out);
  t.same(report.violations, [], remarks);
  t.match(report, { ok: true, seed: 11, rounds: 1, kept: null });
  t.equal(code, 0);
  t.match(report.history, { exact: true, anomalies: [] });
  t.ok(report.history.operations > 0);
  t.ok(report.committed > 0 && report.reads > 0, `${report.committed} committed, ${report.reads} read`);
  t.ok(report.functions.committed > 0 && report.functions.attempts >= report.functions.committed);
  const faults = Object.values<number>(report.faults).reduce((sum, times) => sum + times, 0);
  t.ok(faults > 0, remarks);
  t.same(leftBehind(), []);
});

t.test("Ctrl-C ends it early, with all checks and nothing left behind", async (t) => {
  const { code, out } = await torture(["--minutes", "30", "--seed", "12"], "recovered after");
  t.match(out, /^no violations in .* seed 12\n/, out);
  t.equal(code, 130);
  t.same(leftBehind(), []);
});

t.test("what it cannot do is said at once", async (t) => {
  t.equal((await torture(["--hosts", "threads"])).code, 2);
  t.equal((await torture(["--minutes", "-1"])).code, 2);
});

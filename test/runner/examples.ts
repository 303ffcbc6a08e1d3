/** Runs the test files of `examples/projects`, which have their own packages and are written for Vitest or Jest. */

import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { stripVTControlCharacters } from "node:util";
import { skipWithout } from "../requirements.js";
import { type Ended, endedWith, runProgram, type Totals } from "./test-file.js";

const PROJECTS = fileURLToPath(new URL("../../../test/examples/projects/", import.meta.url));
const VITEST = "node_modules/vitest/vitest.mjs";
const JEST = "node_modules/jest/bin/jest.js";
/** One file tries every client library against real servers, which takes several minutes on a busy machine. */
const LIMIT_S = 900;

/** Vitest and Jest write the same JSON report. */
type Report = { testResults: { assertionResults: { fullName: string; status: string }[] }[] };

/** What `npm run pretest` printed if it failed, or false if it succeeded. It runs once, before the first file. */
let preparationError: string | false | undefined;

export function isExample(file: string): boolean {
  return resolve(file).startsWith(PROJECTS);
}

export function exampleFiles(folder = PROJECTS): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return entry.name === "node_modules" ? [] : exampleFiles(path);
    return entry.name.endsWith(".test.ts") ? [path] : [];
  });
}

export async function runExample(file: string): Promise<Ended> {
  try {
    const reason = skipWithout("What `npm run examples:install` installs", existsSync(join(PROJECTS, VITEST)));
    if (reason) return notRun(file, "skip", reason);
  } catch (error) {
    return notRun(file, "fail", String(error));
  }
  preparationError ??= prepare();
  if (preparationError) return notRun(file, "fail", preparationError);
  const folder = mkdtempSync(join(tmpdir(), "ayes-report-"));
  const reportFile = join(folder, "report.json");
  const runner =
    basename(file) === "jest.test.ts"
      ? ["--experimental-vm-modules", JEST, "--json", "--runTestsByPath"]
      : [VITEST, "run", "--reporter=default", "--reporter=json"];
  const run = await runProgram([...runner, resolve(file), `--outputFile=${reportFile}`], LIMIT_S, { cwd: PROJECTS });
  const report: Report = existsSync(reportFile) ? JSON.parse(readFileSync(reportFile, "utf8")) : { testResults: [] };
  rmSync(folder, { recursive: true });
  const tests = report.testResults.flatMap(({ assertionResults }) => assertionResults);
  const count = (wanted: string) => tests.filter(({ status }) => status === wanted).length;
  const skipped = tests.filter(({ status }) => status !== "passed" && status !== "failed");
  const totals = { total: tests.length, pass: count("passed"), fail: count("failed"), skip: skipped.length };
  const output = stripVTControlCharacters(run.output);
  return endedWith(file, { ...run, output }, { totals, skipped: skipped.map(({ fullName }) => fullName) });
}

/** Installs the current build of Ayes beside the examples, and checks their types. */
function prepare(): string | false {
  const { status, stdout, stderr } = spawnSync("npm", ["run", "pretest"], { cwd: PROJECTS, encoding: "utf8" });
  return status !== 0 && `"npm run pretest" failed in ${PROJECTS}:\n${stdout}${stderr}`;
}

function notRun(file: string, result: "skip" | "fail", reason: string): Ended {
  const totals: Totals = { total: 1, pass: 0, fail: 0, skip: 0, [result]: 1 };
  const skipped = result === "skip" ? [`all tests (${reason})`] : [];
  return { file, passed: result === "skip", tookMs: 0, totals, skipped, output: reason };
}

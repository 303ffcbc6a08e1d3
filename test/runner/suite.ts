/** Runs the test files that `selection.ts` selects. README.md says why this is not left to the runner of `tap`. */

import { execSync } from "node:child_process";
import { existsSync, rmSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import { join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { MADE_OF } from "../../runtime/support/entry-files.js";
import { bundledTest, bundleTests } from "./bundle.js";
import { isExample, runExample } from "./examples.js";
import { failureLines, resultLines, seconds } from "./report.js";
import { type Selection, selectionOf, USAGE } from "./selection.js";
import { type Ended, killPrograms, runFile } from "./test-file.js";
// Both make starts cheap, and most of what a test takes is starts.
import "./library.js";
import "../../cli/build/bundle.js";
import { seed, TAKE_ALL } from "../sample.js";

const FOLDER = fileURLToPath(new URL("..", import.meta.url));
const SOURCES = fileURLToPath(new URL("../../../test/", import.meta.url));
/** These files test the built pages of the dashboard. */
const NEEDS_PAGES = /(^|\/)test\/(browser|package)\//;
const PAGES = fileURLToPath(new URL("../../cli/dashboard-page/embedded.cjs", import.meta.url));
/** Building the shared bundle costs more than it saves for fewer files. Without it, a failure names its line in the source. */
const BUNDLED_FROM = 5;
/** Files at once: they also wait, for disks and for what shall happen. */
const FEWEST = availableParallelism() + 1;
/** The same while a processor has nothing to do. */
const MOST = 3 * availableParallelism();
const IDLE_SHARE = 0.15;
const LOOK_MS = 1000;

function select(): Selection {
  try {
    return selectionOf(process.argv.slice(2));
  } catch (error) {
    console.error(`${(error as Error).message.trim()}\n${USAGE}`);
    process.exit(2);
  }
}

async function run(file: string): Promise<Ended> {
  if (isExample(file)) return runExample(file);
  const compiled = join(FOLDER, relative(SOURCES, resolve(file))).replace(/\.ts$/, ".js");
  const onFailure = (line: string): void => console.log(`FAILING: ${file}: ${line}`);
  const program = usesBundle ? bundledTest(compiled) : compiled;
  if (!file.endsWith(".ts")) return { ...(await runFile(file, { onFailure })), file };
  const flags = usesBundle ? [] : ["--enable-source-maps"];
  return { ...(await runFile(program, { onFailure, flags })), file };
}

const beganAt = performance.now();
const { files, isShortSuite, options } = select();
// `npx tap` builds with `--list`, and its files may serve the dashboard too.
if (!existsSync(PAGES) || (!options.list && files.some((file) => NEEDS_PAGES.test(file))))
  execSync("npm run --silent build:dashboard", { cwd: join(SOURCES, ".."), stdio: ["ignore", 2, 2] });
if (options.list) {
  await new Promise((resolve) => process.stdout.write(files.map((file) => `${file}\n`).join(""), resolve));
  process.exit(0);
}
if (options["every-case"]) process.env[TAKE_ALL] = "1";
process.env.AYES_TEST_SEED = String(seed);
// Each test file starts with the flags of this process.
if (options.stalls) process.execArgv.push("--import", new URL("./stalls.js", import.meta.url).href);
if (options["late-commits"]) process.execArgv.push(`--require=${join(SOURCES, "runner", "late-commits.cjs")}`);
// Bundles have no source maps. Without this stamp, nodes start from the compiled modules until the next build.
if (process.env.NODE_V8_COVERAGE) rmSync(join(FOLDER, "..", "bundled", MADE_OF));
const usesBundle = files.length >= BUNDLED_FROM && !process.env.NODE_V8_COVERAGE;
if (usesBundle) await bundleTests();
const totals = { pass: 0, fail: 0, skip: 0 };
const failed: Ended[] = [];
const skipped: string[] = [];

function report(ended: Ended): void {
  console.log(resultLines(ended).join("\n"));
  for (const kind of ["pass", "fail", "skip"] as const) totals[kind] += ended.totals[kind];
  if (!ended.passed) failed.push(ended);
  if (ended.skipped.length > 0) skipped.push(`${ended.file}: ${ended.skipped.join(", ")}`);
}

/** How long the processors had nothing to do so far, and how long they have run. */
function processorTimes(): { idle: number; all: number } {
  const times = cpus().map(({ times }) => times);
  const sum = (numbers: number[]) => numbers.reduce((one, other) => one + other, 0);
  return { idle: sum(times.map(({ idle }) => idle)), all: sum(times.flatMap((each) => Object.values(each))) };
}

/** Runs `fewest` files at a time, and up to `most` files while the processors are idle. */
async function runConcurrently(some: readonly string[], fewest: number, most: number): Promise<void> {
  const left = [...some];
  let running = 0;
  const runNext = async (): Promise<void> => {
    const file = left.shift();
    if (file === undefined) return;
    running += 1;
    report(await run(file));
    running -= 1;
    if (running < fewest) await runNext();
  };
  const begun = Array.from({ length: fewest }, runNext);
  let before = processorTimes();
  const looking = setInterval(() => {
    const now = processorTimes();
    const isIdle = now.idle - before.idle > IDLE_SHARE * (now.all - before.all);
    before = now;
    if (isIdle && running < most) begun.push(runNext());
  }, LOOK_MS);
  // The list grows while it is walked through.
  for (const each of begun) await each;
  clearInterval(looking);
}

for (const signal of ["SIGTERM", "SIGHUP"] as const) {
  process.once(signal, () => {
    killPrograms();
    process.kill(process.pid, signal);
  });
}
console.log(`Running ${files.length} test files on Node ${process.versions.node}, with AYES_TEST_SEED=${seed}.`);
const ownFiles = files.filter((file) => !isExample(file));
await runConcurrently(ownFiles, FEWEST, MOST);
// The examples use the default time limits of other projects' libraries, so examples share only an idle processor.
await runConcurrently(files.filter(isExample), availableParallelism(), 2 * availableParallelism());
for (const { file, output } of failed) console.log(`\nFAILED: ${file}\n  ${failureLines(output).join("\n  ")}\n`);
console.log(`The run took ${seconds(performance.now() - beganAt)}, with AYES_TEST_SEED=${seed}.`);
if (isShortSuite) console.log("This was the short suite. `npm run test:all` runs every file.");
// Without database servers, the names of the short suite's skipped tests would fill the screen.
console.log(`${totals.skip} skipped${skipped.length > 0 && !isShortSuite ? `: ${skipped.join("; ")}` : ""}`);
for (const { file } of failed) console.log(`failed: ${file}`);
console.log(`${totals.pass} passed, ${totals.fail} failed`);
process.exitCode = failed.length > 0 ? 1 : 0;

/**
 * Runs test files and reports them as TAP. The closing lines repeat the failures, and name the flaky files and the skipped tests.
 * Files are named by their source paths. Without names it runs all but those called `*.long.test.ts`. `--long` runs only those,
 * `--examples` only the files of `examples/projects`, and `--all` every file. `--every-case` takes all cases in place of samples.
 *
 * The runner of `tap` would start each file, and every process that a file starts, with loaders that watch what is
 * imported: they took half of the processor's time, and nobody looks at what they see.
 */

import { execSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import { join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { exampleFiles, isExample, runExample } from "./suite-examples.js";
import { type Ended, runFile, type Totals } from "./test-file.js";
// Both make starts cheap, and most of what a test takes is starts.
import "./library.js";
import "./package/bundle.js";
import { TAKE_ALL } from "./sample.js";

const FOLDER = fileURLToPath(new URL(".", import.meta.url));
const SOURCES = fileURLToPath(new URL("../../test/", import.meta.url));
/** Take longest, so they begin first: a processor would be idle while one of them is left at the end. */
const LONGEST = [
  /(browser\/(dashboard|hand)|store-kill|machines\/page|lost-coordinator|\/simulation)\./,
  /\/(orders-of-failure|full-disk|verify|slow-readers|damaged-files)\./,
  /(crash\/members|documents\/examples|cli\/(torture|program)|days\/days)\./,
  /(browser|mutants|crash|package)\//,
];
/**
 * Files in these folders, or with one of these words in their names, check invariants under faults or with random input. A
 * violation may show in one run of many, so such a file gets no second run.
 */
const CHECKS_INVARIANTS = [
  /(^|\/)(combinations|crash|days|failover|fuzz|machines|mutants|storm)\//,
  /(bank|change-feed|composite|concurrency|crash|explor|failing|failure|faults|fidelity|histor|journal)[^/]*$/,
  /(kill|merely-late|mutants|past|propert|record|recovery|simulat|storm|torture)[^/]*$/,
];
/** These files test the built pages of the dashboard. */
const NEEDS_PAGES = /(^|\/)test\/(browser|package)\//;
const PAGES = fileURLToPath(new URL("../cli/dashboard-page/embedded.cjs", import.meta.url));
const OPTIONS = ["--long", "--examples", "--all", "--every-case"];
/** Files at once: they also wait, for disks and for what shall happen. */
const FEWEST = availableParallelism() + 1;
/** The same while a processor has nothing to do. */
const MOST = 3 * availableParallelism();
const IDLE_SHARE = 0.15;
const LOOK_MS = 1000;

function chosen(): string[] {
  if (named.length > 0) return named;
  const compiled = readdirSync(FOLDER, { recursive: true, encoding: "utf8" }).filter((name) =>
    name.endsWith(".test.js"),
  );
  // The compiler leaves files there whose source has gone.
  const sources = compiled.map((name) => join(SOURCES, `${name.slice(0, -3)}.ts`)).filter(existsSync);
  const every = [...sources, ...exampleFiles()].map((file) => relative("", file));
  if (options.has("--all")) return every;
  if (options.has("--examples")) return every.filter(isExample);
  return every.filter((file) => !isExample(file) && file.endsWith(".long.test.ts") === options.has("--long"));
}

async function run(file: string): Promise<Ended> {
  if (isExample(file)) return runExample(file);
  const compiled = join(FOLDER, relative(SOURCES, resolve(file))).replace(/\.ts$/, ".js");
  return { ...(await runFile(file.endsWith(".ts") ? compiled : file)), file };
}

function rankOf(file: string): number {
  const rank = LONGEST.findIndex((pattern) => pattern.test(file));
  return rank < 0 ? LONGEST.length : rank;
}

const beganAt = performance.now();
const words = process.argv.slice(2);
const options = new Set(words.filter((word) => OPTIONS.includes(word)));
const named = words.filter((word) => !options.has(word));
const unknown = named.filter((file) => !existsSync(file));
if (unknown.length > 0) {
  console.error(`Not a test file or an option: ${unknown.join(", ")}. The options are ${OPTIONS.join(", ")}.`);
  process.exit(2);
}
if (options.has("--every-case")) process.env[TAKE_ALL] = "1";
if (named.length === 0 || named.some((file) => NEEDS_PAGES.test(file)) || !existsSync(PAGES))
  execSync("npm run --silent build:dashboard", { cwd: join(SOURCES, ".."), stdio: ["ignore", 2, 2] });
const files = chosen()
  .sort()
  .sort((one, other) => rankOf(one) - rankOf(other));
const totals: Totals = { total: 0, pass: 0, fail: 0, skip: 0, todo: 0 };
const failed: Ended[] = [];
/** The first runs of the files that get a second run. */
const failedOnce: Ended[] = [];
const flaky: Ended[] = [];
const skipped: string[] = [];
let count = 0;

/** As TAP: what the file said is a test below that of the file. */
function report(ended: Ended): void {
  count += 1;
  const { file, output, passed, tookMs, workedMs } = ended;
  const lines = output.trimEnd().replaceAll(/^(?=.)/gm, "    ");
  process.stdout.write(`# Subtest: ${file}\n${lines}\n`);
  process.stdout.write(`${passed ? "ok" : "not ok"} ${count} - ${file} # time=${Math.round(tookMs)}ms\n`);
  process.stdout.write(`# processor time=${workedMs}ms\n\n`);
  for (const kind of Object.keys(totals) as (keyof Totals)[]) totals[kind] += ended.totals[kind];
  if (!passed) failed.push(ended);
  if (ended.skipped.length > 0) skipped.push(`${file}: ${ended.skipped.join(", ")}`);
}

async function runFirstTime(file: string): Promise<void> {
  const ended = await run(file);
  if (ended.passed || CHECKS_INVARIANTS.some((pattern) => pattern.test(file))) return report(ended);
  failedOnce.push(ended);
  explain("FAILED, and runs again alone", ended);
}

function explain(heading: string, { file, output }: Ended): void {
  const lines = output.split("\n").filter((line) => line.trim() !== "" && !/^ *ok \d/.test(line));
  process.stdout.write(`# ${heading}: ${file}\n${lines.map((line) => `#   ${line}\n`).join("")}\n`);
}

/** How long the processors had nothing to do so far, and how long they have run. */
function processorTimes(): { idle: number; all: number } {
  const times = cpus().map(({ times }) => times);
  const sum = (numbers: number[]) => numbers.reduce((one, other) => one + other, 0);
  return { idle: sum(times.map(({ idle }) => idle)), all: sum(times.flatMap((each) => Object.values(each))) };
}

const left = files.filter((file) => !isExample(file));
let running = 0;

async function runNext(): Promise<void> {
  const file = left.shift();
  if (file === undefined) return;
  running += 1;
  await runFirstTime(file);
  running -= 1;
  if (running < FEWEST) await runNext();
}

const atFirst = processorTimes();
process.stdout.write(`TAP version 14\n1..${files.length}\n`);
const begun = Array.from({ length: FEWEST }, runNext);
let before = processorTimes();
const looking = setInterval(() => {
  const now = processorTimes();
  const isIdle = now.idle - before.idle > IDLE_SHARE * (now.all - before.all);
  before = now;
  if (isIdle && running < MOST) begun.push(runNext());
}, LOOK_MS);
// The list grows while it is walked through.
for (const each of begun) await each;
clearInterval(looking);
// Vitest gives a test five seconds by default, so the examples do not share the processors with other files.
for (const file of files.filter(isExample)) await runFirstTime(file);
for (const first of failedOnce) {
  const second = await run(first.file);
  report(second);
  if (second.passed) flaky.push(first);
}
for (const first of flaky) explain("FLAKY", first);
for (const ended of failed) explain("FAILED", ended);
const counted = Object.entries(totals).filter(([kind, number]) => number > 0 || kind === "total" || kind === "pass");
process.stdout.write(`# { ${counted.map(([kind, number]) => `${kind}: ${number}`).join(", ")} }\n`);
const atLast = processorTimes();
const idle = (atLast.idle - atFirst.idle) / (atLast.all - atFirst.all);
process.stdout.write(
  `# the processors of this machine had nothing to do for ${Math.round(100 * idle)} % of the time\n`,
);
process.stdout.write(`# time=${Math.round(performance.now() - beganAt)}ms\n`);
if (flaky.length > 0) process.stdout.write(`# ${flaky.length} flaky: ${flaky.map(({ file }) => file).join(", ")}\n`);
process.stdout.write(`# ${totals.skip} skipped${skipped.length > 0 ? `: ${skipped.join("; ")}` : ""}\n`);
process.exitCode = failed.length > 0 ? 1 : 0;

/**
 * Runs test files and reports them as TAP; repeats at the end what failed. Without names it runs all but those called
 * `*.long.test.ts`, with `--long` only those, with `--all` both. `--every-case` takes all cases in place of samples. `--in-turn` takes
 * half of the long files: the commit decides which, so that five commits have nearly all of them. With `--long-until=SECONDS`
 * long files come last, and those that have not begun by then are reported as skipped. All other files run whatever they take.
 *
 * The runner of `tap` would start each file, and every process that a file starts, with loaders that watch what is
 * imported: they took half of the processor's time, and nobody looks at what they see.
 */

import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { type Ended, runFile, type Totals } from "./test-file.js";
// Both make starts cheap, and most of what a test takes is starts.
import "./library.js";
import "./package/bundle.js";
import { TAKE_ALL } from "./sample.js";

const FOLDER = fileURLToPath(new URL(".", import.meta.url));
const SOURCES = fileURLToPath(new URL("../../test/", import.meta.url));
/** Take longest, so they begin first: a processor would be idle while one of them is left at the end. */
const LONGEST = [
  /(browser\/(dashboard|hand)|crash\/store-kill|machines\/page|runtime\/(lost-coordinator|simulation))\./,
  /runtime\/(orders-of-failure|full-disk|verify|slow-readers|damaged-files)\./,
  /(crash\/members|documents\/examples|cli\/(torture|program)|days\/days)\./,
  /(browser|mutants|crash|package)\//,
];
const OPTIONS = ["--long", "--all", "--every-case", "--in-turn"];
const LONG_UNTIL = /^--long-until=(\d+)$/;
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
  const isWanted = (name: string) => isLong(name) === options.has("--long") || options.has("--all");
  const wanted = compiled.filter(isWanted);
  // The compiler leaves files there whose source has gone.
  const current = wanted.filter((name) => existsSync(join(SOURCES, `${name.slice(0, -3)}.ts`)));
  return current.filter(hasItsTurn).map((name) => relative("", join(FOLDER, name)));
}

function isLong(file: string): boolean {
  return file.endsWith(".long.test.js");
}

/** A number that differs from commit to commit, so that no file is always left out. */
function lotOf(file: string): number {
  return createHash("sha256").update(`${commit}${file}`).digest()[0] ?? 0;
}

function hasItsTurn(name: string): boolean {
  return !options.has("--in-turn") || !isLong(name) || lotOf(name) % 2 === 0;
}

function isOptional(file: string): boolean {
  return longUntil !== undefined && isLong(file);
}

function rankOf(file: string): number {
  const rank = LONGEST.findIndex((pattern) => pattern.test(file));
  return rank < 0 ? LONGEST.length : rank;
}

const beganAt = performance.now();
const words = process.argv.slice(2);
const options = new Set(words.filter((word) => OPTIONS.includes(word)));
/** Empty where there is no history. */
const commit = spawnSync("git", ["rev-parse", "HEAD"], { encoding: "utf8" }).stdout ?? "";
const longUntil = words.map((word) => LONG_UNTIL.exec(word)?.[1]).find((seconds) => seconds !== undefined);
const named = words.filter((word) => !options.has(word) && !LONG_UNTIL.test(word));
if (options.has("--every-case")) process.env[TAKE_ALL] = "1";
const byRank = (one: string, other: string) => rankOf(one) - rankOf(other);
const all = chosen().sort();
const optional = all.filter(isOptional).sort((one, other) => byRank(one, other) || lotOf(one) - lotOf(other));
const files = [...all.filter((file) => !isOptional(file)).sort(byRank), ...optional];
const totals: Totals = { total: 0, pass: 0, fail: 0, skip: 0, todo: 0 };
const failed: Ended[] = [];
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
}

function skip(file: string): void {
  count += 1;
  totals.total += 1;
  totals.skip += 1;
  process.stdout.write(`ok ${count} - ${file} # SKIP not begun within ${longUntil} s\n`);
}

/** How long the processors had nothing to do so far, and how long they have run. */
function processorTimes(): { idle: number; all: number } {
  const times = cpus().map(({ times }) => times);
  const sum = (numbers: number[]) => numbers.reduce((one, other) => one + other, 0);
  return { idle: sum(times.map(({ idle }) => idle)), all: sum(times.flatMap((each) => Object.values(each))) };
}

const left = [...files];
let running = 0;

async function runNext(): Promise<void> {
  const file = left.shift();
  if (file === undefined) return;
  running += 1;
  if (isOptional(file) && performance.now() - beganAt >= Number(longUntil) * 1000) skip(file);
  else report(await runFile(file));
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
for (const { file, output } of failed) {
  const told = output.split("\n").filter((line) => line.trim() !== "" && !/^ *ok \d/.test(line));
  process.stdout.write(`# FAILED: ${file}\n${told.map((line) => `#   ${line}\n`).join("")}\n`);
}
const counted = Object.entries(totals).filter(([kind, number]) => number > 0 || kind === "total" || kind === "pass");
process.stdout.write(`# { ${counted.map(([kind, number]) => `${kind}: ${number}`).join(", ")} }\n`);
const atLast = processorTimes();
const idle = (atLast.idle - atFirst.idle) / (atLast.all - atFirst.all);
process.stdout.write(
  `# the processors of this machine had nothing to do for ${Math.round(100 * idle)} % of the time\n`,
);
process.stdout.write(`# time=${Math.round(performance.now() - beganAt)}ms\n`);
process.exitCode = failed.length > 0 ? 1 : 0;

/** `ayes grade`: judges programs of others, such as those of a class, by scripts, and says which line is wrong. */

import { existsSync, readFileSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { requirePosix } from "../../../runtime/validation/posix.js";
import { jsonLine } from "../../statements/json.js";
import { counted } from "../../terminal/amounts.js";
import type { Command } from "../../terminal/command.js";
import { EXIT } from "../../terminal/exit.js";
import { collect, count, none, type OutputFlags, output } from "../../terminal/options.js";
import { Problem } from "../../terminal/problem.js";
import { harmlessTable } from "../../terminal/table.js";
import { harmless, type View, viewOf } from "../../terminal/view.js";
import { wrapped } from "../../terminal/width.js";
import type { Case, Submission, Verdict } from "./grading.js";

type GradeFlags = OutputFlags & {
  scripts?: string;
  only?: string[];
  framing: "line" | "length";
  pause: number;
  start: number;
  patience: number;
  atOnce: number;
};

type Kind = "process" | "participant";

/** Where scripts lie that come with Ayes, in a checkout and in the package. */
const OWN = fileURLToPath(new URL("../../../../cli/commands/grade/", import.meta.url));

export function addGrade(program: Command): void {
  output(program.command("grade"))
    .summary("grade students' programs with test scripts")
    .description(
      "Each folder must contain an executable: `participant` for two-phase commit over HTTP, or `process` for the " +
        "playlist project of CS 5414. The scripts start the program, send it requests and kill it. " +
        "The report names the most basic mistake first. The scripts cannot detect a missing fsync, because the " +
        "operating system completes the writes of a killed program.\n\n" +
        "The programs run with your permissions, so use a container or a separate user account.",
    )
    .argument("<folders...>", "one folder per submission")
    .option("--scripts <folder>", "folder with your own scripts (default: the built-in scripts)")
    .option("--only <name>", "run only this script (repeatable)", collect)
    .choice("--framing <kind>", "playlist project: how responses are delimited", ["line", "length"], "line")
    .option("--pause <ms>", "playlist project: time to wait after each script line", none, 1000)
    .option("--start <ms>", "time that a program has to start listening", none, 3000)
    .option("--patience <ms>", "time that a program has to respond", none, 10_000)
    .option(
      "--at-once <n>",
      "number of scripts to run concurrently. For the playlist project, a program must derive its ports from the " +
        "master's port",
      count,
      1,
    )
    .examples(
      "ayes grade ./ann",
      "ayes grade class/*",
      "ayes grade class/* --json > results",
      "ayes grade ./ann --scripts exam --only total-failure",
    )
    .exitCodes("0 all scripts passed   1 a script failed   2 invalid usage, or the only folder contains no program")
    .runs(judge);
}

async function judge(named: readonly string[], flags: GradeFlags): Promise<number> {
  requirePosix("grading");
  const folders = [...new Map(named.map((folder) => [resolve(folder), folder])).values()];
  const { grade, submissionIn } = await import("./grading.js");
  const cases = { process: await playlistCases(flags), participant: await participantCases(flags) };
  const isClass = folders.length > 1;
  const submissions = folders.map((folder) =>
    submissionIn(folder, isClass ? casesIn(folder, cases) : cases[kindOf(folder)], folders),
  );
  const missing = submissions.find(({ cases }) => cases.length === 0);
  if (missing)
    throw new Problem(`no script${flags.only ? ` named ${flags.only.join(", ")}` : ""} was found for ${missing.name}`);
  const view = viewOf(process.stdout, flags, "ayes ");
  const judged = (verdict: Verdict) => {
    if (!flags.json && !flags.quiet) process.stdout.write(`${wrapped(lineOf(verdict, isClass), view.columns)}\n`);
  };
  const verdicts = await grade(submissions, { lanes: flags.atOnce, judged });
  report(view, submissions, verdicts);
  return verdicts.every(({ passed }) => passed) ? EXIT.done : EXIT.refused;
}

/** A folder without a program stands in the table, too. */
function casesIn(folder: string, cases: Readonly<Record<Kind, readonly Case[]>>): readonly Case[] {
  try {
    return cases[kindOf(folder)];
  } catch (error) {
    return [{ name: "start", play: () => Promise.reject(error) }];
  }
}

function kindOf(folder: string): Kind {
  if (!statSync(folder, { throwIfNoEntry: false })?.isDirectory()) throw new Problem(`${folder} is not a folder`);
  for (const kind of ["participant", "process"] as const) if (existsSync(join(folder, kind))) return kind;
  throw new Problem(`${folder} contains no program named \`participant\` or \`process\``);
}

async function playlistCases({ scripts, only, framing, ...times }: GradeFlags): Promise<Case[]> {
  const [{ readScripts }, { caseOf }] = await Promise.all([
    import("./playlist/script.js"),
    import("./playlist/cases.js"),
  ]);
  const own = join(OWN, "playlist", framing === "line" ? "scripts" : "scripts-with-lengths");
  const options = { framing, pauseMs: times.pause, startMs: times.start, patienceMs: times.patience };
  return chosen(read(readScripts, scripts ?? own), only).map((script) => caseOf(script, options));
}

async function participantCases({ scripts, only, start, patience }: GradeFlags): Promise<Case[]> {
  const [{ readScripts }, { caseOf }] = await Promise.all([
    import("./participant/script.js"),
    import("./participant/coordinator.js"),
  ]);
  const found = read(readScripts, scripts ?? join(OWN, "participant", "scripts"));
  return chosen(found, only).map((script) => caseOf(script, { startMs: start, patienceMs: patience }));
}

/** The scripts that the folder's file `order` lists come first, so that the first failure is the most basic one. */
function read<Script extends { name: string }>(readScripts: (folder: string) => Script[], folder: string): Script[] {
  try {
    const path = join(folder, "order");
    const order: string[] = existsSync(path) ? (readFileSync(path, "utf8").match(/\S(.*\S)?/g) ?? []) : [];
    const rank = ({ name }: Script) => (order.includes(name) ? order.indexOf(name) : order.length);
    return readScripts(folder).sort((one, other) => rank(one) - rank(other));
  } catch (error) {
    throw new Problem((error as Error).message);
  }
}

function chosen<Script extends { name: string }>(
  scripts: readonly Script[],
  only: readonly string[] | undefined,
): Script[] {
  return scripts.filter(({ name }) => only === undefined || only.includes(name));
}

function lineOf({ submission, script, passed, seconds, why, mistake }: Verdict, hasOthers: boolean): string {
  const head = [passed ? "pass" : "FAIL", ...(hasOthers ? [submission] : []), script, `${seconds.toFixed(1)} s`];
  const details = passed ? "" : harmless(`${mistake ? `\n${mistake}` : ""}\n${why}`);
  return harmless(head.join("  ")) + details.replaceAll("\n", "\n      ");
}

/** Of what a program wrote before it ended, the last line most often says why. */
function inOneLine(why: string): string {
  const [first = "", ...more] = why.trim().split("\n");
  return more.length === 0 ? first : `${first} … ${more.at(-1)}`;
}

/** A row for each program, or an object for scripts. Of a single one the lines above tell all. */
function report(view: View, submissions: readonly Submission[], verdicts: readonly Verdict[]): void {
  const results = submissions.map(({ name, cases }) => {
    const own = cases.flatMap((one) =>
      verdicts.filter(({ submission, script }) => submission === name && script === one.name),
    );
    const failed = own.filter(({ passed }) => !passed).map(({ script, why, mistake }) => ({ script, why, mistake }));
    return { program: name, passed: own.length - failed.length, of: own.length, failed };
  });
  if (view.json) return void process.stdout.write(results.map((result) => `${jsonLine(result)}\n`).join(""));
  const [first] = results;
  if (results.length === 1 && first) {
    return void process.stdout.write(`${first.passed} of ${counted(first.of, "script")} passed\n`);
  }
  const rows = results.map(({ program, passed, of, failed: [wrong] }) => {
    const first = wrong && (wrong.mistake ?? `${wrong.script}, ${inOneLine(wrong.why)}`);
    return [program, String(passed), String(of), first ?? "-"];
  });
  process.stdout.write(`\n${harmlessTable(view, ["program", "passed", "of", "first mistake"], rows)}\n`);
}

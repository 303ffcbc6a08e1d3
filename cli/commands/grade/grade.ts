/** `ayes grade`: judges programs of others, such as those of a class, by scripts, and says which line is wrong. */

import { existsSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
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
    .summary("judge programs of a class by scripts")
    .description(
      "Each folder has a program: `process` for the playlist of CS 5414, or `participant` for two-phase commit over HTTP. " +
        "Scripts start, ask and kill it, and the report names the line that is wrong. It runs what others wrote, with your " +
        "rights: take a container or a user of its own for that.",
    )
    .argument("<folders...>", "one for each program")
    .option("--scripts <folder>", "your own scripts (default: those that come with Ayes)")
    .option("--only <name>", "this script (repeatable)", collect)
    .choice("--framing <kind>", "of a playlist: how answers end", ["line", "length"], "line")
    .option("--pause <ms>", "of a playlist: wait after each line", none, 1000)
    .option("--start <ms>", "how long a program may take until it listens", none, 3000)
    .option("--patience <ms>", "how long an answer may take", none, 10_000)
    .option("--at-once <n>", "scripts at once; of a playlist only if its ports follow from the master's", count, 1)
    .examples(
      "ayes grade ./ann",
      "ayes grade class/*",
      "ayes grade class/* --json > results",
      "ayes grade ./ann --scripts exam --only total-failure",
    )
    .exitCodes("0 all passed   1 a script failed   2 bad usage, or the only folder has no program")
    .runs(judge);
}

async function judge(named: readonly string[], flags: GradeFlags): Promise<number> {
  const folders = [...new Map(named.map((folder) => [resolve(folder), folder])).values()];
  const { grade, submissionIn } = await import("./grading.js");
  const cases = { process: await playlistCases(flags), participant: await participantCases(flags) };
  const isClass = folders.length > 1;
  const submissions = folders.map((folder) =>
    submissionIn(folder, isClass ? casesIn(folder, cases) : cases[kindOf(folder)], folders),
  );
  const missing = submissions.find(({ cases }) => cases.length === 0);
  if (missing)
    throw new Problem(`there is no script for ${missing.name}${flags.only ? ` named ${flags.only.join(", ")}` : ""}`);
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
  if (!statSync(folder, { throwIfNoEntry: false })?.isDirectory()) throw new Problem(`${folder} is no folder`);
  for (const kind of ["participant", "process"] as const) if (existsSync(join(folder, kind))) return kind;
  throw new Problem(`${folder} has neither a program \`participant\` nor \`process\``);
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

function read<Script>(readScripts: (folder: string) => Script[], folder: string): Script[] {
  try {
    return readScripts(folder);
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

function lineOf({ submission, script, passed, seconds, why }: Verdict, hasOthers: boolean): string {
  const head = [passed ? "pass" : "FAIL", ...(hasOthers ? [submission] : []), script, `${seconds.toFixed(1)} s`];
  return harmless(head.join("  ")) + (passed ? "" : harmless(`\n${why}`).replaceAll("\n", "\n      "));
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
    const failed = own.filter(({ passed }) => !passed).map(({ script, why }) => ({ script, why }));
    return { program: name, passed: own.length - failed.length, of: own.length, failed };
  });
  if (view.json) return void process.stdout.write(results.map((result) => `${JSON.stringify(result)}\n`).join(""));
  const [first] = results;
  if (results.length === 1 && first) {
    return void process.stdout.write(`${first.passed} of ${counted(first.of, "script")} passed\n`);
  }
  const rows = results.map(({ program, passed, of, failed: [wrong] }) => {
    return [program, String(passed), String(of), wrong ? `${wrong.script}, ${inOneLine(wrong.why)}` : "-"];
  });
  process.stdout.write(`\n${harmlessTable(view, ["program", "passed", "of", "first mistake"], rows)}\n`);
}

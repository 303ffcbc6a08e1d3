/** `ayes tour`: lists the guided tours, or runs one of them. */

import { didYouMean } from "../../runtime/encoding/text/nearest.js";
import { diagramOf } from "../diagram/diagram.js";
import { textOf } from "../diagram/text.js";
import type { Lab } from "../lab/lab.js";
import type { StepResult } from "../lab/tour.js";
import { jsonLine } from "../statements/json.js";
import type { Command } from "../terminal/command.js";
import { open } from "../terminal/engine.js";
import { type OutputFlags, output } from "../terminal/options.js";
import { Problem } from "../terminal/problem.js";
import { onStopSignal } from "../terminal/signals.js";
import { table } from "../terminal/table.js";
import { colouredOnly, paint, type View, viewOf } from "../terminal/view.js";
import { wrapped } from "../terminal/width.js";

type LabFlags = OutputFlags & { hosts?: "threads" | "processes" };

const COLUMNS = 120;

export function addLab(program: Command): void {
  output(program.command("tour"))
    .alias("lab")
    .summary("take a guided tour of the commit protocols")
    .description(
      "The tours show which failures block a transaction, which do not, and why. Each tour runs on a temporary " +
        "cluster, explains each step, shows the messages between the nodes, and checks its own claims. " +
        "The dashboard runs the same tours step by step.",
    )
    .argument("[name]", "the tour to run. Omit it to list the tours")
    .choice("--hosts <kind>", "run each node in a thread or in its own process", ["threads", "processes"])
    .examples("ayes tour", "ayes tour blocking", "ayes tour total-failure --hosts processes")
    .exitCodes("0 all checks passed   1 a check failed   2 no such tour")
    .runs(lab);
}

/** Lists the tours, or runs one: 1 if something that it says does not hold. */
async function lab(name: string | undefined, flags: LabFlags): Promise<number> {
  const view = viewOf(process.stdout, flags, "ayes ");
  const { LABS } = await import("../lab/labs.js");
  if (name === undefined) return list(LABS, view);
  const found = LABS.find((one) => one.name === name);
  if (!found) {
    const names = LABS.map((one) => one.name);
    throw new Problem(
      `unknown tour ${JSON.stringify(name)}: the tours are ${names.join(", ")}${didYouMean(name, names)}`,
    );
  }
  return run(found, flags, view);
}

function list(labs: readonly Lab[], view: View): number {
  const facts = labs.map(({ name, title, about, steps }) => ({ lab: name, title, about, steps: steps.length }));
  const text = view.json
    ? facts.map((fact) => jsonLine(fact)).join("\n")
    : table(
        view,
        // Scripts know the column by the name that it has in JSON.
        [view.terminal ? "tour" : "lab", "what it shows"],
        facts.map((fact) => [fact.lab, fact.title]),
      );
  process.stdout.write(`${text}\n`);
  return 0;
}

async function run(lab: Lab, { hosts }: LabFlags, view: View): Promise<number> {
  const { Tour } = await import("../lab/tour.js");
  const tour = new Tour(lab, { open, hosts });
  const forget = onStopSignal(() => void tour.close());
  try {
    if (!view.json && !view.quiet) print(paint(view, "bold", lab.title), wrapped(lab.about, view.columns));
    await tour.start();
    for (let taken = await tour.next(); taken; taken = await tour.next()) {
      const number = tour.taken.length;
      print(view.json ? jsonLine({ lab: lab.name, step: number, ...taken }) : stepText(view, taken, number));
    }
    return tour.hasFailed ? 1 : 0;
  } finally {
    forget();
    await tour.close();
  }
}

/** A step as text, with the findings in colour. */
export function stepText(view: View, { say, found, lines, trace }: StepResult, number: number): string {
  const columns = view.columns ?? COLUMNS;
  // The picture says the same as the notation of the model checker, which stays in --json.
  const needsLines = !trace || found.some(({ holds }) => !holds);
  const parts = [
    `\n${number}. ${say}`,
    ...(needsLines && lines.length > 0 && !view.quiet ? ["", ...lines.map((line) => `   ${line}`)] : []),
    ...(trace && !view.quiet ? ["", textOf(diagramOf(trace), columns, !view.terminal)] : []),
    "",
    ...found.map(({ that, holds }) => {
      return holds ? `   ${paint(view, "green", "✓")} ${that}` : `   ${paint(view, "red", "✗ check failed:")} ${that}`;
    }),
  ];
  return wrapped(colouredOnly(parts.join("\n")), view.columns);
}

function print(...lines: string[]): void {
  process.stdout.write(`${lines.join("\n")}\n`);
}

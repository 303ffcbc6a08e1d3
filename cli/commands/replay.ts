/** `ayes replay`: runs a recording again, node by node and turn by turn, and compares the results. */

import { messageOf } from "../../runtime/api/thrown.js";
import type { Difference, NodeReport, Rerun } from "../../runtime/history/rerun.js";
import { jsonLine } from "../statements/json.js";
import { counted } from "../terminal/amounts.js";
import type { Command } from "../terminal/command.js";
import { EXIT } from "../terminal/exit.js";
import { type OutputFlags, output } from "../terminal/options.js";
import { Problem } from "../terminal/problem.js";
import { table } from "../terminal/table.js";
import { harmless, type View, viewOf } from "../terminal/view.js";
import { entriesOf } from "./recording-file.js";

const HEADER = ["node", "lives", "turns", "unheard", "log", "keys", "in doubt", "data", "state"];

export function addReplay(program: Command): void {
  output(program.command("replay"))
    .summary("run a recording again, and see whether all comes to the same")
    .description(
      "Feeds each node what it was fed then, turn by turn, and compares what it records, writes and sends. Needs no cluster.",
    )
    .argument("<file>", "what `ayes record` or `ayes up --record` wrote")
    .examples("ayes replay run.ayes", "ayes replay run.ayes --json | tail -1")
    .exitCodes("0 all as recorded   1 something differs: the first of it   2 bad usage, or no recording")
    .runs(replay);
}

/** 0 if every turn recorded, wrote and sent the same; 1 with the first that did not. */
async function replay(path: string, flags: OutputFlags): Promise<number> {
  const view = viewOf(process.stdout, flags, "ayes ");
  const found = await rerun(path);
  if (!Array.isArray(found)) {
    process.stdout.write(`${view.json ? jsonLine({ same: false, ...found }) : harmless(differenceText(found))}\n`);
    return EXIT.refused;
  }
  process.stdout.write(view.json ? jsonOf(found) : `${reportText(view, found)}\n`);
  return EXIT.done;
}

async function rerun(path: string): Promise<Difference | NodeReport[]> {
  const { Rerun } = await import("../../runtime/history/rerun.js");
  let run: Rerun | undefined;
  for await (const entry of entriesOf(path)) {
    if (!run) run = begun(() => new Rerun(entry), path);
    else {
      const difference = run.take(entry);
      if (difference) return difference;
    }
  }
  run ??= begun(() => new Rerun(undefined), path);
  return run.finish();
}

function begun(make: () => Rerun, path: string): Rerun {
  try {
    return make();
  } catch (error) {
    throw new Problem(`${path} is no recording: ${messageOf(error)}`);
  }
}

function differenceText({ node, epoch, turn, what }: Difference): string {
  return `not the same: ${node}, incarnation ${epoch}, turn ${turn}: ${what}`;
}

function jsonOf(reports: readonly NodeReport[]): string {
  const lines = [...reports, { same: true, turns: turnsIn(reports), nodes: reports.length }];
  return lines.map((line) => `${jsonLine(line)}\n`).join("");
}

function reportText(view: View, reports: readonly NodeReport[]): string {
  const rows = reports.map(({ node, lives, turns, unheard, records, keys, inDoubt, data, state }) => {
    return [node, ...[lives, turns, unheard, records, keys, inDoubt.length].map(String), data, state];
  });
  const lines = [table(view, HEADER, rows)];
  const unheard = reports.reduce((sum, report) => sum + report.unheard, 0);
  if (view.terminal) {
    const turns = counted(turnsIn(reports), "turn");
    lines.push("", `${turns} of ${counted(reports.length, "node")}: every record, write and message as recorded`);
    if (unheard > 0)
      lines.push(`${unheard} crashes struck before the last turn could be told; replay went on after it`);
  }
  return lines.join("\n");
}

function turnsIn(reports: readonly NodeReport[]): number {
  return reports.reduce((sum, { turns }) => sum + turns, 0);
}

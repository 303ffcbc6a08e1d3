/** `ayes replay`: runs a recording again, node by node and turn by turn, and compares the results. */

import type { RecordingEntry } from "../../../runtime/api/cluster/recording.js";
import type { Difference, NodeReport, Rerun } from "../../../runtime/cluster/history/rerun.js";
import { jsonLine } from "../../statements/json.js";
import { counted } from "../../terminal/amounts.js";
import type { Command } from "../../terminal/command.js";
import { EXIT } from "../../terminal/exit.js";
import { type OutputFlags, output } from "../../terminal/options.js";
import { orProblem } from "../../terminal/problem.js";
import { table } from "../../terminal/table.js";
import { harmless, type View, viewOf } from "../../terminal/view.js";
import { entriesOf } from "./recording-file.js";

const HEADER = ["node", "lives", "turns", "unheard", "log", "keys", "in doubt", "data", "state"];

export function addReplay(program: Command): void {
  output(program.command("replay"))
    .summary("replay a recording and check that the results match")
    .description(
      "Gives each node its recorded inputs, one turn (processing step) at a time, and compares its log records, " +
        "writes and messages with the recording. No running cluster is needed.",
    )
    .argument("<file>", "a recording from `ayes record` or `ayes up --record`")
    .examples("ayes replay run.ayes", "ayes replay run.ayes --json | tail -1")
    .exitCodes(
      "0 the replay matches the recording   1 the replay differs (the first difference is shown)   2 invalid " +
        "usage, or the file is not a recording",
    )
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
  const { Rerun } = await import("../../../runtime/cluster/history/rerun.js");
  const begin = (first?: RecordingEntry) => orProblem(`${path} is not a recording`, () => new Rerun(first));
  let run: Rerun | undefined;
  for await (const entry of entriesOf(path)) {
    if (!run) run = begin(entry);
    else {
      const difference = run.take(entry);
      if (difference) return difference;
    }
  }
  return (run ?? begin()).finish();
}

function differenceText({ node, epoch, turn, what }: Difference): string {
  return `the replay differs at ${node}, incarnation ${epoch}, turn ${turn}: ${what}`;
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
    lines.push(
      "",
      `${turns} of ${counted(reports.length, "node")}: every log record, write and message matches the recording`,
    );
    if (unheard > 0)
      lines.push(
        `${unheard} ${unheard === 1 ? "crash" : "crashes"} kept a node's last turns from being recorded ` +
          '("unheard"). The replay continued from the restart',
      );
  }
  return lines.join("\n");
}

function turnsIn(reports: readonly NodeReport[]): number {
  return reports.reduce((sum, { turns }) => sum + turns, 0);
}

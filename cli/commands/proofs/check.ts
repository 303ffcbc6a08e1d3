/** `ayes check`: reads a history and says whether it is strictly serializable. */

import { shortened } from "../../../runtime/support/text.js";
import type { Anomaly, ShownOperation, Verdict } from "../../prove/history/verdict.js";
import { jsonLine } from "../../statements/json.js";
import { counted } from "../../terminal/amounts.js";
import type { Command } from "../../terminal/command.js";
import { EXIT } from "../../terminal/exit.js";
import { type OutputFlags, type RemoteFlags, remote } from "../../terminal/options.js";
import { table } from "../../terminal/table.js";
import { harmless, paint, type View, viewOf } from "../../terminal/view.js";
import { keepingDashes } from "../statements.js";

const ABOUT = [
  "With one argument, checks whether a recorded history of client operations is strictly serializable. " +
    "If it is not, names each anomaly and shows the smallest part of the history that has it.",
  "Each line of a history has this form:\n" +
    '  {"process":0,"type":"invoke|ok|fail|info","f":"get|put|delete|txn",\n   "key":"x","value":1,"time":12}',
  'The value of a txn is a list of the steps ["r",KEY,VALUE], ["w",KEY,VALUE], ["append",KEY,VALUE] and ' +
    '["scan",PREFIX,[[KEY,VALUE],...]]. The order of the lines is the real-time order. "fail" means that the ' +
    'operation did not happen. "info" means that it may take effect at any later time, or never. ' +
    'A put can have "ttlMs", if "time" is in milliseconds.',
  "With several arguments, checks a condition on a key in a running cluster, like `check` at the prompt.",
].join("\n\n");

export function addCheck(program: Command): void {
  const command: Command = remote(keepingDashes(program.command("check")))
    .summary("check a recorded history, or a condition on a key")
    .usage("FILE | KEY exists|absent|equals VALUE|version ID [options]")
    .description(ABOUT)
    .argument("<words...>", "a history file in JSON Lines (- for standard input), or a condition on a key")
    .examples("ayes bench --history run.jsonl", "ayes check run.jsonl", "ayes check a exists")
    .exitCodes("0 no anomaly found   1 not strictly serializable   2 invalid usage, or the file is not a history")
    .runs(async (words: string[], flags: RemoteFlags) => {
      const [word = "", ...rest] = words.filter((given) => given !== "--");
      if (rest.length === 0) return check(word, flags);
      const { runWords } = await import("../run-statement.js");
      return runWords(["check", ...words], flags, command);
    });
}

/** Checks a file, or the standard input for `-`. Returns 0 for a good history and 1 for one with an anomaly. */
async function check(file: string, flags: OutputFlags): Promise<number> {
  const [{ checkHistory }, { readHistory }] = await Promise.all([
    import("../../prove/history/check.js"),
    import("../../prove/history/read.js"),
  ]);
  const verdict = checkHistory(await readHistory(file));
  const text = flags.json ? jsonLine(verdict) : verdictText(viewOf(process.stdout, flags, "ayes "), verdict);
  process.stdout.write(`${text}\n`);
  return verdict.valid ? EXIT.done : EXIT.refused;
}

function verdictText(view: View, verdict: Verdict): string {
  const { operations, keys, processes, seconds, anomalies, valid, exact } = verdict;
  const counts = [counted(operations, "operation"), `on ${counted(keys, "key")}`].join(" ");
  const size = `${counts}, ${counted(processes, "process", "es")}, ${seconds.toFixed(1)} s`;
  if (!valid) {
    const title = paint(view, "red", "not strictly serializable");
    return [`${title}: ${size}`, ...anomalies.map((anomaly) => anomalyText(view, anomaly))].join("\n\n");
  }
  if (exact) return `${paint(view, "green", "strictly serializable")}: ${size}`;
  const unsure = "The search for a serial order was abandoned for some keys. Their dependencies contain no cycle.";
  return `${paint(view, "yellow", "no anomaly found")}: ${size}\n${unsure}`;
}

function anomalyText(view: View, { name, explanation, operations, cycle }: Anomaly): string {
  const rows = operations.map((operation) => [
    String(operation.line),
    String(operation.process),
    span(operation),
    harmless(request(operation)),
  ]);
  const edges = cycle.map(({ kind, why }) => `  ${kind}: ${harmless(why)}`);
  const parts = table(view, ["line", "process", "time", "operation"], rows);
  return [`${paint(view, "bold", name)}: ${explanation}`, parts, ...(edges.length > 0 ? ["cycle", ...edges] : [])].join(
    "\n",
  );
}

function span({ invokedAt, endedAt, ended }: ShownOperation): string {
  if (endedAt === undefined) return `${invokedAt} to ? (${ended})`;
  return `${invokedAt} to ${endedAt}${ended === "ok" ? "" : ` (${ended})`}`;
}

const REQUEST_MOST = 200;

function request({ f, key, value, ended }: ShownOperation): string {
  const name = key === undefined ? "" : ` ${JSON.stringify(key)}`;
  const read = f === "get" && ended === "ok" ? " =" : "";
  const shown = value === undefined || (f === "get" && ended !== "ok") ? "" : ` ${JSON.stringify(value)}`;
  return shortened(`${f}${name}${read}${shown}`, REQUEST_MOST);
}

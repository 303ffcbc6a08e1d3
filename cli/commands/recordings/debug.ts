/** `ayes debug`: shows the history of a cluster that does not run, from its logs or from a recording. */

import { resolve } from "node:path";
import type { Trace, TraceSummary } from "../../../runtime/api/cluster/tracing.js";
import type { Key } from "../../../runtime/api/composite-keys.js";
import { AyesError, withoutAdvice } from "../../../runtime/api/errors.js";
import { liveNoteIn } from "../../../runtime/cluster/data-folder/lock-note.js";
import type {
  History,
  Past,
  PastDoubt,
  PastLock,
  PastMoment,
  PastNode,
  PastValue,
} from "../../../runtime/cluster/history/types.js";
import { compact } from "../../../runtime/support/defined-properties.js";
import { shown } from "../../statements/families/status.js";
import { jsonLine } from "../../statements/json.js";
import { shellPrinter } from "../../statements/printer.js";
import { counted } from "../../terminal/amounts.js";
import type { Command } from "../../terminal/command.js";
import { folderInUse } from "../../terminal/engine.js";
import { EXIT } from "../../terminal/exit.js";
import { count, none, type OutputFlags, output, port } from "../../terminal/options.js";
import { isFile } from "../../terminal/place.js";
import { Problem } from "../../terminal/problem.js";
import { stopSignal } from "../../terminal/signals.js";
import { table } from "../../terminal/table.js";
import { colouredOnly, harmless, paint, type View } from "../../terminal/view.js";
import { printReady } from "../page-link.js";
import { servePast } from "../serving.js";
import { entriesOf } from "./recording-file.js";

type DebugFlags = OutputFlags & {
  at?: number;
  step?: number;
  key?: string;
  limit: number;
  replica?: string;
  transactions?: boolean;
  outcome?: TraceSummary["outcome"];
  trace?: string;
  port?: number;
};

export function addDebug(program: Command): void {
  output(program.command("debug"))
    .summary("inspect a stopped or crashed cluster, or a recording")
    .description(
      "Shows the last state of each node, the in-doubt transactions, and what each node's log records about them. " +
        "It can also show the keys as they were after any commit or, in a recording, after any turn (one processing " +
        "step of a node). This command changes nothing. The data folder must not be in use.",
    )
    .argument("<folder or file>", "a data folder, or a recording from `ayes record`")
    .option("--at <position>", "show the keys as they were after the commit at this position", none)
    .option("--step <n>", "show the keys as they were after this many commits, or turns of a recording", none)
    .option("--key <prefix>", "show only keys with this prefix")
    .option("--replica <node>", "for a recording: the replica whose keys to show")
    .option("--transactions", "list the transactions, newest first")
    .choice("--outcome <name>", "list only transactions with this outcome", ["committed", "aborted", "undecided"])
    .option("--trace <id>", "draw one transaction, from its trace or from the logs")
    .option("--port <port>", "serve the dashboard with a time slider on this port, or 0 for any free port", port)
    .option("--limit <n>", "maximum number of keys or transactions to show", count, 100)
    .examples(
      "ayes debug ./ayes-data",
      "ayes debug ./ayes-data --transactions --outcome undecided",
      "ayes debug ./ayes-data --at 17 --key accounts/",
      "ayes debug run.ayes --step 250",
      "ayes debug ./ayes-data --port 0",
    )
    .exitCodes(
      "0 everything was readable   1 a node's storage is damaged (the rest is still shown)   2 invalid usage, or " +
        "the data folder is in use   3 no cluster found",
    )
    .runs(debug);
}

/** Shows one thing and ends, or serves the dashboard on it. 1 if a store is damaged: what is right is shown all the same. */
async function debug(place: string, flags: DebugFlags): Promise<number> {
  if (flags.trace !== undefined && flags.port === undefined) return showTrace(place, flags.trace, flags);
  const history = await historyOf(place).catch((error: unknown) => withUrl(error, place));
  if (flags.port === undefined) show(history, flags);
  else await serve(history, flags.port, flags);
  return codeOf(history.past.nodes);
}

async function historyOf(place: string): Promise<History> {
  if (isFile(place)) {
    const { historyOfRecording } = await import("../../../runtime/cluster/history/recorded-history.js");
    return historyOfRecording(place, entriesOf(place));
  }
  const { historyOfFolder } = await import("../../../runtime/cluster/history/folder-history.js");
  return historyOfFolder(resolve(place));
}

/** Finds one transaction, and the nodes whose logs have it: of a folder without reading all of it. */
async function traceIn(place: string, txn: string): Promise<{ trace: Trace; nodes: readonly PastNode[] }> {
  if (isFile(place)) {
    const history = await historyOf(place);
    return { trace: history.trace(txn), nodes: history.past.nodes };
  }
  const { traceOfFolder } = await import("../../../runtime/cluster/history/folder-history.js");
  return traceOfFolder(resolve(place), txn);
}

async function showTrace(place: string, txn: string, flags: DebugFlags): Promise<number> {
  const { trace, nodes } = await traceIn(place, txn).catch((error: unknown) => withUrl(error, place));
  shellPrinter(flags).show({ kind: "trace", trace });
  return codeOf(nodes);
}

function codeOf(nodes: readonly PastNode[]): number {
  return nodes.every(({ problems }) => problems.length === 0) ? EXIT.done : EXIT.refused;
}

function show(history: History, flags: DebugFlags): void {
  const printer = shellPrinter(flags);
  const { view } = printer;
  const { transactions, outcome, limit, at, step, key, replica } = flags;
  if (transactions || outcome !== undefined) {
    const traces = history.transactions({ limit, ...(outcome !== undefined && { outcome }) });
    return printer.show({ kind: "traces", traces, isFiltered: outcome !== undefined });
  }
  if (at === undefined && step === undefined && key === undefined) {
    process.stdout.write(`${view.json ? jsonLine(history.past) : pastText(view, history.past)}\n`);
    return;
  }
  const { steps } = history.past;
  const query = { step: step ?? (at === undefined ? steps : history.stepAt(at)), limit };
  const moment = history.at({ ...query, ...compact({ prefix: key, replica }) });
  process.stdout.write(`${view.json ? jsonLine(moment) : momentText(view, moment, history.past)}\n`);
}

/** Serves the dashboard until a signal comes. */
async function serve(history: History, port: number, { json }: DebugFlags): Promise<void> {
  const stopping = stopSignal();
  const served = await servePast(history, port);
  await printReady(served.url, json);
  await stopping;
  await served.close();
}

/** Names the URL of the cluster that has the folder open. */
async function withUrl(error: unknown, folder: string): Promise<never> {
  if (!(error instanceof AyesError) || error.code !== "in-use") throw error;
  const where = liveNoteIn(folder)?.url;
  if (where === undefined) throw folderInUse(error, folder);
  throw new Problem(`${withoutAdvice(error)}. Inspect the running cluster at ${where}`);
}

const NODE_HEADER = ["node", "role", "store", "epoch", "log", "locks", "position", "lacks"];
const NODE_HEADER_RECORDED = ["node", "role", "state", "epoch", "turn", "locks", "keys"];
const COLOURS: Readonly<Record<string, "green" | "yellow">> = { whole: "green", up: "green", unknown: "yellow" };

function pastText(view: View, past: Past): string {
  const { place, cluster, protocol, membership, nodes, inDoubt, locks } = past;
  const voters = membership === "all" ? "all replicas vote" : "the in-sync replicas (up-set) vote";
  const [span, drawn, doubts] = [spanText(past), nodesText(view, past, nodes), doubtsText(view, inDoubt)];
  const parts = [
    `${paint(view, "bold", cluster)}  ${protocol}  ${voters}  ${place}`,
    ...[span, "", drawn, ...problems(nodes), "", doubts],
    ...(locks.length > 0 ? ["", locksText(view, locks)] : []),
  ];
  return harmlessly(view, parts.join("\n"));
}

function momentText(view: View, { step, event, nodes, values, next, locks, inDoubt }: PastMoment, past: Past) {
  const unit = past.source === "logs" ? "commit" : "turn";
  const place = event?.position === undefined ? "" : `, position ${event.position}`;
  const said = event ? `${place}: ${event.text}` : ": before the first one";
  const rows = values.map((value) => [named(value.key), ...contentOf(value)]);
  const drawn = nodesText(view, past, nodes);
  const parts = [
    `after ${unit} ${step} of ${past.steps}${said}`,
    ...["", drawn],
    ...(inDoubt && inDoubt.length > 0 ? ["", doubtsText(view, inDoubt)] : []),
    ...(locks && locks.length > 0 ? ["", locksText(view, locks)] : []),
    "",
    rows.length > 0 ? table(view, ["key", "value", "version"], rows) : "no keys",
    ...(next === undefined ? [] : [`more keys follow, starting at ${named(next)}. Use --limit or --key to see them`]),
  ];
  return harmlessly(view, parts.join("\n"));
}

function spanText({ source, steps, first, last, complete }: Past): string {
  if (source === "recording") return `recorded ${counted(steps, "turn")}`;
  if (steps === 0) return complete ? "nothing was ever committed" : "the logs no longer contain any commit";
  const span = `${counted(steps, "commit")}, at positions ${first} to ${last}`;
  return complete
    ? `${span} (the complete history)`
    : `${span}. Earlier values are known only for keys that these commits did not change`;
}

function nodesText(view: View, { source }: Past, nodes: readonly PastNode[]): string {
  const isRecorded = source === "recording";
  const rows = nodes.map(({ id, role, state, epoch, records, locks, position, lacks, turn, keys }) => {
    const counts = isRecorded ? [epoch, turn, locks, keys] : [epoch, records, locks, position, lacks];
    return [id, role, paint(view, COLOURS[state] ?? "red", state), ...counts.map(shown)];
  });
  return table(view, isRecorded ? NODE_HEADER_RECORDED : NODE_HEADER, rows);
}

function problems(nodes: readonly PastNode[]): string[] {
  return nodes.flatMap(({ id, problems: found }) => found.map((problem) => `  ${id}: ${problem}`));
}

function doubtsText(view: View, doubts: readonly PastDoubt[]): string {
  if (doubts.length === 0) return "no transaction in doubt";
  const rows = doubts.map(({ txn, at, keys, waitingFor, logs }) => {
    const said = Object.entries(logs).map(([node, says]) => `${node}: ${says}`);
    return [txn, new Date(at).toISOString(), keys.map(named).join(" "), waitingFor.join(","), said.join(", ")];
  });
  return table(view, ["in doubt", "since", "keys", "waiting for", "what logs prove"], rows);
}

function locksText(view: View, locks: readonly PastLock[]): string {
  const rows = locks.map(({ node, txn, writes, reads }) => {
    return [node, txn, writes.map(named).join(" "), reads.map(named).join(" ")];
  });
  return table(view, ["locked at", "by", "writes", "reads"], rows);
}

function contentOf(found: PastValue): [string, string] {
  switch (found.state) {
    case "present": {
      const { value, version } = found;
      return [value instanceof Uint8Array ? `${value.length} bytes` : JSON.stringify(value), version];
    }
    case "absent":
      return ["-", "-"];
    case "unknown":
      return ["no longer known", "-"];
  }
}

function named(key: Key): string {
  return typeof key === "string" && key.startsWith("file ") ? key : JSON.stringify(key);
}

/** Escapes control characters; those for colours stay if the view has colours. */
function harmlessly(view: View, text: string): string {
  return view.colour ? colouredOnly(text) : harmless(text);
}

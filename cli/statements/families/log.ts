/** `log`: the newest transactions in a node's write-ahead log, and which of them a restart would have to finish. */

import { isLast, isPassing, type LogRecord, roleOf } from "../../../actors/record.js";
import { reasonText, type Why } from "../../../runtime/api/errors.js";
import { listed, plural } from "../../../runtime/support/text.js";
import { recordLabel } from "../../diagram/terms.js";
import { harmlessTable } from "../../terminal/table.js";
import { harmless, paint, type Shown, type View } from "../../terminal/view.js";
import { wrapped } from "../../terminal/width.js";
import { jsonLine } from "../json.js";
import { integerOf } from "../parsing/arguments.js";
import type { Family } from "../statement-family.js";
import type { LogContext, Story } from "./log-context.js";

export type LogStatement = { kind: "log"; node: string; limit: number };

/** Only a terminal shows the `context`. */
export type LogReply = { kind: "log"; records: object[]; context?: LogContext };

/** The least width of the last column. */
const ROOM_LEAST = 30;
const REPLACED = "A record in parentheses has been replaced by the next one. Only the trace still has it.";

export const LOG = {
  commands: {
    log: {
      usage: "log NODE [N]",
      says: "show the last N records of a node's write-ahead log (20 by default)",
      details: [
        "prepare     the node has voted yes. It holds the writes and the locks until it learns the outcome",
        "pre-commit  in three-phase commit, the node knows that all have voted yes",
        "commit      the transaction has committed. At a replica, this record replaces the prepare record",
        "abort       the transaction has aborted",
        "end         all replicas have acknowledged the commit. This record replaces the coordinator's commit record",
        "",
        REPLACED,
        "A transaction is marked UNFINISHED if the node would have to act on it after a restart.",
        "A coordinator has no record of a commit whose client has counted the votes, as applications normally do.",
        "Only a prepare record holds values. Other operations come from the traces or the recent changes.",
        "The log of a node that is down is read from its disk. A pipe gets only the records, as JSON.",
      ],
      examples: ["log n1", "log c1 5"],
      names: "node",
      parse: (input) => {
        const node = input.text("the node");
        const limit = input.takeAny();
        return { kind: "log", node, limit: limit ? integerOf(limit, "the number of records", 1) : 20 };
      },
    },
  },
  handlers: {
    log: async ({ node, limit }, session) => {
      const cluster = await session.cluster();
      const records = await cluster.log(node, limit);
      if (!session.isAtTerminal) return { kind: "log", records };
      const { contextOf } = await import("./log-context.js");
      return { kind: "log", records, context: await contextOf(cluster, node, records as LogRecord[], limit) };
    },
  },
  outputs: { log: { text: logText, json: ({ records }) => records } },
} satisfies Family<LogStatement, LogReply>;

function logText(view: View, { records, context }: LogReply): Shown {
  const remarks = [...(records.length === 0 ? ["the log is empty"] : []), ...remarksOn(view, context)];
  const remark = remarks.length > 0 && { remark: paint(view, "dim", remarks.join("\n")) };
  if (records.length === 0) return { ...remark };
  if (!view.terminal) return { result: records.map((record) => jsonLine(record)).join("\n") };
  const byTransaction = Map.groupBy(records as LogRecord[], (record) => ("txn" in record ? record.txn : record));
  const entries = [...byTransaction].map(([txn, own]) =>
    typeof txn === "string" ? entryOf(txn, own, context?.stories.get(txn)) : entryOf("-", own),
  );
  const widest = (column: number) => Math.max("transaction".length, ...entries.map((one) => one[column]?.length ?? 0));
  const room = view.columns && Math.max(ROOM_LEAST, view.columns - widest(0) - widest(1) - 4);
  const rows = entries.flatMap(([txn = "", names = "", ...texts]) => {
    const lines = wrapped(texts.map(harmless).join("\n") || "-", room);
    return lines.split("\n").map((line, index) => (index === 0 ? [txn, names, line] : ["", "", line]));
  });
  // Without the terminal's width, the table neither folds its rows nor takes out a column that is the same in all of them.
  const result = harmlessTable({ ...view, columns: undefined }, ["transaction", "records", "operations"], rows);
  return { result, ...remark };
}

/** The id, the names of the records, and then the operations and the notes on the records. */
function entryOf(txn: string, records: readonly LogRecord[], story?: Story): string[] {
  const replaced = (story?.replaced ?? []).map((record) => `(${recordLabel(record)})`);
  const unfinished = unfinishedIn(records);
  const notes = records.map((record) =>
    unfinished.has(record) ? `UNFINISHED: a restart would ${dutyOf(record)}` : noteOf(record),
  );
  const texts = new Set([story?.operations ?? "", ...notes].filter(Boolean));
  return [txn, [...replaced, ...records.map(recordLabel)].join(" "), ...texts];
}

function remarksOn(view: View, context: LogContext | undefined): string[] {
  if (!context) return [];
  const { node, isDown, stories, bypassed, replica } = context;
  return [
    isDown && `${node} is down or does not respond. This is the log on its disk.`,
    [...stories.values()].some(({ replaced }) => replaced.length > 0) && REPLACED,
    bypassed > 0 &&
      `${node} has no record of ${plural(bypassed, "recent commit")}, because writes of applications normally need no coordinator. See: ${view.prefix}log ${replica}`,
  ].filter((line) => typeof line === "string");
}

/** Finds the latest record of each transaction that has no final record yet. A node can have two roles in one transaction. */
function unfinishedIn(records: readonly LogRecord[]): Set<LogRecord> {
  const open = new Map<string, LogRecord>();
  for (const record of records) {
    if (!("txn" in record) || record.kind === "regrouped") continue;
    const name = `${roleOf(record)} ${record.txn}`;
    if (isLast(record) || !isPassing(record) || record.kind === "mismatched") open.delete(name);
    else open.set(name, record);
  }
  return new Set(open.values());
}

function dutyOf(record: LogRecord): string {
  switch (record.kind) {
    case "decided":
      return `send COMMIT to ${listed(record.participants.toSorted())}`;
    case "claimed":
      return "propose the commit to the external decision log again";
    case "forced":
      return "ask for the real outcome";
    case "prepared":
      if (record.membership) return "keep the locks and ask the other nodes";
      if (record.way === "store") return "keep the locks and ask the deciding database";
      return `keep the locks and ask ${record.until === undefined ? record.coordinator : "the external decision log"}`;
    default:
      return "ask the other nodes for the outcome";
  }
}

function noteOf(record: LogRecord): string {
  switch (record.kind) {
    case "regrouped":
      return record.group.join(" ");
    case "survived":
      return record.up.join(" ");
    case "forgotten":
      return plural(record.txns.length, "old outcome");
    case "forced":
      return record.reason;
    case "mismatched":
      return `the transaction really ${record.real.outcome}`;
    default:
      return "why" in record && record.why ? reasonText(record.why as Why) : "";
  }
}

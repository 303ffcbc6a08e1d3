/** `log`: the newest records of a node's write-ahead log, and which of them a restart would have to finish. */

import { isLast, isPassing, type LogRecord, roleOf } from "../../../actors/record.js";
import type { Cluster } from "../../../runtime/api/cluster/cluster.js";
import { causeOf, type Why } from "../../../runtime/api/errors.js";
import { LIMITS } from "../../../runtime/api/limits.js";
import type { Key } from "../../../runtime/api/operations.js";
import { positionText } from "../../../runtime/encoding/positions.js";
import { coreKey, shownLocks } from "../../../runtime/encoding/user-keys.js";
import { listed, plural, shortened } from "../../../runtime/support/text.js";
import { recordLabel } from "../../diagram/terms.js";
import { harmlessTable } from "../../terminal/table.js";
import type { Shown, View } from "../../terminal/view.js";
import { jsonLine } from "../json.js";
import { integerOf } from "../parsing/arguments.js";
import type { Family } from "../statement-family.js";

export type LogStatement = { kind: "log"; node: string; limit: number };

/** The keys and files of a transaction. */
type Subjects = { keys: readonly Key[]; files?: readonly string[] };

/** `subjects` is by transaction id. Only a prepare record holds keys itself, and the outcome replaces that record. */
export type LogReply = { kind: "log"; records: object[]; subjects?: ReadonlyMap<string, Subjects> };

const NAMES_SHOWN = 3;
/** The traces also list transactions that left no record at this node. */
const MORE_TRACES = 100;
/** The changes end before the oldest in-doubt transaction, so a request for later ones would wait. */
const CHANGES_DEADLINE_MS = 200;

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
        "A record is marked UNFINISHED if the node would have to act on it after a restart.",
        "Keys that the log no longer holds come from the traces or the recent changes. A pipe gets the records as JSON.",
      ],
      examples: ["log n1", "log n1 5"],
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
      return { kind: "log", records, subjects: await subjectsOf(records as LogRecord[], cluster) };
    },
  },
  outputs: { log: { text: logText, json: ({ records }) => records } },
} satisfies Family<LogStatement, LogReply>;

/** The log must be readable while the cluster is in trouble, so a source that fails only leaves keys unknown. */
async function subjectsOf(records: readonly LogRecord[], cluster: Cluster): Promise<Map<string, Subjects>> {
  const traces = await cluster.tracing
    .traces({ limit: Math.min(LIMITS.traces, records.length + MORE_TRACES) })
    .catch(() => []);
  const subjects = new Map<string, Subjects>(traces.map((trace) => [trace.txn, trace]));
  for (const record of records) {
    if (record.kind !== "prepared") continue;
    subjects.set(record.txn, shownLocks([...record.writes.map(({ key }) => key), ...record.reads].map(coreKey)));
  }
  const positions = records.flatMap((record) =>
    "outcome" in record && record.position && !subjects.has(record.txn) ? [record.position] : [],
  );
  if (positions.length === 0) return subjects;
  for (const [txn, keys] of await changedKeys(Math.min(...positions), records.length, cluster).catch(() => [])) {
    if (!subjects.has(txn)) subjects.set(txn, { keys });
  }
  return subjects;
}

async function changedKeys(first: number, count: number, cluster: Cluster): Promise<[string, Key[]][]> {
  const since = positionText((await cluster.status()).cluster, first - 1);
  const limit = Math.min(LIMITS.changes, count);
  const { events } = await cluster.changes({ since, limit, deadlineMs: CHANGES_DEADLINE_MS });
  return events.map(({ txn, changes }) => [txn, changes.map(({ key }) => key)]);
}

function logText(view: View, { records, subjects }: LogReply): Shown {
  if (records.length === 0) return { remark: "the log is empty" };
  if (!view.terminal) return { result: records.map((record) => jsonLine(record)).join("\n") };
  const unfinished = unfinishedIn(records as LogRecord[]);
  const rows = (records as LogRecord[]).map((record) => {
    const txn = "txn" in record ? record.txn : undefined;
    const note = unfinished.has(record) ? `UNFINISHED: a restart would ${dutyOf(record)}` : noteOf(record);
    return [txn ?? "-", recordLabel(record), namesOf(subjects?.get(txn ?? "")), note];
  });
  // Without the terminal's width, the table neither folds its rows nor takes out a column that is the same in all of them.
  return { result: harmlessTable({ ...view, columns: undefined }, ["transaction", "record", "keys", ""], rows) };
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
      return "why" in record && record.why ? causeOf(record.why as Why) : "";
  }
}

function namesOf({ keys, files = [] }: Subjects = { keys: [] }): string {
  const names = [...keys.map((key) => JSON.stringify(key)), ...files.map((path) => `file ${JSON.stringify(path)}`)];
  // One long name would widen the column in every line.
  const shown = names.slice(0, NAMES_SHOWN).map((name) => shortened(name));
  const more = names.length > NAMES_SHOWN ? ` and ${names.length - NAMES_SHOWN} more` : "";
  return `${shown.join(" ")}${more}` || "-";
}

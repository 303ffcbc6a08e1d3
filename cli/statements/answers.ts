/** Output of `ayes run --clients`: a line for each answer, and a summary. */

import { explain } from "../../runtime/api/errors.js";
import type { Key, Value } from "../../runtime/api/operations.js";
import { plural } from "../../runtime/support/text.js";
import type { Failure } from "../terminal/exit.js";
import { countsText, total } from "../terminal/measurements.js";
import { harmless, paint, type View } from "../terminal/view.js";
import type { Answer } from "./client.js";
import { failureFacts } from "./failure.js";
import { textIn } from "./families/files.js";
import { jsonLine, valueLine } from "./json.js";
import { jsonLines, type Reply } from "./reply.js";
import type { Summary } from "./tally.js";

/** A line of five fields: client, place of the statement, outcome, transaction, and the value or reason. */
export function answerText(view: View, { client, file, line, reply }: Answer): string {
  const { outcome, txn = "-", says } = fieldsOf(reply);
  const plain = (field: string): string => harmless(field).replaceAll(/[\t\n]/g, " ");
  const shown = paint(view, STYLES[outcome] ?? "dim", outcome);
  const fields = [`client ${client}`, plain(`${file}:${line}`), shown, plain(txn)];
  return [...fields, ...(says === undefined ? [] : [plain(says)])].join(view.terminal ? "  " : "\t");
}

/** The same as an object. */
export function answerFacts({ client, file, line, text, reply, tookMs }: Answer): object {
  const { outcome, txn } = fieldsOf(reply);
  return {
    client,
    file,
    line,
    ...(text !== undefined && { statement: text }),
    outcome,
    ...(txn !== undefined && { txn }),
    ...detailsOf(reply),
    ms: Number(tookMs.toFixed(2)),
  };
}

type Fields = { outcome: string; txn?: string | undefined; says?: string };

function fieldsOf(reply: Reply): Fields {
  switch (reply.kind) {
    case "result": {
      const { outcome, txn } = reply.result;
      return "why" in reply.result ? { outcome, txn, says: explain(reply.result.why) } : { outcome, txn };
    }
    case "read": {
      const { key, value, version } = reply.read;
      if (value === undefined) return { outcome: "not-found", says: jsonLine(key) };
      return { outcome: "read", txn: version, says: valueLine(value) };
    }
    case "file": {
      const { file, bytes } = reply;
      const says = (bytes && textIn(bytes)) ?? `<${file.size} bytes>`;
      return { outcome: "read", txn: file.version, says };
    }
    case "reads":
      return { outcome: "read", says: pairs(reply.reads) };
    case "scan":
      return { outcome: "read", says: pairs(reply.page.entries) };
    case "outcome":
      return { outcome: reply.answer.outcome, txn: reply.answer.txn };
    case "note":
      return { outcome: "noted", says: reply.text };
    case "failed":
      return {
        outcome: isNotFound(reply.error) ? "not-found" : "error",
        says: "code" in reply.error ? explain(reply.error.why) : reply.error.message,
      };
    default:
      return { outcome: "done", says: jsonLines(reply).map(jsonLine).join(" ") };
  }
}

/** About a file; a key that does not exist is an answer, not a failure. */
function isNotFound(error: Failure): boolean {
  return "code" in error && error.code === "not-found";
}

function pairs(entries: readonly { key: Key; value: Value | undefined }[]): string {
  return entries.map(({ key, value }) => `${jsonLine(key)} ${value === undefined ? "-" : valueLine(value)}`).join(", ");
}

function detailsOf(reply: Reply): object {
  switch (reply.kind) {
    case "result":
      return { ...("why" in reply.result && { why: reply.result.why }), ...reply.account };
    case "failed":
      return failureFacts(reply.error);
    case "read":
    case "file":
    case "note":
      return Object.assign({}, ...jsonLines(reply));
    case "outcome":
      return "why" in reply.answer ? { why: reply.answer.why } : {};
    default:
      return { answer: jsonLines(reply) };
  }
}

const STYLES: Readonly<Record<string, "green" | "red" | "yellow">> = {
  committed: "green",
  aborted: "red",
  error: "red",
  unknown: "yellow",
  "not-found": "yellow",
};

export function summaryText(view: View, summary: Summary): string {
  const { clients, files, statements, of, seconds, committed, reads, notFound } = summary;
  const left = of - statements;
  const title = `${plural(clients, "client")}, ${plural(files, "file")}, ${plural(statements, "statement")}, ${seconds} s`;
  const parts = [
    `committed ${committed}`,
    ...(["aborted", "unknown", "errors"] as const).map((name) => `${name} ${byCode(summary[name])}`),
    ...(reads + notFound > 0 ? [`read ${reads}`, `not found ${notFound}`] : []),
    ...(left > 0 ? [`not issued ${left}`] : []),
  ];
  const pace = `${summary.committedPerSecond} commits/s, p50 ${summary.p50Ms} ms, p99 ${summary.p99Ms} ms`;
  return [paint(view, "bold", title), parts.join(", "), pace].join("\n");
}

function byCode(counts: Record<string, number>): string {
  return total(counts) === 0 ? "0" : `${total(counts)} (${countsText(counts)})`;
}

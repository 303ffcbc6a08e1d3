/** `ayes trace`: runs the statement `trace`, with filters for the list; or draws a picture in a file. */

import { writeFileSync } from "node:fs";
import type { TraceQuery } from "../../runtime/api/cluster/tracing.js";
import { compact } from "../../runtime/support/defined-properties.js";
import { diagramOf } from "../diagram/diagram.js";
import { svgOf } from "../diagram/svg.js";
import { exitCode, type Reply } from "../statements/reply.js";
import type { Session } from "../statements/session.js";
import type { Command } from "../terminal/command.js";
import { failureOf } from "../terminal/exit.js";
import { count, notNegative, type RemoteFlags, remote } from "../terminal/options.js";
import { orProblem, Problem } from "../terminal/problem.js";
import { savePage } from "./saved-page.js";

export type TraceFlags = RemoteFlags &
  Omit<TraceQuery, "olderThanMs"> & { svg?: string; html?: string; olderThan?: number };

export function addTrace(program: Command): void {
  remote(program.command("trace"))
    .summary("draw one transaction, or list recent transactions")
    .description(
      "The sequence diagram has one column per node and one row per message, log record and crash. " +
        "It also compares the transaction's cost with the theory.\n\n" +
        "Under light load, the latest 5,000 transactions are kept with all their messages, and most of them " +
        "survive a restart. Older transactions are reconstructed from the logs. " +
        "A participant on its own machine shows only what it has seen.",
    )
    .argument("[id]", "the transaction id. Omit it to list recent transactions")
    .option("--svg <file>", "save the diagram as an SVG file")
    .option("--html <file>", "save the transaction as an HTML page that plays it")
    .option("--limit <n>", "list at most this many transactions (default: 100)", count)
    .option("--id <part>", "list transactions whose id contains this text")
    .option("--key <part>", "list transactions with a key or file whose name contains this text")
    .option("--node <node>", "list transactions in which this node took part")
    .choice("--outcome <outcome>", "list transactions with this outcome", ["committed", "aborted", "undecided"])
    .option("--reason <part>", "list transactions whose abort reason contains this text")
    .option("--older-than <seconds>", "list transactions that started at least this long ago", notNegative)
    .examples(
      "ayes trace",
      "ayes trace --outcome aborted --reason conflict",
      "ayes trace 01JDXK7C9P3QZ5T0V8W4Y6A2BE",
      "ayes trace 01JDXK7C9P3QZ5T0V8W4Y6A2BE --html order.html",
    )
    .runs(trace);
}

export async function trace(txn: string | undefined, flags: TraceFlags): Promise<number> {
  const { withSession } = await import("./run-statement.js");
  return withSession(flags, async (session, printer) => {
    const reply = await replyTo(txn, flags, session).catch(
      (error: unknown): Reply => ({ kind: "failed", error: failureOf(error) }),
    );
    printer.show(reply);
    return exitCode(reply);
  });
}

async function replyTo(txn: string | undefined, flags: TraceFlags, session: Session): Promise<Reply> {
  const { svg, html, limit, id, key, node, outcome, reason, olderThan } = flags;
  const olderThanMs = olderThan === undefined ? undefined : olderThan * 1000;
  const query = compact({ limit, id, key, node, outcome, reason, olderThanMs });
  if (txn !== undefined && Object.keys(query).length > 0)
    throw new Problem("filters apply only to the list of transactions. Remove the filter or the transaction id");
  if (txn === undefined && (svg ?? html) !== undefined) {
    throw new Problem(
      `--${svg === undefined ? "html" : "svg"} requires a transaction id. ` +
        "Run `ayes trace` to list recent transactions",
    );
  }
  const reply = await session.run({ kind: "trace", txn, query });
  if (reply.kind !== "trace") return reply;
  if (html !== undefined) savePage(html, { title: `Transaction ${txn}`, traces: [reply.trace] });
  if (svg !== undefined) {
    const picture = svgOf(diagramOf(reply.trace));
    orProblem(`cannot write ${svg}`, () => writeFileSync(svg, picture));
  }
  if ((svg ?? html) === undefined) return reply;
  const files = compact({ svg, html });
  return { kind: "done", text: `saved to ${Object.values(files).join(" and ")}`, facts: { txn, ...files } };
}

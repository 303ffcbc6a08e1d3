/** `trace`: a picture of one transaction, or a list of the latest ones. */

import type { Trace, TraceQuery, TraceSummary } from "../../../runtime/api/cluster/tracing.js";
import { shortened } from "../../../runtime/support/text.js";
import { diagramOf } from "../../diagram/diagram.js";
import { summaryText } from "../../diagram/terms.js";
import { textOf } from "../../diagram/text.js";
import { harmlessTable } from "../../terminal/table.js";
import { harmless, type Shown, type View } from "../../terminal/view.js";
import { wrapped } from "../../terminal/width.js";
import type { Family } from "../statement-family.js";

/** Without an id it lists transactions: the latest ones, or those that `query` selects. */
export type TraceStatement = { kind: "trace"; txn: string | undefined; query?: TraceQuery };

export type TraceReply =
  { kind: "trace"; trace: Trace } | { kind: "traces"; traces: TraceSummary[]; isFiltered?: boolean };

/** Transactions that are listed when no id is given. */
const LISTED = 20;
/** Width on a pipe, which has none of its own. */
const COLUMNS = 120;
const KEYS_SHOWN = 3;
const KEYS_WIDTH_LEAST = 6;

export const TRACE = {
  commands: {
    trace: {
      usage: "trace [ID]",
      says: "draw a transaction's sequence diagram, or list recent ones",
      details: [
        "The diagram has one column per node and shows messages, log records, locks and crashes.",
        "Without ID, `trace` lists the latest transactions.",
      ],
      examples: ["trace", "trace 01JDXK7C9P3QZ5T0V8W4Y6A2BE"],
      names: "transaction",
      promptOnly: true,
      parse: (input) => ({ kind: "trace", txn: input.takeAny()?.text }),
    },
  },
  handlers: {
    trace: async ({ txn, query = { limit: LISTED } }, session) => {
      const { tracing } = await session.cluster();
      const isFiltered = Object.keys(query).some((name) => name !== "limit");
      if (txn === undefined) return { kind: "traces", traces: await tracing.traces(query), isFiltered };
      return { kind: "trace", trace: await tracing.trace(txn) };
    },
  },
  outputs: {
    trace: { text: (view, { trace }) => traceText(view, trace), json: ({ trace }) => [trace] },
    traces: {
      text: (view, { traces, isFiltered }) => tracesText(view, traces, isFiltered),
      json: ({ traces }) => traces,
    },
  },
} satisfies Family<TraceStatement, TraceReply>;

function traceText(view: View, trace: Trace): Shown {
  return { result: wrapped(harmless(textOf(diagramOf(trace), view.columns ?? COLUMNS, !view.terminal)), view.columns) };
}

function tracesText(view: View, traces: readonly TraceSummary[], isFiltered = false): Shown {
  if (traces.length === 0 && isFiltered) return { remark: "no transaction matches" };
  if (traces.length === 0)
    return { remark: "no transaction has been traced yet. Use `outcome ID` to look up an older one" };
  const rows = traces.map(({ txn, way, outcome, why, keys, files = [], tookMs, messages, forcedWrites, ...trace }) => {
    const protocol = way && view.terminal ? `${trace.protocol} ${way}` : trace.protocol;
    const names = [...keys.map((key) => JSON.stringify(key)), ...files.map((path) => `file ${JSON.stringify(path)}`)];
    const shown = names.length > KEYS_SHOWN ? [...names.slice(0, KEYS_SHOWN), `… ${names.length} in total`] : names;
    const took = tookMs === undefined ? "-" : `${tookMs.toFixed(1)} ms`;
    const word = summaryText({ ...trace, outcome, forcedWrites });
    // A script reads the outcome as the API names it.
    const [state, reason] = view.terminal ? [word, why?.code] : [outcome, trace.forced ? word : why?.code];
    return [txn, state, reason ?? "-", protocol, took, String(messages), String(forcedWrites), shown.join(" ")];
  });
  const header = [
    "transaction",
    "outcome",
    "why",
    "protocol",
    "took",
    "messages",
    view.terminal ? "flushed" : "forced",
    "keys",
  ];
  // A person sees the end of a list first.
  return { result: view.terminal ? fittedTable(view, header, rows.reverse()) : harmlessTable(view, header, rows) };
}

/** Cuts the keys in the last column until each row fits on one line. If no cut achieves that, the keys stay whole. */
function fittedTable(view: View, header: readonly string[], rows: readonly string[][]): string {
  for (let most = view.columns ?? 0; most >= KEYS_WIDTH_LEAST; most -= 1) {
    const cut = rows.map((row) => row.with(-1, shortened(row.at(-1) ?? "", most)));
    const text = harmlessTable(view, header, cut);
    if (!text.includes("\n ")) return text;
  }
  return harmlessTable(view, header, rows);
}

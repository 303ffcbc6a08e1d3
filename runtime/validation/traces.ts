/** Checks queries for traces, and finds the transactions that fit one. */

import type { TraceQuery, TraceSummary } from "../api/cluster/tracing.js";
import { explain, reasonText } from "../api/errors.js";
import { DEFAULT_ENTRIES, LIMITS } from "../api/limits.js";
import { transactionOf } from "../encoding/batch-ids.js";
import { checkChoice, mustBe } from "./expectations.js";
import { checkInteger, checkMs } from "./numbers.js";
import { requireObject } from "./transactions.js";

type CheckedTraceQuery = TraceQuery & { limit: number };

const TEXTS = ["id", "key", "node", "reason"] as const;

/** Checks a query, and fills in its limit. Throws `invalid`. */
export function checkTraceQuery(query: unknown = {}): CheckedTraceQuery {
  const asked = requireObject(query, "the query", [...TEXTS, "limit", "olderThanMs", "outcome", "internal"]);
  for (const name of TEXTS) {
    if (asked[name] !== undefined && typeof asked[name] !== "string") throw mustBe(name, "a string", asked[name]);
  }
  const { limit, olderThanMs, outcome, internal } = asked;
  if (internal !== undefined && typeof internal !== "boolean") throw mustBe("internal", "true or false", internal);
  if (limit !== undefined) checkInteger(limit, "limit", 0, LIMITS.traces);
  if (olderThanMs !== undefined) checkMs(olderThanMs, "olderThanMs", 0, Number.MAX_SAFE_INTEGER);
  if (outcome !== undefined) checkChoice(outcome, ["committed", "aborted", "undecided"], "outcome");
  return { limit: DEFAULT_ENTRIES, ...asked } as CheckedTraceQuery;
}

export function fitsTraceQuery(summary: TraceSummary, asked: TraceQuery, now: number): boolean {
  const { id, key, node, outcome, reason, olderThanMs } = asked;
  const names = [
    ...summary.keys.map((one) => (typeof one === "string" ? one : JSON.stringify(one))),
    ...(summary.files ?? []),
  ];
  return (
    (asked.internal !== false || !summary.internal) &&
    (id === undefined || summary.txn.includes(transactionOf(id))) &&
    (key === undefined || names.some((name) => name.includes(key))) &&
    (node === undefined || summary.nodes.includes(node)) &&
    (outcome === undefined || summary.outcome === outcome) &&
    (reason === undefined ||
      (summary.why !== undefined &&
        `${summary.why.code} ${explain(summary.why)} ${reasonText(summary.why)}`.includes(reason))) &&
    (olderThanMs === undefined || now - summary.startedAt > olderThanMs)
  );
}

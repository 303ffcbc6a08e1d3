/** Checks queries for traces, and finds the transactions that fit one. */

import type { TraceQuery, TraceSummary } from "../api/cluster/tracing.js";
import { AyesError, explain } from "../api/errors.js";
import { DEFAULT_ENTRIES, LIMITS } from "../api/limits.js";
import { describe } from "../support/json-shape.js";
import { requireObject } from "./transactions.js";

type CheckedTraceQuery = TraceQuery & { limit: number };

const TEXTS = ["id", "key", "node", "reason"] as const;
const NUMBERS = ["limit", "olderThanMs"] as const;
const OUTCOMES: readonly unknown[] = ["committed", "aborted", "undecided"];

/** Checks a query, and fills in its limit. Throws `invalid`. */
export function checkTraceQuery(query: unknown = {}): CheckedTraceQuery {
  const asked = requireObject(query, "the query", [...TEXTS, ...NUMBERS, "outcome"]);
  for (const name of TEXTS) require(asked[name], typeof asked[name] === "string", `${name} must be a string`);
  for (const name of NUMBERS) {
    const most = name === "limit" ? LIMITS.traces : Number.MAX_SAFE_INTEGER;
    const value = asked[name];
    require(value, Number.isInteger(value) &&
      Number(value) >= 0 &&
      Number(value) <= most, `${name} must be an integer from 0 to ${most}`);
  }
  require(asked.outcome, OUTCOMES.includes(asked.outcome), `outcome must be one of ${OUTCOMES.join(", ")}`);
  return { limit: DEFAULT_ENTRIES, ...asked } as CheckedTraceQuery;
}

function require(value: unknown, isFine: boolean, rule: string): void {
  if (value !== undefined && !isFine) throw new AyesError("invalid", `${rule}, not ${describe(value)}`);
}

export function fitsTraceQuery(summary: TraceSummary, asked: TraceQuery, now: number): boolean {
  const { id, key, node, outcome, reason, olderThanMs } = asked;
  const names = [
    ...summary.keys.map((one) => (typeof one === "string" ? one : JSON.stringify(one))),
    ...(summary.files ?? []),
  ];
  return (
    (id === undefined || summary.txn.includes(id)) &&
    (key === undefined || names.some((name) => name.includes(key))) &&
    (node === undefined || summary.nodes.includes(node)) &&
    (outcome === undefined || summary.outcome === outcome) &&
    (reason === undefined ||
      (summary.why !== undefined && `${summary.why.code} ${explain(summary.why)}`.includes(reason))) &&
    (olderThanMs === undefined || now - summary.startedAt > olderThanMs)
  );
}

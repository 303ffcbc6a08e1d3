/** The metrics of transactions, which have the same names in every engine. */

import type { Metric } from "./prometheus.js";
import type { Tally } from "./transaction-counts.js";

/** Frequent reasons of aborts are listed from the start: a counter that begins at 1 would hide the first abort. */
const NONE_YET = {
  conflict: 0,
  "check-failed": 0,
  constraint: 0,
  vetoed: 0,
  unavailable: 0,
  overloaded: 0,
  "disk-full": 0,
};

export const TRANSACTION_METRICS: readonly Metric<Pick<Tally, "traffic" | "durations">>[] = [
  {
    name: "ayes_transactions_total",
    help: "Finished transactions, by outcome. For aborted transactions, the label reason is the error code.",
    type: "counter",
    samples: ({ traffic }) => [
      { labels: { outcome: "committed", reason: "" }, value: traffic.committed },
      { labels: { outcome: "unknown", reason: "" }, value: traffic.unknown },
      ...Object.entries({ ...NONE_YET, ...traffic.aborted }).map(([reason, value]) => ({
        labels: { outcome: "aborted", reason },
        value,
      })),
    ],
  },
  {
    name: "ayes_transaction_duration_seconds",
    help: "Transaction latency from request to response, by outcome.",
    type: "histogram",
    samples: ({ durations: all }) =>
      Object.entries(all).map(([outcome, durations]) => ({ labels: { outcome }, durations })),
  },
];

export const DOUBT_METRICS: readonly Metric<readonly { ageMs: number }[]>[] = [
  {
    name: "ayes_transactions_in_doubt",
    help: "Transactions that are prepared and wait for their outcome, including those still in progress.",
    type: "gauge",
    samples: (inDoubt) => [{ value: inDoubt.length }],
  },
  {
    name: "ayes_in_doubt_oldest_seconds",
    help: "Age of the oldest in-doubt transaction, or 0 if there is none.",
    type: "gauge",
    samples: (inDoubt) => [{ value: Math.max(0, ...inDoubt.map(({ ageMs }) => ageMs)) / 1000 }],
  },
];

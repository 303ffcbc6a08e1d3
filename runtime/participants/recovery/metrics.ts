/** The metrics of the application's databases and custom participants. */

import type { Metric } from "../../diagnostics/prometheus.js";
import type { StoreSeen } from "./reports.js";

export const STORE_METRICS: readonly Metric<readonly StoreSeen[]>[] = [
  {
    name: "ayes_store_promised",
    help: "Prepared transactions in a database or custom participant, including those still in progress.",
    type: "gauge",
    samples: (seen) =>
      seen.map(({ store, promised, strange = [] }) => ({ labels: { store }, value: promised.length + strange.length })),
  },
  {
    name: "ayes_store_oldest_promise_seconds",
    help: "Age of the oldest prepared transaction in a database or custom participant, or 0 if there is none.",
    type: "gauge",
    samples: (seen) =>
      seen.map(({ store, promised, strange = [] }) => {
        const ageMs = Math.max(0, ...[...promised, ...strange].map(({ since }) => Date.now() - since));
        return { labels: { store }, value: ageMs / 1000 };
      }),
  },
  {
    name: "ayes_store_stuck",
    help: "Prepared transactions in a database that recovery cannot resolve. The log and `ayes doubt` give the reason.",
    type: "gauge",
    samples: (seen) =>
      seen.map(({ store, promised }) => ({
        labels: { store },
        value: promised.filter(({ problem }) => problem !== undefined).length,
      })),
  },
  {
    name: "ayes_store_awaited",
    help: "Transactions that the replicas have prepared and that are waiting for the outcome from their deciding database.",
    type: "gauge",
    samples: (seen) => seen.map(({ store, awaited }) => ({ labels: { store }, value: awaited })),
  },
  {
    name: "ayes_store_ended_by_recovery_total",
    help: "Prepared transactions in a database that recovery resolved, because the process that began them did not.",
    type: "counter",
    samples: (seen) =>
      seen.flatMap(({ store, recovered }) =>
        (["committed", "aborted"] as const).map((outcome) => ({
          labels: { store, outcome },
          value: recovered[outcome],
        })),
      ),
  },
];

/** Collects the parts of the metrics that are read from an engine. A part that fails is reported, and does not keep back the others. */

import { withinOrThrow } from "../async/deadline.js";
import type { Metric } from "./prometheus.js";

/** Prometheus waits ten seconds by default. */
const READ_MS = 5000;

const SUCCESS: Metric<Readonly<Record<string, boolean>>> = {
  name: "ayes_scrape_success",
  help: "1 if this part of the metrics could be read from the engine. At 0, the metrics of that part are missing.",
  type: "gauge",
  samples: (parts) => Object.entries(parts).map(([part, isRead]) => ({ labels: { part }, value: Number(isRead) })),
};

/** Formats a table of metrics. The library is loaded only when metrics are requested. */
export async function format<Seen>(table: readonly Metric<Seen>[], seen: Seen): Promise<string> {
  return (await import("./prometheus.js")).textOf(table, seen);
}

export async function scrape(parts: Readonly<Record<string, Promise<string>>>): Promise<string> {
  const names = Object.keys(parts);
  const results = await Promise.allSettled(
    Object.values(parts).map((text) => withinOrThrow(READ_MS, text, () => new Error("timed out"))),
  );
  const texts = results.map((result) => (result.status === "fulfilled" ? result.value : ""));
  const successes = Object.fromEntries(names.map((name, index) => [name, results[index]?.status === "fulfilled"]));
  return [...texts.filter(Boolean), await format([SUCCESS], successes)].join("\n");
}

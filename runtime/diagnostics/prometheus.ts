/**
 * Writes metrics in the text format of Prometheus: names, help texts and labels come from tables, the format from its
 * client library.
 */

import { collectDefaultMetrics, type Metric as LibraryMetric, Registry } from "prom-client";
import { BOUNDS_MS, type Durations } from "./histogram.js";

export type Labels = Readonly<Record<string, string>>;
export type Sample = { labels?: Labels; value: number };
export type Timing = { labels?: Labels; durations: Durations };

/** A metric: its meaning, and how its values are found in the figures. */
export type Metric<Seen> = { name: string; help: string } & (
  | { type: "counter" | "gauge"; samples(seen: Seen): readonly Sample[] }
  | { type: "histogram"; samples(seen: Seen): readonly Timing[] }
);

/** Writes all metrics of a table. */
export function textOf<Seen>(table: readonly Metric<Seen>[], seen: Seen): Promise<string> {
  const registry = new Registry();
  for (const metric of table) {
    const { name, help, type } = metric;
    const values =
      type === "histogram" ? metric.samples(seen).flatMap((one) => rowsOf(name, one)) : metric.samples(seen);
    // The library's own metrics count by themselves. This is all that a registry needs of one.
    const known = { name, help, type, get: async () => ({ name, help, type, values }) };
    registry.registerMetric(known as unknown as LibraryMetric);
  }
  return registry.metrics();
}

type Row = { metricName: string; labels: Labels; value: number };

/** The rows of a histogram. Each bucket counts all that took no longer. */
function rowsOf(name: string, { labels = {}, durations: { counts, sumMs, boundsMs = BOUNDS_MS } }: Timing): Row[] {
  let count = 0;
  const buckets = counts.map((more, place): Row => {
    count += more;
    const boundMs = boundsMs[place];
    const le = boundMs === undefined ? "+Inf" : String(boundMs / 1000);
    return { metricName: `${name}_bucket`, labels: { ...labels, le }, value: count };
  });
  return [
    ...buckets,
    { metricName: `${name}_sum`, labels, value: sumMs / 1000 },
    { metricName: `${name}_count`, labels, value: count },
  ];
}

let ofProcess: Registry | undefined;

/**
 * Metrics of this process: processor time, memory, files and garbage collection. The library counts from the first call
 * on.
 */
export function processText(): Promise<string> {
  if (!ofProcess) {
    ofProcess = new Registry();
    collectDefaultMetrics({ register: ofProcess });
  }
  return ofProcess.metrics();
}

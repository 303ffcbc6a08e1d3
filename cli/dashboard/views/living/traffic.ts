/** The rates of the last seconds, from the statuses that the page polls anyway. */

import type { Status } from "../../../../runtime/api/cluster/status.js";
import { CLIENT } from "../../../diagram/causality.js";
import type { Pair } from "../../../diagram/stage.js";
import { between, type Counted, grown } from "../../../statements/rates.js";
import { countText } from "../../parts/amounts.js";

/** All rates are per second. `isBusy` means that there are too many transactions to replay each one. */
export type Traffic = {
  committed: number;
  aborted: number;
  isBusy: boolean;
  nodes: ReadonlyMap<string, { messages: number; flushes: number }>;
};

const WINDOW_MS = 2500;
/** With more transactions in a window, each replay would be replaced before it shows anything. */
const FEW = 5;

/** Undefined if no transaction has ended lately. */
export function trafficOf(samples: readonly Counted[]): Traffic | undefined {
  const later = samples.at(-1);
  const earlier = samples.findLast(({ at }) => at <= (later?.at ?? 0) - WINDOW_MS) ?? samples[0];
  if (!later || !earlier || later === earlier) return undefined;
  const seconds = (later.at - earlier.at) / 1000;
  const { committed, aborted: reasons } = between(earlier, later);
  const aborted = Object.values(reasons).reduce((sum, rate) => sum + rate, 0);
  if (committed + aborted === 0) return undefined;
  const nodes = later.status.nodes.flatMap(({ id, epoch, details }) => {
    const before = earlier.status.nodes.find((node) => node.id === id && node.epoch === epoch)?.details;
    if (!details || !before) return [];
    const rateOf = (name: "messages" | "flushes") => grown(before[name], details[name]) / seconds;
    return [[id, { messages: rateOf("messages"), flushes: rateOf("flushes") }] as const];
  });
  return { committed, aborted, isBusy: Math.round((committed + aborted) * seconds) > FEW, nodes: new Map(nodes) };
}

export function rateText(rate: number, unit: string): string {
  return `${rate < 10 ? Number(rate.toFixed(1)) : countText(Math.round(rate))}\u00a0${unit}/s`;
}

/** The nodes that receive transactions. With in-sync membership, that is the leading replica. */
export function coordinatorsOf({ nodes, leader }: Status): string[] {
  return leader === undefined ? nodes.filter(({ role }) => role !== "replica").map(({ id }) => id) : [leader];
}

/** The links that carry messages. A coordinator that sends too few for all transactions is bypassed by clients that count the votes. */
export function busyWays(status: Status, { nodes, committed }: Traffic): Pair[] {
  const rateOf = (id: string) => nodes.get(id)?.messages ?? 0;
  const replicas = status.nodes.filter(({ id, role }) => role !== "coordinator" && rateOf(id) > 0).map(({ id }) => id);
  const leading = coordinatorsOf(status).filter((id) => rateOf(id) > 0);
  const led = leading.flatMap((id): Pair[] => [
    [CLIENT, id],
    ...replicas.filter((other) => other !== id).map((other): Pair => [id, other]),
  ]);
  const isBypassed =
    status.protocol === "2pc" && leading.reduce((sum, id) => sum + rateOf(id), 0) < committed * replicas.length;
  return [...led, ...(isBypassed ? replicas.map((id): Pair => [CLIENT, id]) : [])];
}

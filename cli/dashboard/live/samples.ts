/** Keeps the counts of the cluster, second by second, while the page is open; of the day before, the cluster has kept some. */

import { signal } from "@preact/signals";
import type { Status } from "../../../runtime/api/cluster/status.js";
import type { Counted } from "../../statements/rates.js";
import { ask } from "./ask.js";

const KEPT = 300;
/** A sample is a second; the page may ask more often. */
const APART_MS = 900;

export const samples = signal<readonly Counted[]>([]);
/** Of the last day, a minute apart. */
const past = signal<readonly Counted[]>([]);
let name: string | undefined;

/** Asks the cluster for what happened before the page was opened. */
export async function recallSamples(): Promise<void> {
  past.value = (await ask<{ samples: Counted[] }>("v1/load")).samples;
}

/** The samples of this time, to now: seconds as far as they are known, before them minutes. */
export function samplesOf(spanMs: number): readonly Counted[] {
  const recent = samples.value;
  const begins = recent[0]?.at ?? Date.now();
  return [...past.value.filter(({ at }) => at < begins), ...recent].filter(({ at }) => at > Date.now() - spanMs);
}

export function sample(status: Status): void {
  const at = Date.now();
  const last = samples.value.at(-1);
  if (last && at - last.at < APART_MS) return;
  // Another cluster may answer at this address now: its counts have nothing to do with those from before.
  const before = name === status.cluster ? samples.value.slice(1 - KEPT) : [];
  name = status.cluster;
  samples.value = [...before, { at, status }];
}

/** Measures kinds of work in turn, round after round, so that all meet the same machine. */

import { readdirSync, readFileSync } from "node:fs";
import { cpus } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "./median.js";

/** Is called with a number that counts its calls. */
export type Work = (count: number) => Promise<unknown>;

/** Processor time and flushes are those of the whole machine, for one call: databases have their part in them. */
export type Measured = { rate: number; medianMs: number; p99Ms: number; processorUs: number; flushes: number };

export type Plan = {
  atOnce: number;
  rounds: number;
  forMs: number;
  /** Calls of each kind before the first round. Node compiles code after some thousands. */
  warmUp: number;
  /** Each client pauses this long after a call, except in the warm-up. Default: 0. */
  pauseMs?: number;
};

/** The longest turn of one kind. */
const TURN_MS = 1500;
const WARM_UP_TURNS = 30;
/** The field of `/sys/block/DISK/stat` that counts flushes. */
const FLUSHES = 15;

/** The medians of all rounds, for each kind. */
export async function inTurn<Kind extends string>(
  works: Readonly<Record<Kind, Work>>,
  { atOnce, rounds, forMs, warmUp, pauseMs = 0 }: Plan,
): Promise<Record<Kind, Measured>> {
  const kinds = Object.entries<Work>(works).map(([name, work]) => {
    let count = 0;
    return { name, next: () => work(++count), calls: () => count, seen: [] as Measured[] };
  });
  // V8 discards the code of a process that rests, so the warm-up is taken in turns, too.
  for (let part = 1; part <= WARM_UP_TURNS; part += 1) {
    for (const { next, calls } of kinds) await repeat(next, atOnce, () => calls() < (warmUp * part) / WARM_UP_TURNS);
  }
  for (let round = 0; round < rounds; round += 1) {
    for (const { next, seen } of kinds) seen.push(await measure(next, atOnce, Math.min(forMs, TURN_MS), pauseMs));
  }
  return Object.fromEntries(kinds.map(({ name, seen }) => [name, medians(seen)])) as Record<Kind, Measured>;
}

/** One turn. */
async function measure(
  work: () => Promise<unknown>,
  atOnce: number,
  forMs: number,
  pauseMs: number,
): Promise<Measured> {
  const [busyMs, flushes, start] = [processorMs(), diskFlushes(), performance.now()];
  const took = await repeat(work, atOnce, () => performance.now() - start < forMs, pauseMs);
  const calls = took.length;
  const rate = (calls * 1000) / (performance.now() - start);
  const processorUs = ((processorMs() - busyMs) * 1000) / calls;
  const p99Ms = took.sort((one, other) => one - other)[Math.floor(calls * 0.99)] ?? Number.NaN;
  return { rate, medianMs: median(took), p99Ms, processorUs, flushes: (diskFlushes() - flushes) / calls };
}

function medians(seen: readonly Measured[]): Measured {
  const of = (field: keyof Measured) => [field, median(seen.map((one) => one[field]))];
  return Object.fromEntries((["rate", "medianMs", "p99Ms", "processorUs", "flushes"] as const).map(of));
}

/** What one call costs, in words. */
export function costOf({ processorUs, flushes }: Measured): string {
  return `${Math.round(processorUs)} µs, ${Number.isNaN(flushes) ? "?" : flushes.toFixed(1)} flushes`;
}

/** Resolves with the milliseconds of each call. */
async function repeat(
  work: () => Promise<unknown>,
  atOnce: number,
  goesOn: () => boolean,
  pauseMs = 0,
): Promise<number[]> {
  const took: number[] = [];
  const client = async () => {
    while (goesOn()) {
      const start = performance.now();
      await work();
      took.push(performance.now() - start);
      if (pauseMs > 0) await sleep(pauseMs);
    }
  };
  await Promise.all(Array.from({ length: atOnce }, client));
  return took;
}

function processorMs(): number {
  return cpus().reduce((sum, { times: { user, nice, sys, irq } }) => sum + user + nice + sys + irq, 0);
}

/** Not a number on other systems than Linux. */
function diskFlushes(): number {
  if (process.platform !== "linux") return Number.NaN;
  const counted = (disk: string) => readFileSync(`/sys/block/${disk}/stat`, "utf8").trim().split(/\s+/)[FLUSHES];
  return readdirSync("/sys/block").reduce((sum, disk) => sum + Number(counted(disk)), 0);
}

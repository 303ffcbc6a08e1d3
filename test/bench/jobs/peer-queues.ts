/** The workloads of job queues in one PostgreSQL with default settings, in turn with pg-boss and Graphile Worker. */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool, type PoolConfig } from "pg";
import { atMost, type Row, ratio } from "../applications.js";
import { median } from "../median.js";
import { Fleet } from "./fleet.js";
import type { LibraryName } from "./libraries.js";
import { EMPTY, WORKLOADS, type Workload } from "./workloads.js";

const WORKERS = 2;
/** V8 is still optimizing the code of a transaction until each worker has run about half as many jobs. */
const WARM_UP_JOBS = 24_000;
const LATENCY_SAMPLES = 200;
const [BOSS, GRAPHILE] = ["pg-boss", "Graphile Worker"] as const;

/** The ratio is that to the first of `others`. "Ayes" there stands for its own rate with empty jobs on one queue. */
type Comparison = { title: string; workload: Workload; others: LibraryName[]; least: number };

export const COMPARISONS: Comparison[] = [
  { title: "empty jobs", workload: WORKLOADS.empty, others: [GRAPHILE, BOSS], least: 0.35 },
  { title: "empty jobs with keepMs: 0", workload: WORKLOADS.unkept, others: [GRAPHILE], least: 0.33 },
  { title: "30 queues", workload: WORKLOADS.queues, others: ["Ayes", GRAPHILE], least: 0.7 },
  { title: "a row in job.transaction", workload: WORKLOADS.rows, others: [BOSS], least: 0.6 },
  { title: "1,000 groups", workload: WORKLOADS.groups, others: [BOSS], least: 0.55 },
  { title: "globalConcurrency: 48", workload: WORKLOADS.limited, others: [BOSS], least: 0.75 },
  { title: "20 kB of data", workload: WORKLOADS.large, others: [BOSS, GRAPHILE], least: 0.85 },
  { title: "sending in bulk", workload: WORKLOADS.bulk, others: [BOSS, GRAPHILE], least: 1.15 },
  { title: "sending in bulk with ids", workload: WORKLOADS.ids, others: [BOSS, GRAPHILE], least: 1.3 },
];

export async function comparisonRow(options: PoolConfig, rounds: number, comparison: Comparison): Promise<Row> {
  const { title, workload, others, least } = comparison;
  const pool = new Pool(options);
  const names = ["Ayes", ...others] as const;
  const turn = async (fleet: Fleet, index: number) => {
    // Otherwise the plans and the dead rows of each library would depend on when autovacuum has last run.
    const vacuum = () => pool.query("vacuum analyze");
    if (workload.concurrency > 0)
      return fleet.turn(WORKERS, index > 0 && names[index] === "Ayes" ? EMPTY : workload, vacuum);
    const startedAt = performance.now();
    await fleet.library.fill(workload);
    return (1000 * workload.backlog) / (performance.now() - startedAt);
  };
  const fleets: Fleet[] = [];
  for (const name of names) fleets.push(await Fleet.start(name, options, workload.concurrency > 0 ? WORKERS : 0));
  await inTurn(fleets, Math.ceil(WARM_UP_JOBS / workload.backlog), turn);
  const rates = await inTurn(fleets, rounds, turn);
  await Promise.all([pool.end(), ...fleets.map((fleet) => fleet.close())]);
  const of = `${names.map((name, index) => `${name} ${rates[index]?.toFixed(0)}`).join(", ")} jobs/s`;
  return {
    ...ratio(`${title} / ${others[0] === "Ayes" ? "one queue" : others[0]}`, rates[0] ?? 0, rates[1] ?? 0, least),
    of,
  };
}

export async function latencyRow(options: PoolConfig): Promise<Row> {
  const names = ["Ayes", BOSS, GRAPHILE] as const;
  const fleets: Fleet[] = [];
  for (const name of names) fleets.push(await Fleet.start(name, options, 1));
  for (const fleet of fleets) await fleet.turn(1, EMPTY);
  for (const fleet of fleets) await fleet.command({ is: "start", workload: EMPTY }, 1);
  await sleep(2000);
  const times = await inTurn(fleets, LATENCY_SAMPLES, (fleet) => fleet.latency());
  for (const fleet of fleets) await fleet.close();
  const of = `${names.map((name, index) => `${name} ${times[index]?.toFixed(2)}`).join(", ")} ms`;
  return { ...atMost("commit to handler, p50 / pg-boss", times[0] ?? 0, times[1] ?? 0, 1.25), of };
}

async function inTurn(
  fleets: readonly Fleet[],
  times: number,
  measure: (fleet: Fleet, index: number) => Promise<number>,
) {
  const samples = fleets.map((): number[] => []);
  for (let time = 0; time < times; time += 1) {
    for (const [index, fleet] of fleets.entries()) samples[index]?.push(await measure(fleet, index));
  }
  return samples.map(median);
}

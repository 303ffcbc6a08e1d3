/**
 * `npm run bench`: the engine beside the raw disk and the raw thread, and what programs build on beside what that is made
 * of, interleaved in one run, as ratios of medians. `--part orders`, `alone`, `applications`, `files`, `seeing`, `databases`,
 * `jobs`, `jobs-stress`, `jobs-cluster`, `sagas` or `engine` measures one of them. Others are measured only when they are named:
 * - `memory` sends a file of 2 GiB through a cluster, which takes minutes
 * - `floods` looks how others fare while a server is flooded
 * - `commits` measures the commit path, with `--beside FOLDER` beside the build in another checkout, and with `--peers` beside
 *   PostgreSQL, etcd and Redis
 * - `machines` measures a put on several machines beside the same on one
 * - `opening` opens stores of up to a million keys
 * - `sleeping` measures sagas while 100,000 others sleep
 * - `waiting` measures what a job costs while 100,000 others wait
 */

import { parseArgs } from "node:util";
import { drive, type Load, newBoard, preload } from "../../cli/prove/bench/load.js";
import type { Cluster } from "../../runtime/api/cluster/cluster.js";
import { open } from "../../runtime/client.js";
import { aloneRows } from "./alone.js";
import { applicationRows, LOAD, type Row } from "./applications.js";
import { chainRate } from "./chain.js";
import { commitRows } from "./commits.js";
import { besideRows } from "./databases/beside-rows.js";
import { orderRows } from "./databases/orders.js";
import { storeRows } from "./databases/stores.js";
import { echoRate } from "./echo.js";
import { fileRows } from "./files.js";
import { clusterJobRows } from "./jobs/cluster-jobs.js";
import { jobRows, stressRows } from "./jobs/jobs.js";
import { waitingRows } from "./jobs/jobs-waiting.js";
import { sagaRows, sleepingRows } from "./jobs/sagas.js";
import { machineRows } from "./machines.js";
import { median } from "./median.js";
import { memoryRows } from "./memory.js";
import { openingRows } from "./opening.js";
import { floodRows } from "./overload/floods.js";
import { seeingRows } from "./seeing.js";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    seconds: { type: "string", default: "5" },
    json: { type: "boolean", default: false },
    part: { type: "string" },
    beside: { type: "string" },
    peers: { type: "boolean", default: false },
  },
});
const PART = values.part ?? (values.beside === undefined ? "all" : "commits");
const ROUNDS = Number(values.rounds);
const FOR_MS = Number(values.seconds) * 1000;
/** The engine's code is compiled while it runs; what is measured is what comes after. */
const WARM_UP_MS = 4000;
const BARE_MS = Math.min(FOR_MS, 2000);
const LARGE_MB = 2048;
const TIMED_LOAD: Load = { ...LOAD, forMs: FOR_MS };

type Sample = { name: string; rate: number; flushes?: number };

/** What is measured in each round, in this order. */
async function round(threads: Cluster, processes: Cluster): Promise<Sample[]> {
  return [
    { name: "chain", rate: await chainRate(BARE_MS) },
    await writes("threads 64", threads, 64),
    await writes("processes 64", processes, 64),
    await writes("threads 256", threads, 256),
    await writes("processes 256", processes, 256),
    { name: "chain", rate: await chainRate(BARE_MS) },
    { name: "echo", rate: await echoRate(BARE_MS, 64) },
    await reads("get threads 64", threads),
  ];
}

async function writes(name: string, cluster: Cluster, clients: number): Promise<Sample> {
  const before = await flushes(cluster);
  const { committed, tookMs } = await drive(cluster, { ...TIMED_LOAD, clients }, newBoard());
  return { name, rate: (committed * 1000) / tookMs, flushes: ((await flushes(cluster)) - before) / committed };
}

async function reads(name: string, cluster: Cluster): Promise<Sample> {
  const { reads, tookMs } = await drive(cluster, { ...TIMED_LOAD, reads: 1, forMs: BARE_MS }, newBoard());
  return { name, rate: (reads * 1000) / tookMs };
}

async function flushes(cluster: Cluster): Promise<number> {
  const { nodes } = await cluster.status();
  return nodes.reduce((sum, { details }) => sum + (details?.flushes ?? 0), 0);
}

function report(samples: readonly Sample[]): Record<string, number> {
  const of = (name: string) => median(samples.filter((sample) => sample.name === name).map(({ rate }) => rate));
  const perTransaction = samples.flatMap(({ name, flushes }) => (name.endsWith("s 64") && flushes ? [flushes] : []));
  return {
    chainsPerSecond: of("chain"),
    threads64PerSecond: of("threads 64"),
    threads256PerSecond: of("threads 256"),
    processes64PerSecond: of("processes 64"),
    processes256PerSecond: of("processes 256"),
    getsPerSecond: of("get threads 64"),
    bareRoundTripsPerSecond: of("echo"),
    threads64ToChain: of("threads 64") / of("chain"),
    threads256ToChain: of("threads 256") / of("chain"),
    processes64ToThreads64: of("processes 64") / of("threads 64"),
    getsToBareRoundTrips: of("get threads 64") / of("echo"),
    flushesPerTransactionAt64: median(perTransaction),
  };
}

async function measureEngine(): Promise<Record<string, number>> {
  const threads = await open({ temporary: true, hosts: "threads" });
  const processes = await open({ temporary: true, hosts: "processes" });
  for (const cluster of [threads, processes]) {
    await preload(cluster, TIMED_LOAD, newBoard());
    await drive(cluster, { ...TIMED_LOAD, reads: 0.1, forMs: WARM_UP_MS }, newBoard());
  }
  const samples: Sample[] = [];
  for (let index = 1; index <= ROUNDS; index += 1) {
    const measured = await round(threads, processes);
    samples.push(...measured);
    const line = measured.map(({ name, rate }) => `${name} ${Math.round(rate)}/s`).join(", ");
    if (!values.json) console.error(`round ${index} of ${ROUNDS}: ${line}`);
  }
  await threads.close();
  await processes.close();
  return report(samples);
}

function format(value: number): string {
  return value.toFixed(value < 100 && !Number.isInteger(value) ? 2 : 0);
}

function lineOf({ name, value, bound, holds, of }: Row): string {
  const verdict = bound === "" ? "" : `${bound.padEnd(7)} ${holds ? "holds" : "FAILS"}`;
  return `${name.padEnd(48)} ${format(value).padStart(6)}  ${verdict.padEnd(13)}  ${of}`;
}

/** In the order in which they are shown. */
const USUAL: Record<string, () => Promise<Row[]>> = {
  orders: () => orderRows(ROUNDS, FOR_MS),
  alone: () => aloneRows(ROUNDS, FOR_MS),
  applications: () => applicationRows(ROUNDS, FOR_MS),
  files: () => fileRows(ROUNDS, FOR_MS),
  seeing: () => seeingRows(ROUNDS, FOR_MS),
  databases: async () => [...(await besideRows(ROUNDS, FOR_MS)), ...(await storeRows(ROUNDS, FOR_MS))],
  jobs: () => jobRows(ROUNDS),
  "jobs-stress": () => stressRows(ROUNDS),
  "jobs-cluster": () => clusterJobRows(ROUNDS),
  sagas: () => sagaRows(ROUNDS),
};
const NAMED: typeof USUAL = {
  sleeping: () => sleepingRows(ROUNDS),
  waiting: waitingRows,
  commits: () => commitRows(ROUNDS, FOR_MS, values.beside, values.peers),
  machines: () => machineRows(ROUNDS),
  opening: () => openingRows(ROUNDS),
  memory: () => memoryRows(LARGE_MB),
  floods: () => floodRows(FOR_MS),
};

const known = ["all", "engine", ...Object.keys({ ...USUAL, ...NAMED })];
if (!known.includes(PART)) throw new Error(`there is no part ${PART}; there are: ${known.join(", ")}`);
const wants = (part: string) => PART === part || (PART === "all" && !(part in NAMED));
const parts: Record<string, Row[]> = {};
for (const [part, rows] of Object.entries({ ...USUAL, ...NAMED })) {
  parts[part] = wants(part) ? await rows() : [];
  if (!values.json) for (const row of parts[part]) console.log(lineOf(row));
}
const engine = wants("engine") ? await measureEngine() : {};
if (values.json) console.log(JSON.stringify({ ...engine, ...parts }));
else for (const [name, value] of Object.entries(engine)) console.log(`${name.padEnd(28)} ${format(value)}`);

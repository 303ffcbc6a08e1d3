/**
 * `npm run bench` measures the figures of `docs/concepts/benchmarks.md`. `--part NAME` runs one part.
 * Without that option, the parts in `USUAL` run. The exit code is 1 if a row fails.
 */

import { parseArgs } from "node:util";
import { aloneRows } from "./alone.js";
import type { Row } from "./applications.js";
import { commitRows } from "./commits.js";
import { counterRows } from "./counters.js";
import { besideRows } from "./databases/beside-rows.js";
import { hotKeyRows } from "./databases/hot-key.js";
import { orderRows } from "./databases/orders.js";
import { storeRows } from "./databases/stores.js";
import { etcdRows } from "./etcd.js";
import { fileRows } from "./files.js";
import { hostRows } from "./hosts.js";
import { httpRows } from "./http/rows.js";
import { clusterJobRows, workerRows } from "./jobs/cluster-jobs.js";
import { jobRows, stressRows } from "./jobs/jobs.js";
import { sagaRows, sleepingRows } from "./jobs/sagas.js";
import { sendingRows } from "./jobs/sending.js";
import { machineRows } from "./machines.js";
import { memoryHourRows, memoryRows } from "./memory.js";
import { openingRows } from "./opening.js";
import { serverRows, tracingRows } from "./servers.js";
import { sizingRows } from "./sizing.js";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    seconds: { type: "string", default: "5" },
    json: { type: "boolean", default: false },
    part: { type: "string" },
    beside: { type: "string" },
  },
});
const PART = values.part ?? (values.beside === undefined ? "all" : "commits");
const ROUNDS = Number(values.rounds);
const FOR_MS = Number(values.seconds) * 1000;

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
  applications: () => counterRows(ROUNDS, FOR_MS),
  files: async () => [
    ...(await fileRows(ROUNDS, FOR_MS)),
    ...(await (await import("./databases/files.js")).postgresFileRows(ROUNDS)),
  ],
  engine: () => hostRows(ROUNDS, FOR_MS),
  databases: async () => [...(await besideRows(ROUNDS, FOR_MS)), ...(await storeRows(ROUNDS, FOR_MS))],
  jobs: () => jobRows(ROUNDS),
  "jobs-sending": () => sendingRows(ROUNDS),
  "jobs-stress": () => stressRows(ROUNDS),
  "jobs-cluster": () => clusterJobRows(ROUNDS),
  sagas: () => sagaRows(ROUNDS),
};
const NAMED: typeof USUAL = {
  calls: async () => (await import("./calls.js")).callRows(ROUNDS, FOR_MS, values.beside),
  "hot-key": () => hotKeyRows(ROUNDS, FOR_MS),
  sleeping: () => sleepingRows(ROUNDS),
  workers: () => workerRows(ROUNDS),
  commits: () => commitRows(ROUNDS, FOR_MS, values.beside),
  servers: () => serverRows(ROUNDS, FOR_MS, values.beside),
  http: () => httpRows(ROUNDS, FOR_MS, values.beside),
  tracing: () => tracingRows(ROUNDS, FOR_MS),
  machines: () => machineRows(ROUNDS),
  uploads: async () => (await import("./databases/uploads.js")).uploadRows(ROUNDS, FOR_MS),
  etcd: () => etcdRows(ROUNDS),
  opening: () => openingRows(ROUNDS),
  sizing: sizingRows,
  memory: () => memoryRows(values.beside),
  "memory-hour": memoryHourRows,
};

const known = ["all", ...Object.keys({ ...USUAL, ...NAMED })];
if (!known.includes(PART)) throw new Error(`there is no part ${PART}; there are: ${known.join(", ")}`);
const wants = (part: string) => PART === part || (PART === "all" && !(part in NAMED));
const parts: Record<string, Row[]> = {};
for (const [part, rows] of Object.entries({ ...USUAL, ...NAMED })) {
  parts[part] = wants(part) ? await rows() : [];
  if (!values.json) for (const row of parts[part]) console.log(lineOf(row));
}
if (values.json) console.log(JSON.stringify(parts));
if (Object.values(parts).some((rows) => rows.some(({ holds }) => !holds))) process.exitCode = 1;

/** How others fare while a server is flooded, and what the flood costs and leaves behind. Linux only. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { until } from "../../../cli/terminal/polling.js";
import type { Cluster } from "../../../runtime/api/cluster/cluster.js";
import { connectLink } from "../../../runtime/connect-link.js";
import { MAIN } from "../../cli/ayes.js";
import type { Row } from "../applications.js";
import { median } from "../median.js";
import { type Account, KINDS, type Kind } from "./flood.js";
import type { FloodData } from "./flood-thread.js";

const THREAD = new URL("./flood-thread.js", import.meta.url);
const CONNECTIONS: Record<Kind, number> = {
  "idle connections": 10_000,
  "slow heads": 5000,
  "endless bodies": 2000,
  "large bodies": 9,
};
const MIB = 1024 * 1024;
const ROUNDS = 5;
const CLIENTS = 8;
const PAUSE_MS = 10;

/** Each kind of flood against a server of its own, beside clients that do a little work all the time. */
export async function floodRows(forMs: number): Promise<Row[]> {
  const data = mkdtempSync(join(tmpdir(), "ayes-floods-"));
  const server = spawn(process.execPath, [MAIN, "up", "--data", data, "--port", "0"], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  try {
    const [ready] = (await once(server.stdout, "data")) as [Buffer];
    const url = ready.toString().trim().replace("ready ", "");
    const cluster = await connectLink(url);
    await slowest(cluster, forMs);
    const rows: Row[] = [];
    for (const kind of KINDS) rows.push(...(await flooded(kind, { cluster, url, id: server.pid ?? 0, forMs })));
    await cluster.close();
    return rows;
  } finally {
    server.kill();
    await once(server, "exit");
    rmSync(data, { recursive: true, force: true });
  }
}

type Flooded = { cluster: Cluster; url: string; id: number; forMs: number };
type Round = { before: number; during: number; usual: number; grown: number; most: number; of: string; files: number };

/**
 * Of the times the middle ones of some rounds, which a pause of the machine does not move. Of the memory the most that
 * the server took in one, beyond the most that it took for the others alone.
 */
async function flooded(kind: Kind, server: Flooded): Promise<Row[]> {
  const rounds: Round[] = [];
  for (let round = 0; round < ROUNDS; round += 1) rounds.push(await floodOnce(kind, server));
  const slower = median(rounds.map(({ during }) => during)) / median(rounds.map(({ before }) => before));
  const grown = Math.max(...rounds.map((round) => round.grown)) - Math.max(...rounds.map(({ usual }) => usual));
  const most = Math.min(...rounds.map(({ most }) => most));
  const { of, files } = rounds[0] as Round;
  return [
    { name: `${kind}: p99 of others to before`, value: slower, bound: "< 2", holds: slower < 2, of },
    {
      name: `${kind}: memory in MiB`,
      value: grown / MIB,
      bound: `< ${Math.round(most / MIB)}`,
      holds: grown < most,
      of: `${files} files and connections before and after`,
    },
  ];
}

async function floodOnce(kind: Kind, { cluster, url, id, forMs }: Flooded): Promise<Round> {
  const quiet = growthOf(id);
  const before = await slowest(cluster, forMs);
  const usual = quiet();
  const files = filesOf(id);
  const growth = growthOf(id);
  const workerData: FloodData = { kind, port: Number(new URL(url).port), connections: CONNECTIONS[kind] };
  const thread = new Worker(THREAD, { workerData, execArgv: [] });
  const [begun] = (await once(thread, "message")) as [Account];
  const during = await slowest(cluster, forMs);
  const grown = growth();
  thread.postMessage("account");
  const [{ sent, answers }] = (await once(thread, "message")) as [Account];
  thread.postMessage("end");
  await once(thread, "exit");
  await until("the server has let go of all connections", () => filesOf(id) <= files);
  const said = Object.entries(answers).map(([status, count]) => `${count} times ${status}`);
  const of = `${begun.opened} opened, ${(sent / MIB).toFixed(1)} MiB sent, ${said.join(", ") || "no answer"}`;
  return { before, during, usual, grown, most: sent + begun.opened * 10 * 1024 + 20 * MIB, of, files };
}

/** The time that 99 of 100 reads and writes stay below. */
async function slowest(cluster: Cluster, forMs: number): Promise<number> {
  const times: number[] = [];
  const until = performance.now() + forMs;
  const work = async (name: string) => {
    while (performance.now() < until) {
      const began = performance.now();
      await cluster.put(name, began);
      await cluster.get(name);
      times.push(performance.now() - began);
      await sleep(PAUSE_MS);
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, (_, index) => work(`client/${index}`)));
  times.sort((left, right) => left - right);
  return times[Math.floor(times.length * 0.99)] ?? Number.NaN;
}

function filesOf(id: number): number {
  return readdirSync(`/proc/${id}/fd`).length;
}

/** Begins to watch the memory of a process. What it returns tells by how many bytes that has grown at its highest. */
function growthOf(id: number): () => number {
  writeFileSync(`/proc/${id}/clear_refs`, "5");
  const before = highest(id);
  return () => highest(id) - before;
}

function highest(id: number): number {
  const [, kilobytes = "0"] = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${id}/status`, "utf8")) ?? [];
  return Number(kilobytes) * 1024;
}

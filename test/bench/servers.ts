/** Compares `ayes up` and `connect` with other replicated servers. All of them take turns in one run, after the same warm-up. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { until } from "../../cli/terminal/polling.js";
import { open } from "../../runtime/client.js";
import { atMost, LOAD, type Row, ratio } from "./applications.js";
import { inTurn, type Measured, type Work } from "./in-turn.js";
import { type Peer, startEtcd, startPostgres, startRedis, VALUE } from "./peers.js";

type Server = Peer & { get(key: string): Promise<unknown> };

const HERE = fileURLToPath(new URL("../../../", import.meta.url));
/** The speed of a shared disk drifts within seconds, so the systems take turns in slices of this length. */
const SLICE_MS = 500;
/** V8 optimizes the code of the server and the replicas during the first thousands of calls. */
const WARM_UP = { concurrent: 10_000, alone: 3000 };
/** With the time of the put itself, this gives about 30 puts a second. */
const LIGHT_PAUSE_MS = 30;
/** It has no divisor in common with the number of keys, so no two clients write the same key at the same time. */
const STEP = 7919;

/** `beside` is the folder of another built checkout, whose server and client then take part too. */
export async function serverRows(rounds: number, forMs: number, beside?: string): Promise<Row[]> {
  // Each server waits for the end of this process.
  process.setMaxListeners(20);
  const cluster = await open({ temporary: true, aborts: "throw" });
  const readable: Record<string, Server> = {
    Ayes: await startAyes(HERE, []),
    "Ayes, embedded": {
      put: (key) => cluster.put(key, VALUE),
      get: (key) => cluster.get(key),
      stop: () => cluster.close(),
    },
    ...(beside !== undefined && { "the other build": await startAyes(resolve(beside), []) }),
    Redis: await startRedis(),
  };
  const all: Record<string, Peer> = { ...readable, etcd: await startEtcd(), PostgreSQL: await startPostgres() };
  const plan = { rounds: Math.ceil((rounds * forMs) / SLICE_MS), forMs: SLICE_MS };
  const puts = worksOf(all, (peer, count) => peer.put(keyOf(count)));
  const gets = worksOf(readable, (server, count) => server.get(keyOf(1 + (count % WARM_UP.concurrent))));
  const concurrent = await inTurn(puts, { ...plan, atOnce: 64, warmUp: WARM_UP.concurrent });
  const alone = await inTurn(puts, { ...plan, atOnce: 1, warmUp: WARM_UP.alone });
  const reads = await inTurn(gets, { ...plan, atOnce: 64, warmUp: 10 * WARM_UP.concurrent });
  for (const peer of Object.values(all)) await peer.stop();
  return [
    ...rowsOf("puts, 1 client", alone, { etcd: 0.9 }),
    ...rowsOf("puts, 64 clients", concurrent, { Redis: 0.65 }),
    ...rowsOf("reads, 64 clients", reads, {}),
  ];
}

/** Compares the default server, which traces a light load, with `--no-trace` and with etcd. A round is one turn of each server. */
export async function tracingRows(rounds: number, forMs: number): Promise<Row[]> {
  const all = {
    Ayes: await startAyes(HERE, []),
    untraced: await startAyes(HERE, ["--no-trace"]),
    etcd: await startEtcd(),
  };
  const puts = worksOf<Peer>(all, (peer, count) => peer.put(keyOf(count)));
  const alone = await inTurn(puts, { rounds, forMs, atOnce: 1, warmUp: WARM_UP.alone });
  await until("the default server traces again", all.Ayes.isTracing);
  const light = await inTurn(puts, { rounds, forMs, atOnce: 1, warmUp: 0, pauseMs: LIGHT_PAUSE_MS });
  if (!(await all.Ayes.isTracing())) throw new Error("the default server has not traced the light load");
  for (const peer of Object.values(all)) await peer.stop();
  const ms = (name: string) => light[name]?.medianMs ?? Number.NaN;
  return [
    atMost("median put, light load: default / etcd", ms("Ayes"), ms("etcd"), 1.5),
    atMost("median put, light load: untraced / etcd", ms("untraced"), ms("etcd")),
    ...rowsOf("puts, 1 client", alone, { untraced: 0.9 }),
  ];
}

function keyOf(count: number): string {
  return `key/${(count * STEP) % LOAD.keys}`;
}

function worksOf<System>(
  systems: Record<string, System>,
  work: (system: System, count: number) => Promise<unknown>,
): Record<string, Work> {
  return Object.fromEntries(Object.entries(systems).map(([name, system]) => [name, (count) => work(system, count)]));
}

function rowsOf(work: string, { Ayes, ...others }: Record<string, Measured>, least: Record<string, number>): Row[] {
  return Object.entries(others).map(([name, { rate }]) => {
    const row = ratio(`${work}: connect / ${name}`, Ayes?.rate ?? 0, rate, least[name] ?? 0);
    return name in least ? row : { ...row, bound: "" };
  });
}

async function startAyes(
  checkout: string,
  flags: readonly string[],
): Promise<Server & { isTracing(): Promise<boolean> }> {
  const data = mkdtempSync(join(tmpdir(), "ayes-bench-"));
  const words = [join(checkout, "dist/bundled/cli-main.cjs"), "up", "--data", data, "--port", "0", "--quiet", ...flags];
  const server = spawn(process.execPath, words, { stdio: ["ignore", "pipe", "inherit"] });
  const [ready] = await once(server.stdout, "data");
  const client: typeof import("../../runtime/client.js") = await import(
    pathToFileURL(join(checkout, "dist/runtime/client.js")).href
  );
  const link = await client.connect(String(ready).trim().replace("ready ", ""), { aborts: "throw" });
  return {
    put: (key) => link.put(key, VALUE),
    get: (key) => link.get(key),
    isTracing: async () => (await link.status()).traced === true,
    async stop() {
      await link.close();
      server.kill();
      await once(server, "exit");
      rmSync(data, { recursive: true });
    },
  };
}

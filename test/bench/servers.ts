/** Compares `ayes up` and `connect` with other replicated servers, when they are new and when they are warm. All take turns in one run. */

import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { until } from "../../cli/terminal/polling.js";
import { open } from "../../runtime/client.js";
import { atMost, LOAD, type Row, ratio } from "./applications.js";
import { type Server, startAyes } from "./ayes-server.js";
import { flushingThreads } from "./flushing-threads.js";
import { inTurn, type Measured, type Work } from "./in-turn.js";
import { type Peer, startEtcd, startPostgres, startRedis, VALUE } from "./peers.js";

const HERE = fileURLToPath(new URL("../../../", import.meta.url));
/** The speed of a shared disk drifts within seconds, so the systems take turns in slices of this length. */
const SLICE_MS = 500;
/**
 * The operations that each system gets before it is measured. A new server has only opened its connections and files. V8 optimizes the
 * code of the server and the replicas during the first thousands of calls.
 */
const WARM_UP = { new: 100, alone: 15_000, concurrent: 10_000, reads: 100_000 };
/** With the time of the put itself, this gives about 30 puts a second. */
const LIGHT_PAUSE_MS = 30;
/** It has no divisor in common with the number of keys, so no two clients write the same key at the same time. */
const STEP = 7919;

/** `beside` is the folder of another built checkout, whose server and client then take part too. */
export async function serverRows(rounds: number, forMs: number, beside?: string): Promise<Row[]> {
  // Each server waits for the end of this process.
  process.setMaxListeners(40);
  const plan = { rounds: Math.ceil((rounds * forMs) / SLICE_MS), forMs: SLICE_MS };
  const [first, threads] = [await startAll(beside), flushingThreads()];
  const singlePuts = { ...putsOf(first.all), "flushing threads": threads.flush };
  const newAlone = await inTurn(singlePuts, { ...plan, atOnce: 1, warmUp: WARM_UP.new });
  const alone = await inTurn(singlePuts, { ...plan, atOnce: 1, warmUp: WARM_UP.alone });
  await threads.close();
  const concurrent = await inTurn(first.concurrent, { ...plan, atOnce: 64, warmUp: WARM_UP.concurrent });
  const gets = worksOf(first.readable, (server, count) => server.get(keyOf(1 + (count % WARM_UP.concurrent))));
  const reads = await inTurn(gets, { ...plan, atOnce: 64, warmUp: WARM_UP.reads });
  await stopAll(first.all);
  const second = await startAll(beside);
  const newConcurrent = await inTurn(second.concurrent, { ...plan, atOnce: 64, warmUp: WARM_UP.new });
  await stopAll(second.all);
  return [
    ...rowsOf("new, puts, 1 client", newAlone, { etcd: 0.35 }),
    ...rowsOf("new, puts, 64 clients", newConcurrent, { etcd: 1.2 }),
    ...rowsOf("warm, puts, 1 client", alone, { etcd: 0.65 }),
    ...rowsOf("warm, puts, 64 clients", concurrent, { etcd: 1.6, Redis: 0.75 }),
    ...rowsOf("warm, reads, 64 clients", reads, { Redis: 0.18 }),
  ];
}

/** Compares the default server, which traces a light load, with `--no-trace` and with etcd. A round is one turn of each server. */
export async function tracingRows(rounds: number, forMs: number): Promise<Row[]> {
  const all = {
    Ayes: await startAyes(HERE, []),
    untraced: await startAyes(HERE, ["--no-trace"]),
    etcd: await startEtcd(),
  };
  const [puts, rows]: [Record<string, Work>, Row[]] = [putsOf(all), []];
  for (const [state, warmUp] of Object.entries({ new: WARM_UP.new, warm: WARM_UP.alone })) {
    const alone = await inTurn(puts, { rounds, forMs, atOnce: 1, warmUp });
    rows.push(...rowsOf(`${state}, puts, 1 client`, alone, { untraced: 0.75 }));
  }
  await until("the default server traces again", all.Ayes.isTracing);
  const light = await inTurn(puts, { rounds, forMs, atOnce: 1, warmUp: 0, pauseMs: LIGHT_PAUSE_MS });
  if (!(await all.Ayes.isTracing())) throw new Error("the default server has not traced the light load");
  await stopAll(all);
  const ms = (name: string) => light[name]?.medianMs ?? Number.NaN;
  return [
    ...rows,
    atMost("warm, light load, p50: default / untraced", ms("Ayes"), ms("untraced"), 1.4),
    atMost("warm, light load, p50: default / etcd", ms("Ayes"), ms("etcd"), 1.7),
  ];
}

type Systems = { readable: Record<string, Server>; all: Record<string, Peer>; concurrent: Record<string, Work> };

async function startAll(beside?: string): Promise<Systems> {
  const cluster = await open({ temporary: true, aborts: "throw" });
  const [ayes, redis, etcd] = [await startAyes(HERE, []), await startRedis(), await startEtcd()];
  const readable: Record<string, Server> = {
    Ayes: ayes,
    "Ayes, embedded": {
      put: (key) => cluster.put(key, VALUE),
      get: (key) => cluster.get(key),
      stop: () => cluster.close(),
    },
    ...(beside !== undefined && { "the other build": await startAyes(resolve(beside), []) }),
    Redis: redis,
    etcd,
  };
  const all = { ...readable, PostgreSQL: await startPostgres() };
  const variants = {
    "Ayes, a connection for each client": ayes.putApart,
    "etcd, a connection for each client": etcd.putApart,
    "Redis, one WAIT for many": redis.putTogether,
  };
  const concurrent = { ...putsOf(all), ...worksOf(variants, (put, count) => put(keyOf(count))) };
  return { readable, all, concurrent };
}

async function stopAll(peers: Record<string, Peer>): Promise<void> {
  for (const peer of Object.values(peers)) await peer.stop();
}

function putsOf(peers: Record<string, Peer>): Record<string, Work> {
  return worksOf(peers, (peer, count) => peer.put(keyOf(count)));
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

/** Compares the calls that services make with the plain `put`, through `open`, `connect` and `join`. All calls of an interface take turns. */

import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { Pool } from "pg";
import type * as Client from "../../runtime/client.js";
import { whileTraced } from "../runtime/cluster/tracing/span-keeper.js";
import { PostgresServer } from "../servers/postgres-server.js";
import { type Row, ratio } from "./applications.js";
import { startAyes } from "./ayes-server.js";
import { inTurn, type Plan, type Work } from "./in-turn.js";
import { median } from "./median.js";
import { startRedis, VALUE } from "./peers.js";

const HERE = fileURLToPath(new URL("../../../", import.meta.url));
const KEYS = 5000;
const SLICE_MS = 500;

type Running = { app: Client.Store; stop(): Promise<unknown> };

const INTERFACES: Record<string, (checkout: string) => Promise<Running>> = {
  async open(checkout) {
    const app = await (await libraryOf(checkout)).open({ temporary: true });
    return { app, stop: () => app.close() };
  },
  async connect(checkout) {
    const { link, stop } = await startAyes(checkout, []);
    return { app: link, stop };
  },
  async PostgreSQL(checkout) {
    const [library, server] = [await libraryOf(checkout), await PostgresServer.start({ fsync: "on" })];
    const pool = new Pool(server.options);
    const app = await library.join({ db: library.postgres(pool) });
    return { app, stop: () => app.close().then(() => pool.end().then(() => server.stop())) };
  },
};

function libraryOf(checkout: string): Promise<typeof Client> {
  const { exports } = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8"));
  return import(pathToFileURL(join(checkout, exports["."].default)).href);
}

function callsOf(app: Client.Store): Record<string, Work> {
  const order = (name: string, count: number) => async (t: Client.StoreTransaction) => {
    const { value = 0 } = await t.get<number>(`${name}/${count % KEYS}`);
    t.put(`${name}/${count % KEYS}`, value + 1);
    if (name === "sending") t.send("mails", count);
    else t.put(`${name}/log/${count % KEYS}`, VALUE);
  };
  return {
    put: (count) => app.put(`put/${count % KEYS}`, VALUE),
    "put with a signal": (count) => app.put(`signal/${count % KEYS}`, VALUE, { signal: new AbortController().signal }),
    "put with an id": (count) => app.put(`id/${count % KEYS}`, VALUE, { id: `put-${count}` }),
    function: (count) => app.transaction(order("plain", count)),
    "function with an id": (count) => app.transaction(order("named", count), { id: `order-${count}` }),
    "function with a job": (count) => app.transaction(order("sending", count)),
    counter: () => app.update<number>("counter", (count = 0) => count + 1),
    "counter with ttlMs": () => app.update<number>("window", (count = 0) => count + 1, { ttlMs: 60_000 }),
    get: (count) => app.get(`put/${count % 500}`),
  };
}

/** `beside` is the folder of another built checkout, with which each call is then compared too. */
export async function callRows(rounds: number, forMs: number, beside?: string): Promise<Row[]> {
  process.setMaxListeners(40);
  const plan = { rounds: Math.ceil((rounds * forMs) / SLICE_MS / 5), forMs: SLICE_MS, atOnce: 64, warmUp: 1000 };
  const rows: Row[] = [];
  for (const name of Object.keys(INTERFACES)) rows.push(...(await rowsOf(name, plan, beside)));
  return rows;
}

async function rowsOf(name: string, plan: Plan, beside?: string): Promise<Row[]> {
  const start = INTERFACES[name] as (checkout: string) => Promise<Running>;
  const [own, other] = [await start(HERE), beside === undefined ? undefined : await start(resolve(beside))];
  const redis = name === "connect" ? await startRedis() : undefined;
  const [calls, others] = [callsOf(own.app), other && callsOf(other.app)];
  const works: Record<string, Work> = redis ? { "INCR of Redis": () => redis.increment("counter") } : {};
  const pairs = redis ? [["counter", "INCR of Redis"]] : [];
  for (const [call, work] of Object.entries(calls)) {
    Object.assign(works, { [call]: work }, others && { [`the other build's ${call}`]: others[call] });
    pairs.push([call, "put"], [call, `the other build's ${call}`]);
  }
  const measured = await inTurn(works, plan);
  const compared = pairs.filter(([call, baseline = ""]) => call !== baseline && baseline in works);
  const rows = compared.map(([call = "", baseline = ""]) =>
    ratio(`${name}, ${call} / ${baseline}`, measured[call]?.rate ?? 0, measured[baseline]?.rate ?? 0, 0),
  );
  if (name === "open")
    rows.push(ratio("open, put with a tracer / put", ...(await tracedRates(calls.put as Work, plan)), 0));
  await Promise.all([own.stop(), other?.stop(), redis?.stop()]);
  return rows.map((row) => ({ ...row, bound: "" }));
}

async function tracedRates(put: Work, plan: Plan): Promise<[number, number]> {
  const [traced, plain]: [number[], number[]] = [[], []];
  const rate = async () => (await inTurn({ put }, { ...plan, rounds: 1 })).put.rate;
  for (let round = 0; round < plan.rounds; round += 1) {
    plain.push(await rate());
    traced.push(await whileTraced(rate));
  }
  return [median(traced), median(plain)];
}

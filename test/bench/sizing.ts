/** Measures the memory and disk space of `docs/operations/sizing.md`. It counts bytes, so a busy machine gives the same figures. Needs Linux. */

import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join as joinPath } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import { until } from "../../cli/terminal/polling.js";
import type { Store as WholeStore } from "../../runtime/api/store.js";
import { connect, join, open, postgres } from "../../runtime/client.js";
import { NO_POSTGRES, PostgresServer } from "../servers/postgres-server.js";
import type { Row } from "./applications.js";

const CLI = new URL("../../bundled/cli-main.cjs", import.meta.url);
/** With the quotes of JSON, it has 100 bytes. */
const VALUE = "v".repeat(98);
const PATIENT = { deadlineMs: 60_000 };
const BATCH = 500;
const MB = 1e6;
/** It has no divisor in common with the range of the keys, so they are distinct, and do not arrive in order. */
const STEP = 7_919_003;
/** Makes the server answer each message with the size of its live heap. */
const HEAP_PROBE = `data:text/javascript,process.on("message",()=>{gc();process.send(process.memoryUsage().heapUsed)})`;

type Store = Pick<WholeStore, "put" | "transact" | "work" | "queue">;
/** Stores this many more items. */
type Filler = (count: number) => Promise<void>;
type Kind = { name: string; count: number; fillerFor(store: Store): Filler };

const KINDS: readonly Kind[] = [
  { name: "a key", count: 100_000, fillerFor: keyFiller },
  { name: "a finished job", count: 15_000, fillerFor: (store) => jobFiller(store, false) },
  { name: "a finished job with an id", count: 15_000, fillerFor: (store) => jobFiller(store, true) },
];

export async function sizingRows(): Promise<Row[]> {
  const home = mkdtempSync(joinPath(tmpdir(), "ayes-sizing-"));
  try {
    const rows = [...(await serverRows(joinPath(home, "server"))), await largeValueRow(joinPath(home, "large"))];
    for (const kind of KINDS) rows.push(await replicaRow(joinPath(home, kind.name), kind));
    return [...rows, ...(NO_POSTGRES ? [] : await postgresRows())];
  } finally {
    rmSync(home, { recursive: true });
  }
}

/** A default `ayes up` first fills its history and its outcomes, and then its traces, which it records only under a light load. */
async function serverRows(data: string): Promise<Row[]> {
  const execArgv = ["--expose-gc", "--import", HEAP_PROBE];
  const server = fork(CLI, ["up", "--data", data, "--port", "0", "--quiet"], { execArgv, silent: true });
  const [ready] = await once(server.stdout ?? server, "data");
  const app = await connect(String(ready).trim().replace("ready ", ""), { aborts: "throw" });
  const put = (index: number): Promise<unknown> => app.put(keyOf(index % 1000), VALUE, PATIENT);
  const rows: Row[] = [];
  const measure = async (when: string): Promise<void> => {
    server.send("heap");
    const [heap] = await once(server, "message");
    const privateKb = /RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${server.pid}/status`, "utf8"))?.[1];
    const sizes = {
      "main heap": heap,
      "private memory": Number(privateKb) * 1024,
      "a replica": bytesIn(joinPath(data, "nodes/n1")),
      "the data folder": bytesIn(data),
    };
    for (const [name, bytes] of Object.entries(sizes)) rows.push(rowOf(`${when}: ${name}, MB`, bytes / MB));
  };
  await measure("a new server");
  await repeat(150_000, 256, put);
  await measure("150,000 commits");
  await repeat(50_000, 256, put);
  await measure("200,000 commits");
  await until("the server traces again", async () => (await app.status()).traced === true);
  await repeat(5000, 1, (index) => Promise.all([put(index), sleep(12)]));
  await measure("5,000 traces");
  await app.close();
  server.disconnect();
  server.kill();
  await once(server, "exit");
  return rows;
}

async function largeValueRow(data: string): Promise<Row> {
  await using app = await open({ data, replicas: 1, aborts: "throw" });
  await repeat(2000, 4, (index) => app.put(keyOf(index % 10), "v".repeat(100_000), PATIENT));
  return rowOf("a replica with values of 100 KB, MB", bytesIn(joinPath(data, "nodes/n1")) / MB);
}

/** The history is short, and has reached its size in the first part. So the growth in the second part is that of the data. */
async function replicaRow(data: string, { name, count, fillerFor }: Kind): Promise<Row> {
  const settings = { retainedChanges: 1, retainedOutcomes: 1000 };
  await using app = await open({ data, replicas: 1, aborts: "throw", settings });
  const fill = fillerFor(app);
  await fill(count);
  const before = bytesIn(data);
  await fill(2 * count);
  return rowOf(`replica: ${name}, bytes`, (bytesIn(data) - before) / (2 * count));
}

/** Each kind gets new tables. The vacuum between the parts stands in for autovacuum. */
async function postgresRows(): Promise<Row[]> {
  const server = await PostgresServer.start();
  const pool = new Pool(server.options);
  const rows: Row[] = [];
  const measure = async ({ name, count, fillerFor }: Kind, table: string): Promise<void> => {
    const schema = `sizing${rows.length}`;
    await using app = await join({ db: postgres(pool, { schema }) }, { aborts: "throw" });
    const fill = fillerFor(app);
    for (let part = 0; part < 10; part += 1) await fill(count / 10).then(() => pool.query("vacuum"));
    const size = await pool.query(`select pg_total_relation_size('${schema}.${table}') as bytes`);
    rows.push(rowOf(`PostgreSQL: ${name}, bytes`, Number(size.rows[0].bytes) / count));
  };
  try {
    for (const kind of KINDS) await measure(kind, kind.fillerFor === keyFiller ? "ayes_keys" : "ayes_jobs");
    const fillerFor = (store: Store) => (count: number) =>
      repeat(count, 8, (index) => store.put(keyOf(index), VALUE, PATIENT));
    await measure({ name: "a commit of one key", count: 20_000, fillerFor }, "ayes_changes");
    const idFillerFor = (store: Store): Filler => {
      let next = 0;
      return (count) =>
        repeat(count, 8, (index) => store.put(keyOf(index % 8), VALUE, { ...PATIENT, id: keyOf(next++) }));
    };
    await measure({ name: "the id of a write", count: 10_000, fillerFor: idFillerFor }, "ayes_keys");
    return rows;
  } finally {
    await pool.end();
    await server.stop();
  }
}

function keyFiller(store: Store): Filler {
  let next = 0;
  const put = () => ({ op: "put" as const, key: keyOf(next++), value: VALUE });
  return (count) => repeat(count / BATCH, 1, () => store.transact(Array.from({ length: BATCH }, put), PATIENT));
}

/** The backlog stays small, so that the finished jobs take the space. */
function jobFiller(store: Store, hasIds: boolean): Filler {
  let [sent, handled] = [0, 0];
  store.work("sizing", () => void handled++, { concurrency: 64 });
  const job = () => ({ data: VALUE, ...(hasIds && { id: keyOf(sent++) }) });
  return async (count) => {
    const total = handled + count;
    for (let left = count; left > 0; left -= 100) {
      await store.queue("sizing").sendMany(Array.from({ length: 100 }, job));
      await until("the worker keeps up", () => total - handled - left < BATCH);
    }
    await until("all jobs have run", () => handled >= total);
  };
}

/** A key of 12 bytes. */
export function keyOf(index: number): string {
  return `key/${String((index * STEP) % 1e8).padStart(8, "0")}`;
}

export async function repeat(
  count: number,
  concurrency: number,
  work: (index: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const client = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: concurrency }, client));
}

function bytesIn(folder: string): number {
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return names.reduce(
    (sum, name) => sum + 512 * (statSync(joinPath(folder, name), { throwIfNoEntry: false })?.blocks ?? 0),
    0,
  );
}

function rowOf(name: string, value: number): Row {
  return { name, value: Math.round(value), bound: "", holds: true, of: "" };
}

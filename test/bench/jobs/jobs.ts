/** Jobs in one PostgreSQL with default settings, in turn with pg-boss and Graphile Worker. */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import { NO_POSTGRES, PostgresServer } from "../../servers/postgres-server.js";
import { atMost, type Row, ratio } from "../applications.js";
import { median } from "../median.js";
import { Fleet } from "./fleet.js";
import { inTransaction, PROJECTS, requirePeer } from "./libraries.js";
import { COMPARISONS, comparisonRow, latencyRow } from "./peer-queues.js";
import { roundTripRows } from "./round-trips.js";
import { EMPTY, WORKLOADS } from "./workloads.js";

const IDLE_SECONDS = 60;
const MILLION = 1_000_000;
const HELD_MS = 120_000;

export async function startServer(): Promise<PostgresServer> {
  // The idle pools of all worker processes need more than the default of 100 connections.
  const server = await PostgresServer.start({ fsync: "on", max_prepared_transactions: 0, max_connections: 300 });
  const pool = new Pool(server.options);
  await pool.query("create table orders (id serial primary key, number int)");
  await pool.end();
  return server;
}

export function hasPeers(): boolean {
  try {
    return Boolean(requirePeer.resolve("pg-boss"));
  } catch {
    // The message below says what to install.
  }
  console.error(`The comparison with pg-boss and Graphile Worker needs npm ci --prefix ${PROJECTS}`);
  return false;
}

export async function jobRows(rounds: number): Promise<Row[]> {
  if (NO_POSTGRES) return [];
  const rows = await onNewServer(({ options }) => roundTripRows(options));
  if (hasPeers()) {
    for (const one of COMPARISONS) rows.push(await onNewServer(({ options }) => comparisonRow(options, rounds, one)));
    rows.push(await onNewServer(({ options }) => latencyRow(options)));
  }
  return rows;
}

/** The rows that one workload leaves behind must not slow down the next. */
export async function onNewServer<Result>(measure: (server: PostgresServer) => Promise<Result>): Promise<Result> {
  const server = await startServer();
  return measure(server).finally(() => server.stop());
}

/** What must not slow a queue down, and what an idle one costs. It takes about six minutes. */
export async function stressRows(rounds: number): Promise<Row[]> {
  if (NO_POSTGRES) return [];
  return [...(await compared((pair) => millionRows(pair, rounds))), ...(await compared(heldRows)), await idleRow()];
}

type Pair = { usual: Fleet; stressed: Fleet; server: PostgresServer };

/** Two servers, because an open transaction affects every database of its server. */
async function compared(measure: (pair: Pair) => Promise<Row[]>): Promise<Row[]> {
  const [other, server] = [await startServer(), await startServer()];
  const [usual, stressed] = [await Fleet.start("Ayes", other.options, 1), await Fleet.start("Ayes", server.options, 1)];
  for (const fleet of [usual, stressed]) await fleet.turn(1, EMPTY);
  const rows = await measure({ usual, stressed, server });
  await Promise.all([usual.close(), stressed.close()]);
  await Promise.all([other.stop(), server.stop()]);
  return rows;
}

async function millionRows({ usual, stressed }: Pair, rounds: number): Promise<Row[]> {
  for (const fleet of [usual, stressed]) fleet.measuresHeap = true;
  await stressed.library.fill({ ...EMPTY, backlog: MILLION });
  const [few, many]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round += 1) {
    few.push(await usual.turn(1, EMPTY));
    many.push(await stressed.turn(1, EMPTY));
  }
  const [heap = 0, usualHeap = 0] = [stressed, usual].map(({ heapBytes }) => heapBytes / 2 ** 20);
  return [
    ratio("a backlog of a million / the usual rate", median(many), median(few), 0.7),
    {
      ...atMost("the worker's heap / the usual heap", heap, usualHeap, 1.4),
      of: `${heap.toFixed(1)} of ${usualHeap.toFixed(1)} MiB`,
    },
  ];
}

/** The queue is busy the whole time. Only the last turns count, when the most dead rows have piled up. */
async function heldRows({ usual, stressed, server }: Pair): Promise<Row[]> {
  const pool = new Pool(server.options);
  const [free, held]: [number[], number[]] = [[], []];
  await inTransaction(pool, async () => {
    for (const until = performance.now() + HELD_MS; performance.now() < until;) {
      free.push(await usual.turn(1, EMPTY));
      held.push(await stressed.turn(1, EMPTY));
    }
  });
  await pool.end();
  return [
    ratio("a transaction is open for 2 min / the usual rate", median(held.slice(-5)), median(free.slice(-5)), 0.6),
  ];
}

async function idleRow(): Promise<Row> {
  const server = await startServer();
  const fleet = await Fleet.start("Ayes", server.options, 4);
  await fleet.library.close();
  await fleet.command({ is: "start", workload: WORKLOADS.queues }, 4);
  const pool = new Pool({ ...server.options, database: "template1" });
  const count = async () => {
    const query = "select xact_commit + xact_rollback as count from pg_stat_database where datname = $1";
    return Number((await pool.query(query, [server.options.database])).rows[0].count);
  };
  // An idle backend reports its statistics up to ten seconds late.
  await sleep(15_000);
  const before = await count();
  await sleep(1000 * IDLE_SECONDS);
  const value = ((await count()) - before) / IDLE_SECONDS;
  await Promise.all([pool.end(), fleet.stopWorkers()]);
  await server.stop();
  return { name: "4 idle workers with 30 queues, transactions/s", value, bound: "< 7", holds: value < 7, of: "" };
}

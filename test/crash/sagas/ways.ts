/** The setups of the kill loop: the four engines, and the ways in which `join` can hold jobs. Orders are rows in PostgreSQL. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join as joinPath } from "node:path";
import { Client, Pool, type PoolConfig } from "pg";
import { postgres, type ReturningStore } from "../../../runtime/client.js";
import { freePorts } from "../../contract/ports.js";
import { defaultDeadlines } from "../../fixture.js";
import { inCluster, inEtcd, type Shop } from "../../runtime/addons/jobs/shops.js";
import { PostgresServer } from "../../servers/postgres-server.js";
import { connectTo, type Place } from "./place.js";

/** `observe` opens a store over the same keys and jobs as those of the processes. */
export type Way = { place: Place; observe(): Promise<ReturningStore>; close(): Promise<void> };

export async function query(database: PoolConfig, text: string): Promise<Record<string, unknown>[]> {
  const client = new Client(database);
  await client.connect();
  return (await client.query(text).finally(() => client.end())).rows;
}

async function start() {
  const names = ["orders", "stock"];
  const server = await PostgresServer.start();
  const databases = Object.fromEntries(names.map((name) => [name, { ...server.options, database: `shop_${name}` }]));
  for (const database of Object.values(databases)) {
    await query(server.options, `create database ${database.database}`);
    await query(database, "create table orders (id text)");
  }
  return { databases, end: () => server.stop() };
}

/** The cluster dies with the process that has opened it. */
async function opened(): Promise<Way> {
  const { databases, end } = await start();
  const data = mkdtempSync(joinPath(tmpdir(), "ayes-shop-"));
  const url = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  const close = () => end().then(() => rmSync(data, { recursive: true }));
  return { place: { databases, url, data }, observe: () => defaultDeadlines.connect(url), close };
}

async function connected(begin: () => Promise<Shop>): Promise<Way> {
  const { databases, end } = await start();
  const { url, close } = await begin();
  return { place: { databases, url }, observe: () => defaultDeadlines.connect(url), close: () => close().then(end) };
}

/** The jobs are in the database `orders`, because that database has the tables for keys first. */
async function joined(settings: Omit<Place, "databases">): Promise<Way> {
  const { databases, end } = await start();
  const pool = new Pool(databases.orders);
  const alone = await defaultDeadlines.join({ orders: postgres(pool) }, { aborts: "throw" });
  await alone.put("release", 1);
  await alone.close().then(() => pool.end());
  const place = { databases, ...settings };
  const { pools, stores } = connectTo(place);
  const close = () => Promise.all(Object.values(pools).map((one) => one.end())).then(end);
  return { place, observe: () => defaultDeadlines.join(stores), close };
}

export const WAYS = {
  open: opened,
  connect: () => connected(inCluster),
  etcd: () => connected(inEtcd),
  join: () => joined({ decider: "orders" }),
  "join-voting": () => joined({ decider: "stock" }),
};

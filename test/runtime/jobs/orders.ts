/** Two databases where programs write orders and bills beside their keys, in each of the four ways to a store. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join as joinPath } from "node:path";
import { Pool } from "pg";
import { connect, join, postgres, type Store } from "../../../runtime/client.js";
import { freePorts } from "../../contract/ports.js";
import { PostgresServer } from "../../servers/postgres-server.js";
import type { Place } from "./place.js";
import { inCluster, inEtcd, type Shop } from "./shops.js";

/** `look` gives the keys while programs run. */
export type Way = { place: Place; look(): Promise<Store>; close(): Promise<void> };

async function start() {
  const server = await PostgresServer.start();
  const databases = { orders: server.options, stock: { ...server.options, database: "stock" } };
  const pools = Object.fromEntries(Object.entries(databases).map(([name, place]) => [name, new Pool(place)]));
  await pools.orders?.query("create database stock");
  for (const pool of Object.values(pools)) {
    await pool.query('create table orders (id text collate "C"); create table bills (id text collate "C")');
  }
  const end = async () => {
    for (const pool of Object.values(pools)) await pool.end();
    await server.stop();
  };
  const stores = Object.fromEntries(Object.entries(pools).map(([name, pool]) => [name, postgres(pool)]));
  return { databases, stores, end };
}

/** The cluster dies with the program that has opened it. */
async function opened(): Promise<Way> {
  const { databases, end } = await start();
  const data = mkdtempSync(joinPath(tmpdir(), "ayes-shop-"));
  const url = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  const close = () => end().then(() => rmSync(data, { recursive: true }));
  return { place: { databases, url, data }, look: () => connect(url), close };
}

async function connected(begin: () => Promise<Shop>): Promise<Way> {
  const { databases, end } = await start();
  const { url, close } = await begin();
  return { place: { databases, url }, look: () => connect(url), close: () => close().then(end) };
}

async function joined(): Promise<Way> {
  const { databases, stores, end } = await start();
  return { place: { databases }, look: () => join(stores), close: end };
}

export const WAYS = {
  open: opened,
  connect: () => connected(inCluster),
  etcd: () => connected(inEtcd),
  join: joined,
};

/** The ways to a store, each with two programs on the same keys: for tests of what works everywhere. */

import type { Store } from "../../../runtime/client.js";
import { connect, join, open, serve } from "../../fixture.js";
import { EtcdServer, NO_ETCD } from "../../servers/etcd-server.js";
import type { Test } from "../../tap.js";
import { type Database, PLAIN_POSTGRES } from "./joined.js";

type Programs = readonly [Store, Store];
export type Shop = { programs: Programs; url: string; close(): Promise<void> };

export async function inCluster(): Promise<Shop> {
  const cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  const connected = await connect(serving.url);
  const close = async () => {
    await connected.close();
    await serving.close();
    await cluster.close();
  };
  return { programs: [cluster, connected], url: serving.url, close };
}

export async function inEtcd(): Promise<Shop> {
  const server = await EtcdServer.start();
  const programs = [await connect(server.url()), await connect(server.url())] as const;
  const close = async () => {
    for (const program of programs) await program.close();
    await server.stop();
  };
  return { programs, url: server.url(), close };
}

/** Two programs that have joined the same database. */
export async function inDatabase({ start }: Database): Promise<Shop> {
  const { stores, end } = await start();
  const programs = [await join(stores()), await join(stores())] as const;
  const close = async () => {
    for (const program of programs) await program.close();
    await end();
  };
  return { programs, url: "", close };
}

export type Tried = (t: Test, programs: Programs) => Promise<void>;

/** Runs a test everywhere: in one database, unless others are given. */
export function everywhere(
  t: Test,
  name: string,
  test: Tried,
  databases: Readonly<Record<string, Database>> = { PostgreSQL: PLAIN_POSTGRES },
): void {
  const within = (start: () => Promise<Shop>) => async (t: Test) => {
    const { programs, close } = await start();
    t.teardown(close);
    await test(t, programs);
  };
  t.test(`${name}, in a cluster`, within(inCluster));
  t.test(`${name}, in etcd`, { skip: NO_ETCD }, within(inEtcd));
  for (const [kind, database] of Object.entries(databases)) {
    t.test(
      `${name}, in ${kind}`,
      { skip: database.skip },
      within(() => inDatabase(database)),
    );
  }
}

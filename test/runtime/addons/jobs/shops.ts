/** The ways to a store, each with two programs on the same keys: for tests of what works everywhere. */

import type { ReturningStore } from "../../../../runtime/client.js";
import { connect, join, open, serve } from "../../../fixture.js";
import { gateRounds, gateSample, sample } from "../../../sample.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import type { Test } from "../../../tap.js";
import { type Database, PLAIN_POSTGRES } from "./joined.js";

export type Programs = readonly [ReturningStore, ReturningStore];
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

export type Share = <Case>(cases: readonly Case[]) => Case[];

/**
 * `share` selects the cases for this engine. Under every seed, each case that it gets runs in a cluster or in etcd, and in one of the
 * databases. In the gate, each case runs in only one engine.
 * `gateShare` selects all cases, except in the gate, where each engine other than the cluster gets a third of them.
 */
export type Shared = (t: Test, programs: Programs, share: Share, gateShare: Share) => Promise<void>;

/** Runs a test everywhere: in one database, unless others are given. */
export function everywhere(
  t: Test,
  name: string,
  test: Shared,
  databases: Readonly<Record<string, Database>> = { PostgreSQL: PLAIN_POSTGRES },
): void {
  const engines = 2 + Object.keys(databases).length;
  const within = (start: () => Promise<Shop>, engine: number, first: number, stride: number) => async (t: Test) => {
    const { programs, close } = await start();
    t.teardown(close);
    const share: Share = (cases) =>
      sample(cases, { stride: gateRounds(engines, stride), first: gateRounds(engine, first) });
    const gateShare: Share = (cases) => gateSample(cases, { stride: start === inCluster ? 1 : 3, first: engine });
    await test(t, programs, share, gateShare);
  };
  t.test(`${name}, in a cluster`, within(inCluster, 0, 0, 2));
  t.test(`${name}, in etcd`, { skip: NO_ETCD }, within(inEtcd, 1, 1, 2));
  Object.entries(databases).forEach(([kind, database], place, { length }) => {
    t.test(
      `${name}, in ${kind}`,
      { skip: database.skip },
      within(() => inDatabase(database), 2 + place, place, length),
    );
  });
}

/** Runs a test with an application on every engine. */

import type { EtcdUrl, Result, ReturningCluster, ReturningStore } from "../../../../runtime/client.js";
import { connect, join, open, serve } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { type Test, t } from "../../../tap.js";
import { DATABASES } from "../../addons/jobs/joined.js";

/** A cluster, as the application that has opened it and as one that has connected to it. */
export async function served(t: Test) {
  const cluster = await open({ temporary: true, replicas: 2, chaos: true });
  const serving = await serve(cluster, { chaos: true });
  const client = await connect(serving.url);
  t.teardown(async () => {
    await client.close();
    await serving.close();
    await cluster.close();
  });
  return { cluster, client, serving };
}

export function onClusters(name: string, test: (t: Test, app: ReturningCluster, owner: ReturningCluster) => unknown) {
  for (const kind of ["cluster", "client"] as const) {
    t.test(`${name}: ${kind}`, async (t) => {
      const programs = await served(t);
      await test(t, programs[kind], programs.cluster);
    });
  }
}

/** The gate takes half of the databases, and `first` selects that half. */
export function onEveryEngine(name: string, test: (t: Test, app: ReturningStore) => Promise<unknown>, first = 1) {
  onClusters(name, test);
  t.test(`${name}: etcd`, { skip: NO_ETCD }, async (t) => {
    const server = await EtcdServer.start();
    t.teardown(() => server.stop());
    await using app = await connect(server.url() as EtcdUrl);
    await test(t, app);
  });
  for (const [database, { start, skip }] of gateSample(Object.entries(DATABASES), { first })) {
    t.test(`${name}: ${database}`, { skip }, async (t) => {
      const { stores, end } = await start();
      t.teardown(end);
      await using app = await join(stores());
      await app.put("first", 0);
      await test(t, app);
    });
  }
}

export const times = <T>(length: number, make: (index: number) => T) => Array.from({ length }, (_, at) => make(at));
export const outcomesOf = (results: readonly { outcome: string }[]) => [...new Set(results.map((one) => one.outcome))];
export const transactionsOf = (results: readonly Partial<Result>[]) => new Set(results.map(({ txn }) => txn)).size;

/** Earlier releases and this checkout on one cluster or etcd. `jobs/upgrade/upgrade.long.test.ts` has the same for SQL. */

import { connect, generous, open, serve } from "../../../fixture.js";
import { sample } from "../../../sample.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { type Test, t } from "../../../tap.js";
import { NO_HISTORY, released } from "../../released.js";
import { testRollingDeploy, testUpgrades } from "./upgrades.js";

const URLS: Record<string, (t: Test) => Promise<string>> = {
  async "a cluster"(t) {
    const cluster = await open({ temporary: true, replicas: 1 });
    const serving = await serve(cluster);
    t.teardown(() => serving.close().then(cluster.close));
    return serving.url;
  },
  async etcd(t) {
    const server = await EtcdServer.start();
    t.teardown(() => server.stop());
    return server.url();
  },
};

const [first, previous, latest] = NO_HISTORY
  ? []
  : await Promise.all([released(), released("0.3.0"), released("0.4.0")]);

for (const [name, start] of sample(Object.entries(URLS))) {
  const skip = NO_HISTORY || (name === "etcd" && NO_ETCD);
  const releasesAt = (url: string, old: typeof first) => ({
    old: () => generous((old as NonNullable<typeof first>).connect)(url),
    current: () => connect(url),
  });
  t.test(name, { skip }, async (t) => testUpgrades(t, { ...releasesAt(await start(t), first), sharesJobs: true }));
  t.test(`${name}, next to 0.3.0`, { skip }, async (t) => testRollingDeploy(t, releasesAt(await start(t), previous)));
  t.test(`${name}, next to 0.4.0`, { skip }, async (t) => testRollingDeploy(t, releasesAt(await start(t), latest)));
}

/** Earlier releases and this checkout on one cluster or etcd. `jobs/upgrade/upgrade.long.test.ts` has the same for SQL. */

import { connect, generous, open, serve } from "../../../fixture.js";
import { sample } from "../../../sample.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { type Test, t } from "../../../tap.js";
import { NO_HISTORY, ROLLING, released } from "../../released.js";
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

const first = NO_HISTORY ? undefined : await released();

for (const [name, start] of sample(Object.entries(URLS))) {
  const skip = NO_HISTORY || (name === "etcd" && NO_ETCD);
  const releasesAt = (url: string, old: typeof first) => ({
    old: () => generous((old as NonNullable<typeof first>).connect)(url),
    current: () => connect(url),
  });
  t.test(name, { skip }, async (t) => testUpgrades(t, { ...releasesAt(await start(t), first), sharesJobs: true }));
  for (const version of ROLLING)
    t.test(`${name}, next to ${version}`, { skip }, async (t) =>
      testRollingDeploy(t, releasesAt(await start(t), await released(version))),
    );
}

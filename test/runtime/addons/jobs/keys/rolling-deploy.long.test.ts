/** 0.11.0 and this checkout on one cluster or etcd. `../tables/rolling-deploy.long.test.ts` has the same for SQL. */

import { connect, generous, open, serve } from "../../../../fixture.js";
import { sample } from "../../../../sample.js";
import { EtcdServer, NO_ETCD } from "../../../../servers/etcd-server.js";
import { type Test, t } from "../../../../tap.js";
import { NO_HISTORY, released } from "../../../released.js";
import { testRollingDeploy } from "../rolling-deploy.js";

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

for (const [name, start] of sample(Object.entries(URLS)))
  t.test(name, { skip: NO_HISTORY || (name === "etcd" && NO_ETCD) }, async (t) => {
    const [url, release] = [await start(t), await released()];
    await testRollingDeploy(t, { old: () => generous(release.connect)(url), current: () => connect(url) });
  });

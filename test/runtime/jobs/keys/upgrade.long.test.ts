/** The release e813e223 and this checkout on one cluster or etcd. `jobs/upgrade/upgrade.long.test.ts` has the same for SQL. */

import * as current from "../../../../runtime/client.js";
import { serve } from "../../../../runtime/server/http/server.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { type Test, t } from "../../../tap.js";
import { NO_HISTORY, released } from "../../released.js";
import { testUpgrades } from "./upgrades.js";

const URLS: Record<string, (t: Test) => Promise<string>> = {
  async "a cluster"(t) {
    const cluster = await current.open({ temporary: true, replicas: 1 });
    const serving = await serve(cluster, { port: 0, chaos: false });
    t.teardown(() => serving.close().then(cluster.close));
    return serving.url;
  },
  async etcd(t) {
    const server = await EtcdServer.start();
    t.teardown(() => server.stop());
    return server.url();
  },
};

for (const [name, start] of Object.entries(URLS)) {
  t.test(name, { skip: NO_HISTORY || (name === "etcd" && NO_ETCD) }, async (t) => {
    const [url, old] = await Promise.all([start(t), released()]);
    await testUpgrades(t, { old: () => old.connect(url), current: () => current.connect(url), sharesJobs: true });
  });
}

/** The watchdog does not end a replica whose turn lasts longer than its limit, as long as that turn reads rows. */

import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import { open } from "../../../fixture.js";
import { t } from "../../../tap.js";

for (const hosts of ["threads", "processes"] as const) {
  t.test(
    `the watchdog spares a replica during ${hosts === "threads" ? "large snapshots" : "a long vote"}`,
    async (t) => {
      await using cluster = await open({ temporary: true, replicas: 1, hosts, watchdogMs: 2000 });
      await cluster.transact(Array.from({ length: 10_000 }, (_, n) => ({ op: "put", key: `k/${n}`, value: n })));
      const page = { prefix: "k/", limit: 10_000 };
      const { range, version } = await cluster.scan(page);
      if (hosts === "threads") {
        const snapshot = () => cluster.snapshot({ scans: Array.from({ length: 60 }, () => page) });
        t.equal((await Promise.all(Array.from({ length: 4 }, snapshot))).length, 4);
      } else {
        const checks = Array.from({ length: 400 }, () => ({ is: "rangeUnchanged" as const, range, version }));
        t.match(await cluster.transact([{ op: "put", key: "total", value: 1 }], { checks, retry: false }), {
          outcome: "committed",
        });
      }
      t.match(nodeOf(await cluster.status(), "n1"), { restarts: 0 });
    },
  );
}

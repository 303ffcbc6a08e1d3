/** A replica stalls for longer than a node may take to answer. Errors name it, and a wait for a settled cluster goes on. */

import { buffer } from "node:stream/consumers";
import { settle } from "../../../../cli/prove/torture/health.js";
import { open } from "../../../fixture.js";
import { t } from "../../../tap.js";

t.test("errors name the replica that has stalled", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 2, hosts: "processes", chaos: true });
  await cluster.crash("n2", { restart: false });
  await cluster.pause("n1");
  await Promise.all([
    t.rejects(cluster.locks(), { code: "unavailable", message: /^n1 did not respond/ }),
    t.rejects(buffer(cluster.backup()), { code: "unavailable", message: /n1 is not responding; n2 is held/ }),
  ]);
  await cluster.resume("n1");
});

t.test("a wait for a settled cluster outlasts a replica that has stalled", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1, hosts: "processes", chaos: true });
  await cluster.pause("n1");
  const settling = settle(cluster);
  // The first check of `settle` calls `status` and `locks` once each, so it has failed before these three calls end.
  await cluster.status();
  for (let calls = 0; calls < 2; calls += 1) await t.rejects(cluster.locks(), { code: "unavailable" });
  await cluster.resume("n1");
  t.equal(await settling, undefined);
});

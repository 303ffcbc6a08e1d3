/** VOTE11. A write never conflicts with a write whose outcome was already reported, whoever has led the two. */

import { homeOf } from "../../../../actors/transaction.js";
import { NO_RESENDS, open, settled } from "../../../fixture.js";
import { t } from "../../../tap.js";

const cluster = await open({ temporary: true, coordinators: 2, replicas: 2, chaos: true, settings: NO_RESENDS });
t.teardown(() => cluster.close());

let ids = 0;
function idAt(coordinator: string): string {
  ids += 1;
  return homeOf(`id-${ids}`, ["c1", "c2"]) === coordinator ? `id-${ids}` : idAt(coordinator);
}

// An injected delay would keep the client from counting votes, so only --late-commits forces the order here.
t.test("the client and the coordinators take turns at leading", async (t) => {
  for (const options of [{ retry: false }, { id: idAt("c1") }, { retry: false }, { id: idAt("c2") }])
    t.match(await cluster.put("turns", 1, options), { outcome: "committed" });
});

const SECOND = {
  "at another coordinator": () => ({ id: idAt("c2") }),
  "in three phases at another coordinator": () => ({ id: idAt("c2"), protocol: "3pc" as const }),
};

for (const protocol of ["2pc", "3pc"] as const) {
  for (const [name, options] of Object.entries(SECOND)) {
    t.test(`a write ${name} overtakes the decision of a ${protocol} commit`, async (t) => {
      await cluster.delay("c1", "n1", 100);
      const key = idAt("c1");
      t.match(await cluster.put(key, 1, { id: key, protocol }), { outcome: "committed" });
      t.match(await cluster.put(key, 2, options()), { outcome: "committed" });
      await settled(cluster);
      t.match(await cluster.get(key, { replica: "n1" }), { value: 2 });
    });
  }
}

t.test("the repeated outcome of an old id does not hide the last commit", async (t) => {
  await cluster.delay("c1", "n1", 100);
  const old = { id: idAt("c1") };
  await cluster.put("old", 1, old);
  await cluster.put("new", 1, { id: idAt("c1") });
  t.match(await cluster.put("old", 1, old), { outcome: "committed" });
  t.match(await cluster.put("new", 2, { id: idAt("c2") }), { outcome: "committed" });
});

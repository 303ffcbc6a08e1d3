/** In three-phase commit, a coordinator returns after the replicas have forgotten the transaction that it has in doubt. */

import { until } from "../../../../cli/terminal/polling.js";
import { open } from "../../../fixture.js";
import { t } from "../../../tap.js";

t.test("the transaction ends by itself, after which the members can change", async (t) => {
  const settings = { retainedOutcomes: 10 };
  const cluster = await open({ temporary: true, replicas: 2, protocol: "3pc", chaos: true, settings });
  t.teardown(() => cluster.close());
  await cluster.crash("c1", { at: "partial-precommit", targets: ["n1"], restart: false });
  t.match(await cluster.put("a", 1), { outcome: "committed" });
  for (let key = 0; key < 50; key += 1) await cluster.put(`key/${key}`, 1);
  await cluster.restart("c1");
  await until("nothing is in doubt", async () => (await cluster.status()).inDoubt.length === 0);
  t.match(await cluster.nodes.remove("n2"), { node: "n2" });
  t.match(await cluster.get("a"), { value: 1 });
  await t.rejects(cluster.repair("c1"), { code: "invalid" }, "a healthy coordinator keeps its log");
});

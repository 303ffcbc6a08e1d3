/** Writes while nodes die and come back: what certainly did not happen is tried again, once, and nothing else is. */

import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { LIMITS } from "../../../runtime/api/limits.js";
import { defaultDeadlines, serve } from "../../fixture.js";
import { sample } from "../../sample.js";
import { t } from "../../tap.js";

/** A deadline that no test here reaches: a put that resolves has not waited for it. */
const LONGEST = { deadlineMs: LIMITS.deadlineMs };

const cluster = await defaultDeadlines.open({ temporary: true, chaos: true });
const serving = await serve(cluster, { port: 0, chaos: true });
const link = await defaultDeadlines.connect(serving.url);
t.teardown(async () => {
  await link.close();
  await serving.close();
  await cluster.close();
});

for (const [way, client] of sample(Object.entries({ embedded: cluster, linked: link }), { first: 1 })) {
  t.test(`${way}: a write during the restart of a node waits for it`, async (t) => {
    const key = `count ${way}`;
    const add = () => client.transact([{ op: "add", key, delta: 1 }], LONGEST);
    await cluster.crash("n3");
    t.match(await add(), { outcome: "committed" }, "a replica is down");
    await cluster.crash("c1");
    t.match(await add(), { outcome: "committed" }, "the coordinator is down");
    for (const [node, at] of [
      ["n2", "before-vote"],
      ["c1", "before-decision"],
      ["c1", "after-decision"],
    ] as const) {
      await cluster.crash(node, { at });
      t.match(await add(), { outcome: "committed" }, `${node} dies ${at}`);
    }
    t.equal((await client.get(key)).value, 5, "each took effect once");
    await cluster.crash("n1");
    t.match(await client.put(key, 1, LONGEST), { outcome: "committed" });
    await cluster.crash("n1");
    t.match(await client.del(key, LONGEST), { outcome: "committed" });
  });

  t.test(
    `${way}: a node that stays down, an id of one's own, and who wants one try only, end it at once`,
    async (t) => {
      await cluster.crash("n2", { restart: false });
      t.match(await client.put("a", 1, LONGEST), { outcome: "aborted", why: { code: "unavailable", node: "n2" } });
      await cluster.restart("n2");
      await cluster.crash("c1", { at: "before-decision" });
      const own = { ...LONGEST, id: `own ${way}` };
      t.match(await client.put("a", 1, own), { outcome: "aborted", txn: own.id });
      t.match(await client.put("a", 1, own), { outcome: "aborted", txn: own.id }, "as it always will be");
      await cluster.crash("c1", { at: "before-decision" });
      t.match(await client.put("a", 1, { ...LONGEST, retry: false }), { outcome: "aborted" });
      await t.rejects(client.put("a", 1, { retry: 1 } as never), { code: "invalid", message: /retry must be/ });
    },
  );
}

t.test("of two clients at once the first one wins; a single client never loses", async (t) => {
  const rivals = await Promise.all([cluster, link].map((client) => client.put("hot", 1, LONGEST)));
  t.same(
    rivals.map(({ outcome }) => outcome).sort(),
    rivals.some(({ outcome }) => outcome === "aborted") ? ["aborted", "committed"] : ["committed", "committed"],
  );
  const several: ReturningCluster = await defaultDeadlines.open({ temporary: true, coordinators: 3 });
  t.teardown(() => several.close());
  const lost: unknown[] = [];
  for (let value = 0; value < 300; value += 1) {
    const result = await several.put("alone", value);
    if (result.outcome !== "committed") lost.push(result.why);
  }
  t.same(lost, []);
});

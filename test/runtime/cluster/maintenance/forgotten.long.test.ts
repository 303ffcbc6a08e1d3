/** In-sync replicas recover from crashes after they have begun to forget old outcomes. */

import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/client.js";
import { open, settled } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

const OPTIONS = { membership: "up-set", chaos: true, settings: { retainedOutcomes: 10 } } as const;

async function forgetAll(cluster: ReturningCluster) {
  for (let count = 0; count < 25; count += 1) await cluster.put("filler", count);
}

const pay = (cluster: ReturningCluster, more = {}) => cluster.transact([{ op: "add", key: "paid", delta: 1 }], more);

const becomes = (cluster: ReturningCluster, node: string, state: string) =>
  until(`${node} is ${state}`, async () => nodeOf(await cluster.status(), node).state === state);

/** Leaves n2 down, and prepared for a payment that has committed. */
async function payWithoutN2(cluster: ReturningCluster, more = {}) {
  await settled(cluster);
  await cluster.crash("n2", { at: "after-precommit-ack", restart: false });
  const paid = await pay(cluster, more);
  await becomes(cluster, "n2", "held");
  return paid;
}

t.test("a leader that crashes between two vote requests stops no writes", async (t) => {
  await using cluster = await open({ data: temporaryFolder(t), ...OPTIONS });
  await forgetAll(cluster);
  await cluster.crash("n1", { at: "partial-vote-request", targets: ["n2"] });
  // The answer is `unknown` if the client's question reaches n2 before the vote request does.
  t.match(await pay(cluster, { id: "order-1", retry: false }), { outcome: /aborted|unknown/ });
  await settled(cluster);
  t.match(await pay(cluster), { outcome: "committed" });
  t.match(await cluster.get("paid"), { value: 1 });
});

for (const more of gateSample([{}, { id: "order-1" }])) {
  t.test(`a replica rejoins after its transaction is forgotten: ${JSON.stringify(more)}`, async (t) => {
    const data = temporaryFolder(t);
    await using cluster = await open({ data, replicas: 2, trace: true, ...OPTIONS });
    const { position: since } = await cluster.changes();
    const { txn, outcome } = await payWithoutN2(cluster, more);
    t.equal(outcome, "committed");
    await forgetAll(cluster);
    await cluster.restart("n2");
    await becomes(cluster, "n2", "up");
    t.same(await cluster.tracing.traces({ id: txn, outcome: "aborted" }), []);
    await cluster.nodes.remove("n1");
    await cluster.close();

    await using alone = await open({ data });
    t.match(await alone.outcome(txn), { outcome: "expired" });
    t.match(await pay(alone, { id: txn }), { outcome: "unknown", why: { code: "expired" } });
    t.match(await alone.get("paid"), { value: 1, version: txn });
    t.match((await alone.changes({ since })).events[0], { txn }, "a watch does not miss the payment");
  });
}

for (const isForgotten of [false, true]) {
  t.test(`a replica rejoins after the other voters have left. Forgotten: ${isForgotten}`, async (t) => {
    await using cluster = await open({ data: temporaryFolder(t), replicas: 2, ...OPTIONS });
    const { txn } = await payWithoutN2(cluster);
    await cluster.nodes.add("n3");
    await cluster.nodes.remove("n1");
    if (isForgotten) await forgetAll(cluster);
    await cluster.restart("n2");
    await becomes(cluster, "n2", "up");
    t.match(await cluster.get("paid", { replica: "n2" }), { value: 1, version: txn });
  });
}

t.test("a leader that has crashed while it admitted a replica does not resume alone", async (t) => {
  await using cluster = await open({ data: temporaryFolder(t), replicas: 2, ...OPTIONS });
  await cluster.crash("n2", { restart: false });
  await until("n1 commits alone", async () => (await cluster.put("a", 1)).outcome === "committed");
  await cluster.crash("n1", { at: "partial-precommit", targets: ["n2"], restart: false });
  await cluster.restart("n2");
  await becomes(cluster, "n1", "held");
  await becomes(cluster, "n2", "up");
  await pay(cluster);
  await forgetAll(cluster);
  await cluster.restart("n1");
  await becomes(cluster, "n1", "up");
  t.match(await cluster.get("paid", { replica: "n1" }), { value: 1 });
});

/** An id is executed once, however many others have come since; and no fast clock keeps others from writing. */

import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { Why } from "../../../../runtime/api/errors.js";
import { newId } from "../../../../runtime/encoding/ids.js";
import { underFreshId } from "../../../../runtime/encoding/results.js";
import { connect, open, serve } from "../../../fixture.js";
import { sample } from "../../../sample.js";
import { type Test, t } from "../../../tap.js";

const SHORT = { settings: { retainedOutcomes: 20 } };

async function fill(cluster: ReturningCluster): Promise<void> {
  for (let number = 0; number < 60; number += 1) await cluster.put("other", number);
}

function pay(cluster: ReturningCluster, id: string) {
  return cluster.transact([{ op: "add", key: "paid", delta: 30 }], { id });
}

for (const shape of sample([{ protocol: "2pc" }, { protocol: "3pc" }, { membership: "up-set" }] as const, {
  stride: 3,
})) {
  t.test(`a forgotten id of one's own is not run again: ${Object.values(shape)}`, async (t: Test) => {
    const data = t.testdir();
    const first = await open({ data, replicas: 2, ...shape, ...SHORT });
    t.match(await pay(first, "order-17"), { outcome: "committed" });
    t.match(await pay(first, "order-17"), { outcome: "committed" }, "the same answer while it is remembered");
    await fill(first);
    t.match(await pay(first, "order-17"), { outcome: "unknown", why: { code: "expired" } });
    t.match(await pay(first, "order-18"), { outcome: "committed" }, "a new one runs");
    t.match(await first.verify(), { whole: true });
    await first.close();
    const second = await open({ data, ...SHORT });
    t.teardown(() => second.close());
    t.match(await pay(second, "order-17"), { outcome: "unknown", why: { code: "expired" } }, "also after a restart");
    t.equal((await second.get("paid")).value, 60);
  });
}

t.test("after a program whose clock is fast, everybody can write", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1, ...SHORT });
  const serving = await serve(cluster);
  const link = await connect(`http://127.0.0.1:${serving.port}`);
  t.teardown(async () => {
    await link.close();
    await serving.close();
    await cluster.close();
  });
  // As the ids of a client would be whose clock is an hour ahead.
  const ahead = (number: number) => `7ZZZZZZZZZ${String(number).padStart(16, "0")}`;
  for (let number = 0; number < 60; number += 1) {
    await cluster.put("a", number, { id: ahead(number) });
  }
  t.match(
    await cluster.put("a", "again", { id: ahead(0) }),
    { why: { code: "expired" } },
    "and none of them runs twice",
  );
  t.match(await cluster.put("b", 1), { outcome: "committed" });
  t.match(await link.put("b", 2), { outcome: "committed" });
});

t.test("a program whose clock is slow takes a newer id", async (t) => {
  const after = `${newId().slice(0, 8)}ZZZZZZZZZZZZZZZZZZ`;
  const ids: string[] = [];
  const result = await underFreshId(async () => {
    const txn = newId();
    ids.push(txn);
    const why = { code: "expired", node: "c1", after } as const;
    return txn > after ? { outcome: "committed", txn } : { outcome: "unknown", txn, why };
  });
  t.match(result, { outcome: "committed" });
  t.equal(ids.length, 2);
  const unknown = (why: Why) => underFreshId(async () => ({ outcome: "unknown", txn: newId(), why }));
  const refused = await unknown({ code: "expired", node: "c1" });
  t.match(refused, { outcome: "aborted", why: { code: "expired" } }, "a node has refused it, so nothing ran");
  t.match(await unknown({ code: "expired" }), { outcome: "unknown" }, "it has begun, and its end was forgotten");
});

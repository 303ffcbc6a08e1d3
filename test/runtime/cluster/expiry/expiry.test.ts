/** Keys with a time to live, on a real cluster. */

import { poll } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import { open } from "../../../fixture.js";
import { sample } from "../../../sample.js";
import { type Test, t } from "../../../tap.js";

async function everywhere(cluster: ReturningCluster, key: string): Promise<unknown[]> {
  return Promise.all(["n1", "n2"].map(async (replica) => (await cluster.get(key, { replica })).value));
}

for (const protocol of sample(["2pc", "3pc"] as const)) {
  t.test(`${protocol}: what is put for a while goes at all replicas, by a transaction`, async (t: Test) => {
    const cluster = await open({ temporary: true, replicas: 2, protocol });
    t.teardown(() => cluster.close());
    const began = Date.now();
    const put = await cluster.put("short", 1, { ttlMs: 2000 });
    t.match(put, { outcome: "committed" });
    await cluster.put("kept", 1, { ttlMs: 2000 });
    await cluster.put("kept", 2);
    await cluster.put("renewed", 1, { ttlMs: 2000 });
    await cluster.put("renewed", 2, { ttlMs: 3_600_000 });
    t.ok(await poll(async () => (await cluster.get("short")).value === undefined, Boolean));
    t.ok(Date.now() - began >= 2000, "it is there until then");
    t.same(await everywhere(cluster, "short"), [undefined, undefined]);
    t.same(await everywhere(cluster, "kept"), [2, 2], "what was written again stays");
    t.same(await everywhere(cluster, "renewed"), [2, 2]);
    t.same(await cluster.keys(), ["kept", "renewed"], "nothing of the cluster's own is shown");
    const again = await cluster.transact([{ op: "put", key: "short", value: 1, ttlMs: 2000 }], { id: put.txn });
    t.match(again, { outcome: "committed" }, "the same request again is the same transaction");
    t.equal((await cluster.get("short")).value, undefined, "and does not put it again");
    const other = await cluster.transact([{ op: "put", key: "short", value: 1, ttlMs: 2001 }], { id: put.txn });
    t.match(other, { why: { code: "id-reused" } });
  });
}

t.test("a key can be put until an instant", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  const expiresAt = Date.now() + 1500;
  const put = { op: "put", key: "short", value: 1, expiresAt } as const;
  const { txn, outcome } = await cluster.transact([put]);
  t.equal(outcome, "committed");
  t.match(await cluster.transact([put], { id: txn }), { outcome: "committed" }, "the same request again");
  const later = { ...put, expiresAt: expiresAt + 1 };
  t.match(await cluster.transact([later], { id: txn }), { why: { code: "id-reused" } });
  await cluster.transact([{ ...put, key: "past", expiresAt: 1 }]);
  t.ok(await poll(async () => (await cluster.keys()).length === 0, Boolean));
  t.ok(Date.now() >= expiresAt);
  for (const wrong of [{ expiresAt: 0 }, { expiresAt: -1.5 }, { expiresAt, ttlMs: 1 }]) {
    await t.rejects(cluster.transact([{ op: "put", key: "a", value: 1, ...wrong }]), { code: "invalid" });
  }
});

t.test("it outlives crashes and the program; a minimum, or a demand to stay, does not keep it", async (t) => {
  const data = t.testdir();
  const first = await open({ data, replicas: 2, chaos: true });
  await first.constrain("s/", { min: 0, createOnly: true });
  await first.put("s/early", 1, { ttlMs: 1 });
  await first.transact(
    Array.from({ length: 300 }, (_, index) => ({ op: "put", key: `m${index}`, value: 1, ttlMs: 1 })),
  );
  await first.crash("n1");
  await first.close();
  const second = await open({ data, replicas: 2 });
  t.teardown(() => second.close());
  t.ok(await poll(async () => (await second.keys()).length === 0, Boolean));
  t.match(await second.put("s/early", 2), { outcome: "committed" });
});

t.test("each of several that are put one after the other goes, though one replica is late", async (t) => {
  const cluster = await open({ temporary: true, replicas: 2, chaos: true });
  t.teardown(() => cluster.close());
  await cluster.delay("c1", "n2", 100);
  for (let round = 0; round < 6; round += 1) {
    await cluster.put("short", round, { ttlMs: 1 });
    t.ok(await poll(async () => (await cluster.get("short", { replica: "n1" })).value === undefined, Boolean));
  }
});

t.test("whoever is alone loses no write to an expiry, also under an id of one's own", async (t) => {
  const cluster = await open({ temporary: true, replicas: 3 });
  t.teardown(() => cluster.close());
  const lost: unknown[] = [];
  for (const end = Date.now() + 3000; Date.now() < end;) {
    const number = Math.floor(Math.random() * 30);
    const result = await cluster.put(`session/${number}`, 1, {
      ttlMs: 1 + 10 * number,
      id: `renewed-${Math.random()}`,
    });
    if (result.outcome !== "committed") lost.push(result);
  }
  t.same(lost, []);
});

t.test("a key that others write all the time does not keep those that go with it", async (t) => {
  const cluster = await open({ temporary: true, replicas: 2 });
  t.teardown(() => cluster.close());
  await cluster.transact(["a", "b", "c"].map((key) => ({ op: "put", key, value: 1, ttlMs: 1 })));
  let writes = 0;
  t.ok(
    await poll(async () => {
      const { outcome } = await cluster.put("a", writes + 2);
      if (outcome === "committed") writes += 1;
      return (await cluster.keys()).length === 1;
    }, Boolean),
  );
  t.equal((await cluster.get("a")).value, writes + 1, "nothing that was written later is lost");
});

t.test("times to live are checked", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  for (const ttlMs of [0, -1, -0.5, "9", 1e15, Number.NaN]) {
    await t.rejects(cluster.put("k", 1, { ttlMs } as never), { code: "invalid", message: /ttlMs must be an integer/ });
  }
  const expire = [{ op: "expire", key: "k", at: 1 }];
  await t.rejects(cluster.transact(expire as never), { code: "invalid", message: /must be one of put, del, add/ });
});

/** A key ends with its last put, for reads and writes alike, whatever times to live it had before. */

import { setTimeout as sleep } from "node:timers/promises";
import { open } from "../../../fixture.js";
import { t } from "../../../tap.js";

const cluster = await open({ temporary: true, replicas: 2, aborts: "throw" });
t.teardown(() => cluster.close());

const putUntil = (key: string, value: number, expiresAt: number) =>
  cluster.transact([{ op: "put", key, value, expiresAt }]);

t.test("an earlier put with a later end does not keep it", async (t) => {
  const end = Date.now() + 650;
  await putUntil("session", 1, end + 300);
  await putUntil("session", 2, end);
  await sleep(Math.max(0, end - Date.now()) + 2);
  t.equal((await cluster.get("session")).value, undefined);
  t.strictSame((await cluster.scan({ prefix: "session" })).entries, []);
});

t.test("a key that reads as absent is absent for checks and additions", async (t) => {
  for (let round = 0; round < 5; round += 1) {
    const [lock, count] = [`lock/${round}`, `count/${round}`];
    await cluster.transact([lock, count].map((key) => ({ op: "put", key, value: 7, ttlMs: 1 })));
    await sleep(3);
    t.equal((await cluster.get(lock)).value, undefined);
    await cluster.put(lock, "mine", { checks: [{ key: lock, is: "absent" }] });
    await cluster.transact([{ op: "add", key: count, delta: 1 }]);
    t.equal((await cluster.get(count)).value, 1);
  }
});

t.test("a key that has expired while nothing ran is absent at once", async (t) => {
  const options = { data: t.testdir(), replicas: 1, aborts: "throw" } as const;
  const first = await open(options);
  await first.put("session", 1, { ttlMs: 200 });
  await first.close();
  await sleep(200);
  await using next = await open(options);
  t.equal((await next.get("session")).value, undefined);
});

t.test("a request that is repeated under its id does not bring it back", async (t) => {
  const put = () => cluster.put("once", 1, { ttlMs: 100, id: "put-once" });
  await put();
  await sleep(102);
  await put();
  t.equal((await cluster.get("once")).value, undefined);
});

t.test("a key that was renewed often is removed with one change", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1, aborts: "throw" });
  const RENEWALS = 12;
  const watch = cluster.watch({ prefix: "beat" });
  await watch.started;
  const end = Date.now() + 800;
  // Two puts share each end.
  for (let value = 0; value < RENEWALS; value += 1) {
    await cluster.transact([{ op: "put", key: "beat", value, expiresAt: end + (value >> 1) }]);
  }
  await sleep(Math.max(0, end + RENEWALS - Date.now()));
  t.equal(await cluster.count(), 0);
  const values: unknown[] = [];
  for await (const { changes } of watch) {
    values.push(changes.map(({ value }) => value));
    const isRemoved =
      values.length > 1 && changes[0]?.value === undefined && String(values.at(-2)) === String(RENEWALS - 1);
    if (isRemoved) await cluster.put("beat/last", "end");
    if (changes[0]?.key === "beat/last") break;
  }
  t.strictSame(values.slice(-3), [[RENEWALS - 1], [undefined], ["end"]]);
});

t.test("keys are counted while others expire all the time", async (t) => {
  const [KEYS, ENDED, APART_MS] = [5000, 100, 2];
  const first = Date.now() - ENDED * APART_MS;
  const endOf = (index: number) => first + index * APART_MS;
  await cluster.transact(
    Array.from({ length: KEYS }, (_, index) => ({ op: "put", key: `s/${index}`, value: 1, expiresAt: endOf(index) })),
  );
  for (let round = 0; round < 3; round += 1) {
    t.ok((await cluster.count("s/")) <= KEYS - ENDED);
  }
});

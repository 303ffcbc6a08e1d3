/** Expiry does not depend on removal: every reader hides an expired key while a replica is down, and the key never comes back. */

import { until } from "../../../../cli/terminal/polling.js";
import { attach, type Cluster, type Operation } from "../../../../runtime/client.js";
import { answeredStatus, GENEROUS, open } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { exportOf, HOUR, setDate } from "./dates.js";

const sessions = (count: number, expiresAt: number): Operation[] =>
  Array.from({ length: count }, (_, index) => ({ op: "put", key: `session/${index}`, value: index, expiresAt }));

async function storedKeys(cluster: Pick<Cluster, "status">): Promise<number | undefined> {
  return (await answeredStatus(cluster)).nodes.find(({ id }) => id === "n1")?.details?.keys;
}

t.test("a key has the expiry of its last put, and a deleted key leaves nothing", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1, aborts: "throw" });
  const start = Date.now();
  for (const hours of [9, 20, 3]) await cluster.transact(sessions(4, start + hours * HOUR));
  await cluster.put("session/1", "for good");
  await cluster.transact([{ op: "add", key: "session/2", delta: 1 }]);
  await cluster.del("session/3");
  t.same(await exportOf(cluster.backup()), {
    "session/0": start + 3 * HOUR,
    "session/1": undefined,
    "session/2": start + 3 * HOUR,
  });
  const chunks: Uint8Array[] = [];
  for await (const chunk of cluster.backup()) chunks.push(chunk);
  const names = Buffer.concat(chunks)
    .toString("latin1")
    .match(/session\/\d/g);
  t.same(
    names?.sort(),
    ["session/0", "session/0", "session/1", "session/2", "session/2"],
    "only the keys that expire are in the index",
  );
});

t.test("while a replica is down", async (t) => {
  const options = { data: temporaryFolder(t), replicas: 2, chaos: true, aborts: "throw" } as const;
  const cluster = await open(options);
  t.teardown(() => cluster.close());
  const reader = attach(cluster.share());
  const [start, end] = [Date.now(), Date.now() + HOUR];
  await cluster.transact([...sessions(900, end), { op: "put", key: "session/kept", value: 1 }]);
  await cluster.get("session/0", { replica: "n1" });
  await cluster.crash("n2", { restart: false });

  const expectHidden = async (when: string): Promise<void> => {
    for (const [name, store] of Object.entries({ cluster, reader })) {
      t.match(await store.get("session/0", GENEROUS), { value: undefined, version: undefined }, `${name} ${when}`);
      for (const reverse of [false, true]) {
        const page = await store.scan({ prefix: "session/", limit: 1, reverse }, GENEROUS);
        t.match(page, { entries: [{ key: "session/kept" }], next: undefined });
      }
    }
    t.equal(await cluster.count("session/"), 1);
    t.same(await cluster.keys("session/"), ["session/kept"]);
    t.same(await exportOf(cluster.backup()), { "session/kept": undefined });
    t.equal(await storedKeys(cluster), 901, "nothing was removed");
  };
  setDate(t, end - 1);
  t.equal((await reader.get("session/0", GENEROUS)).value, 0);
  setDate(t, end);
  await expectHidden("at the expiry");
  setDate(t, start);
  await expectHidden("after the clock has stepped back");

  const aborts = async (): Promise<number> =>
    Object.values((await cluster.status()).traffic.aborted).reduce((sum, count) => sum + count, 0);
  await until("removals were tried", async () => (await aborts()) >= 2);
  t.ok((await aborts()) < 100, "a removal that fails for lack of a replica is not split");
  await cluster.close();

  await using reopened = await open(options);
  t.equal((await reopened.get("session/0", { replica: "n2" })).value, undefined, "n2 has never found it expired");
  await until("the keys are removed", async () => (await storedKeys(reopened)) === 1);
  // The probe must not be due, because the clock goes back only after two rounds that find no expired key.
  await until("the clock follows the system's time again", async () => {
    await reopened.put("probe", 1, { ttlMs: HOUR });
    return ((await exportOf(reopened.backup())).probe ?? Number.POSITIVE_INFINITY) < end + HOUR;
  });
  await reopened.transact([{ op: "put", key: "new", value: 1, expiresAt: start + 1000 }]);
  t.equal((await reopened.get("new")).value, 1);
});

t.test("checks, sums, ranges and constraints treat an expired key as absent", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 2, aborts: "throw" });
  await cluster.constrain("session/0", { createOnly: true });
  const end = Date.now() + HOUR;
  const { txn: version } = await cluster.transact(sessions(4, end));
  const before = await cluster.scan({ prefix: "session/3" });
  setDate(t, end);
  const after = await cluster.scan({ prefix: "session/3" });
  await cluster.put("seen", 1, {
    checks: [{ range: after.range, is: "rangeUnchanged", version: after.version }],
  });
  const stale = [
    { key: "session/1", is: "version", version },
    { range: before.range, is: "rangeUnchanged", version: before.version },
  ] as const;
  for (const check of stale) await t.rejects(cluster.put("seen", 2, { checks: [check] }), { code: "check-failed" });
  await cluster.transact([
    { op: "put", key: "session/0", value: "again" },
    { op: "add", key: "session/2", delta: 5 },
  ]);
  t.match(await cluster.read(["session/0", "session/2"]), [{ value: "again" }, { value: 5 }]);
});

t.test("a replica that catches up gets the expiries that it has missed", async (t) => {
  await using cluster = await open({
    temporary: true,
    replicas: 2,
    membership: "up-set",
    chaos: true,
    aborts: "throw",
  });
  const end = Date.now() + HOUR;
  await cluster.transact(sessions(3, end + HOUR));
  await cluster.crash("n2", { restart: false });
  await cluster.transact(sessions(2, end));
  await cluster.restart("n2");
  const valuesAt = async (replica: string): Promise<unknown[]> =>
    (await cluster.scan({ prefix: "session/" }, { replica })).entries.map(({ value }) => value);
  await until("n2 serves", async () => (await valuesAt("n2").catch(() => [])).length === 3);
  t.match(await cluster.verify(), { whole: true, differences: [] });
  setDate(t, end);
  t.same(await valuesAt("n2"), [2]);
});

t.test("removals do not displace the outcome of a user's id", async (t) => {
  const [RETAINED, KEYS] = [2, 7];
  const settings = { retainedOutcomes: RETAINED };
  await using cluster = await open({ temporary: true, replicas: 1, settings, aborts: "throw" });
  const start = Date.now();
  const puts = Array.from(
    { length: KEYS },
    (_, index): Operation => ({ op: "put", key: `k${index}`, value: 1, expiresAt: start + (index + 1) * HOUR }),
  );
  await cluster.transact(puts, { id: "mine" });
  for (let removed = 1; removed <= KEYS; removed += 1) {
    setDate(t, start + removed * HOUR);
    await until("the next key is removed", async () => (await storedKeys(cluster)) === KEYS - removed);
  }
  t.match(await cluster.outcome("mine"), { outcome: "committed" });
  const remembered = (await cluster.log("n1")).filter((record) => "txn" in record);
  t.ok(remembered.length <= 1 + 2 * RETAINED, "the outcomes of removals are forgotten too");
});

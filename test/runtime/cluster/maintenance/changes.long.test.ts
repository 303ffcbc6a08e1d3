/** What must outlast a change of members: outcomes, positions and rules. Also the loss of one folder after a clean stop. */

import { cpSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import { until } from "../../../../cli/terminal/polling.js";
import type { LogEntry } from "../../../../runtime/api/log.js";
import { open, settled } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { fillUp, noDisk, smallDisk } from "../../../small-disk.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

t.test("the commit of an only replica is not reported as aborted after an addition and a restart", async (t) => {
  const data = temporaryFolder(t);
  const deposit = [{ op: "add", key: "paid", delta: 100 }] as const;
  {
    await using cluster = await open({ data, replicas: 1 });
    t.match(await cluster.transact([...deposit], { id: "payment" }), { outcome: "committed" });
    await cluster.nodes.add("n2");
  }
  await using cluster = await open({ data, chaos: true });
  await cluster.crash("n2", { restart: false });
  t.not((await cluster.transact([...deposit], { id: "payment", deadlineMs: 1000 })).outcome, "aborted");
  await cluster.restart("n2");
  t.match(await cluster.transact([...deposit], { id: "payment" }), { outcome: "committed" });
  t.match(await cluster.get("paid"), { value: 100 });
});

const disk = smallDisk(t, 24);
t.test("a veto that the coordinator cannot log is not reported as an abort", { skip: noDisk(disk) }, async (t) => {
  const data = temporaryFolder(t);
  await (await open({ data })).close();
  const [folder, moved] = [join(data, "nodes", "c1"), join(disk ?? "", "c1")];
  cpSync(folder, moved, { recursive: true });
  rmSync(folder, { recursive: true });
  symlinkSync(moved, folder);
  await using cluster = await open({ data });
  const giveBack = fillUp(disk ?? "");
  // The coordinator logs the abort of each failed check in its reserve.
  const fail = (index: number) =>
    cluster.put(`k${index}`, 1, { protocol: "2pc", checks: [{ key: `${index}`.padEnd(500, "-"), is: "exists" }] });
  await until("the reserve is used up", async () => {
    const results = await Promise.all(Array.from({ length: 100 }, (_, index) => fail(index)));
    return results.some((result) => result.outcome !== "committed" && result.why.code === "disk-full");
  });
  t.match(
    await cluster.put("a", 1, { checks: [{ key: "a", is: "exists" }] }),
    { outcome: "aborted", why: { code: "disk-full", node: "c1" } },
    "no replica has prepared",
  );
  await cluster.validate("n2", () => "no");
  t.match(await cluster.put("b", 1), { outcome: "unknown", why: { node: "c1", detail: /disk is too full/ } });
  giveBack();
});

t.test("an abort that can leave with its replica is not reported", async (t) => {
  await using cluster = await open({ data: temporaryFolder(t), replicas: 2, hosts: "processes", chaos: true });
  await cluster.put("balance", 100);
  await settled(cluster);
  const kill = (node: string) => cluster.crash(node, { restart: false });
  const logs = (node: string, txn: string) =>
    until(`${node} has a record`, async () => JSON.stringify(await cluster.log(node, 5)).includes(txn));
  // With `pause`, a coordinator would lead the write.
  for (const { id, pid } of (await cluster.status()).nodes) if (id !== "n2") process.kill(Number(pid), "SIGSTOP");
  const { txn, outcome } = await cluster.put("balance", 200, { deadlineMs: 3000, retry: false });
  t.equal(outcome, "unknown");
  await logs("n2", txn);
  for (const node of ["n2", "c1", "n1"]) await kill(node);
  await cluster.restart("n1");
  await cluster.restart("n2");
  await logs("n1", txn);
  await settled(cluster);
  t.match(await cluster.outcome(txn), { outcome: "aborted" }, "no replica is in doubt");
  await kill("n2");
  t.match(await cluster.outcome(txn), { outcome: "undecided" }, "nothing shows that n2 has received the abort");
});

const shared = smallDisk(t, 64);
t.test("a removal on a full data disk asks for space", { skip: noDisk(shared) }, async (t) => {
  await using cluster = await open({ data: `${shared}/data`, replicas: 2 });
  const giveBack = fillUp(shared ?? "");
  await t.rejects(cluster.nodes.remove("n2"), { code: "disk-full", message: /free some space/i });
  giveBack();
  t.match(await cluster.nodes.remove("n2"), { node: "n2" });
});

t.test("an in-sync replica holds the data as soon as it is added", async (t) => {
  const data = temporaryFolder(t);
  {
    await using cluster = await open({ data, membership: "up-set", replicas: 1, aborts: "throw" });
    await cluster.put("a", 1);
    await cluster.nodes.add("n2");
    await cluster.nodes.replace("n1");
  }
  rmSync(join(data, "nodes", "n2"), { recursive: true });
  await using cluster = await open({ data });
  t.match(await cluster.get("a"), { value: 1 });
});

t.test("a removal names the validator that it drops", async (t) => {
  const log: LogEntry[] = [];
  await using cluster = await open({ data: temporaryFolder(t), log: (entry) => log.push(entry) });
  await cluster.validate("n2", { rule: "minimum", keys: "accounts/*", least: 0 });
  t.match(await cluster.nodes.remove("n2"), { validator: { rule: "minimum" } });
  t.match(
    log.filter(({ event }) => event === "validator-dropped"),
    [{ level: "warn", node: "n2", says: /minimum/ }],
  );
  t.equal((await cluster.nodes.remove("n3")).validator, undefined);
});

t.test("a heuristic decision does not contradict the log of a node that is down", async (t) => {
  await using cluster = await open({ data: temporaryFolder(t), chaos: true });
  await cluster.crash("c1", { at: "after-decision", txn: "sale", restart: false });
  const answer = cluster.put("stock", 9, { id: "sale" });
  await until("c1 is down", async () => nodeOf(await cluster.status(), "c1").state === "held");
  await t.rejects(cluster.doubt.resolve("sale", "abort", { reason: "guessed" }), { message: /c1.*commit/ });
  await cluster.doubt.resolve("sale", "commit", { reason: "the log says so" });
  t.match(await cluster.get("stock"), { value: 9 });
  await cluster.restart("c1");
  t.match(await answer, { outcome: "committed" });
});

for (const lost of gateSample(["n1", "n2", "n3"], { stride: 3 })) {
  t.test(`in-sync replicas that were stopped cleanly survive the loss of ${lost}`, async (t) => {
    const data = temporaryFolder(t);
    {
      await using cluster = await open({ data, membership: "up-set", aborts: "throw" });
      await cluster.put("a", 1);
    }
    rmSync(join(data, "nodes", lost), { recursive: true });
    await using cluster = await open({ data });
    t.match(await cluster.get("a"), { value: 1 });
    t.match(await cluster.put("a", 2), { outcome: "committed" });
    await cluster.repair(lost);
    await until(`${lost} is in sync`, async () => nodeOf(await cluster.status(), lost).state === "up");
    t.match(await cluster.get("a", { replica: lost }), { value: 2 });
  });
}

t.test("in-sync replicas wait for the lost one that has failed last", async (t) => {
  const data = temporaryFolder(t);
  {
    await using cluster = await open({ data, membership: "up-set", chaos: true });
    await cluster.put("a", 1);
    for (const node of ["n2", "n3"]) {
      // A replica that is in doubt would give the repair another reason to refuse.
      await settled(cluster);
      await cluster.crash(node, { restart: false });
      await until("n1 commits", async () => (await cluster.put("b", node)).outcome === "committed");
    }
  }
  rmSync(join(data, "nodes", "n1"), { recursive: true });
  await using cluster = await open({ data });
  await t.rejects(cluster.get("b", { deadlineMs: 500 }), { code: /unavailable|timeout/ }, "only n1 had the last write");
  await t.rejects(cluster.repair("n1"), { code: "stale-store", message: /n1 may have failed last/ });
});

t.test("a hung replica is removed, although the other one has restarted and waits for it", async (t) => {
  await using cluster = await open({ data: temporaryFolder(t), replicas: 2, hosts: "processes", chaos: true });
  await cluster.put("a", 1);
  await cluster.verify();
  process.kill(Number(nodeOf(await cluster.status(), "n2").pid), "SIGSTOP");
  await cluster.crash("n1");
  await until("n1 waits", async () => /n2 to confirm/.test(nodeOf(await cluster.status(), "n1").reason ?? ""));
  t.match(nodeOf(await cluster.status(), "n2"), { next: /ayes node remove n2/ });
  await cluster.nodes.remove("n2");
  t.match(await cluster.put("a", 2), { outcome: "committed" });
});

/** The folder of a coordinator is lost: what is left is read and saved, and a new log keeps all that was acknowledged. */

import { existsSync, renameSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { CrashPlan } from "../../../../runtime/api/cluster/crash-points.js";
import { newId } from "../../../../runtime/encoding/ids.js";
import { type History, receiptOf } from "../../../crash/load.js";
import { killAfterCommits } from "../../../crash/program-killer.js";
import { defaultDeadlines } from "../../../fixture.js";
import { gateSample, sample } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";

const COMMITS = 100;
const QUICK = { inquireAfterMs: 100, resendAfterMs: 100 };

async function opened(t: Test, data: string): Promise<ReturningCluster> {
  const cluster = await defaultDeadlines.open({ data, chaos: true, settings: QUICK });
  t.teardown(() => cluster.close());
  return cluster;
}

function lose(data: string): void {
  rmSync(join(data, "nodes", "c1"), { recursive: true });
}

/** Has it repaired. A person decides for commits where all replicas have promised. */
async function repaired(t: Test, cluster: ReturningCluster): Promise<void> {
  const open = (await cluster.doubt.list()).filter(({ objections }) => objections.commit === undefined);
  if (open.length > 0) {
    await t.rejects(cluster.repair("c1"), { code: "in-doubt", message: /repair c1 force/ }, "nothing is presumed");
    t.match(nodeOf(await cluster.status(), "c1"), { state: "gave-up" }, "it stays as it was");
  }
  t.match(await cluster.repair("c1", { force: open.length > 0 }), { node: "c1" });
  await until("nothing is in doubt or forced", async () => (await cluster.doubt.list()).length === 0);
}

t.test("without its coordinator a cluster reads, and a new log answers for what was before", async (t) => {
  const data = temporaryFolder(t);
  const first = await opened(t, data);
  const told = await first.put("a", 1);
  await first.put("a", 2, { id: "mine" });
  await first.transact([{ op: "put", key: "a", value: 3 }], { id: "refused", checks: [{ key: "a", is: "absent" }] });
  await t.rejects(first.repair("c1"), { code: "invalid", message: /is intact and the node is up/ });
  const { epoch = 0 } = nodeOf(await first.status(), "c1");
  await first.crash("c1", { restart: false });
  await t.rejects(first.repair("c1"), { code: "invalid", message: /ayes restart c1/ }, "its log is there");
  await first.close();
  lose(data);
  const cluster = await opened(t, data);
  t.match(nodeOf(await cluster.status(), "c1"), { state: "gave-up", next: /ayes repair c1/ });
  t.match(await cluster.get("a"), { value: 2 });
  t.match(await cluster.put("a", 4, { retry: false }), {
    outcome: "aborted",
    why: { code: "unavailable", node: "c1" },
  });
  await cluster.crash("n2", { restart: false });
  await t.rejects(cluster.repair("c1"), {
    code: "unavailable",
    message: /n2 is held\. Start or repair n2 first/,
  });
  await cluster.restart("n2");
  t.match(await cluster.repair("c1"), { node: "c1", logRecords: 2, kept: undefined });
  t.ok((nodeOf(await cluster.status(), "c1").epoch ?? 0) > epoch, "it begins above all that it has done");
  t.match(await cluster.outcome(told.txn), { outcome: "committed" });
  t.match(await cluster.put("a", 2, { id: "mine" }), { outcome: "committed" }, "it does not run again");
  t.match(await cluster.outcome("refused"), { outcome: "expired" }, "no replica remembers a refusal");
  t.match(
    await cluster.outcome("01ARZ3NDEKTSV4RRFFQ69G5FAV"),
    { outcome: "expired" },
    "no older id was certainly unused",
  );
  t.match(await cluster.get("a"), { value: 2 });
  t.match(await cluster.put("a", 5), { outcome: "committed" });
  t.match(await cluster.verify(), { whole: true });
});

t.test("a damaged log is kept beside the new one, and a repair that was cut short is finished", async (t) => {
  const data = temporaryFolder(t);
  const first = await opened(t, data);
  await first.put("a", 1);
  await first.close();
  truncateSync(join(data, "nodes", "c1", "lmdb", "data.mdb"), 4096);
  rmSync(join(data, "nodes", "n1"), { recursive: true });
  const cluster = await opened(t, data);
  t.match(await cluster.repair("n1"), { source: "n2", keys: 1 }, "first the replica that is lost, too");
  const { kept = "" } = await cluster.repair("c1");
  t.ok(existsSync(kept), kept);
  t.match(await cluster.put("a", 2), { outcome: "committed" });
  await cluster.close();
  renameSync(join(data, "nodes", "c1"), join(data, "nodes", "c1.new"));
  const again = await opened(t, data);
  t.match(await again.put("a", 3), { outcome: "committed" });
});

const POINTS: readonly CrashPlan[] = [
  { at: "partial-vote-request", targets: ["n1"] },
  { at: "before-decision" },
  { at: "after-decision" },
  { at: "partial-decision", targets: ["n2"] },
  { at: "after-release" },
];

for (const plan of gateSample(sample(POINTS, { stride: 3, first: 1 }), { outerStride: 3 })) {
  t.test(`the coordinator dies at ${plan.at} and its log is lost`, async (t) => {
    const data = temporaryFolder(t);
    const first = await opened(t, data);
    await first.put("a", "before");
    await first.crash("c1", { ...plan, txn: "t1", restart: false });
    const putting = first.put("a", "after", { id: "t1", protocol: "2pc", deadlineMs: 60_000 });
    await until("it is down", async () => nodeOf(await first.status(), "c1").state === "held");
    await first.close();
    const { outcome } = await putting;
    lose(data);
    const cluster = await opened(t, data);
    await until("n1 answers", async () => nodeOf(await cluster.status(), "n1").state === "up");
    await repaired(t, cluster);
    const { value } = await cluster.get("a");
    const end = (await cluster.outcome("t1")).outcome;
    t.equal(value, end === "committed" ? "after" : "before");
    if (outcome !== "unknown") t.equal(end, outcome);
    t.match(await cluster.put("a", "later"), { outcome: "committed" }, "the key is free");
    t.match(await cluster.verify(), { whole: true });
  });
}

t.test("what databases have promised is decided one by one, and they are told", async (t) => {
  const data = temporaryFolder(t);
  const first = await opened(t, data);
  const txn = newId();
  await first.crash("c1", { at: "before-decision", txn, restart: false });
  const decision = { stores: ["orders"] };
  const putting = first.transact([{ op: "put", key: "a", value: 1 }], { id: txn, decision, deadlineMs: 60_000 });
  await until("it is down", async () => nodeOf(await first.status(), "c1").state === "held");
  await first.close();
  t.match(await putting, { outcome: "unknown" });
  lose(data);
  const cluster = await opened(t, data);
  const refused = {
    code: "in-doubt",
    message: /\(includes databases\).*choose the outcome that it had in those databases/,
  };
  await t.rejects(cluster.repair("c1", { force: true }), refused, "the database may have promised nothing");
  await cluster.doubt.resolve(txn, "commit", { reason: "the database has promised" });
  t.match(await cluster.repair("c1"), { node: "c1" });
  t.equal(await cluster.decisions.verdict(txn), "committed");
  await until("nothing is forced", async () => (await cluster.doubt.list()).every(({ forced }) => forced.length === 0));
});

for (const how of sample(["2pc", "counted", "3pc"], { stride: 3 })) {
  t.test(`a program is killed under load (${how}), and the log of its coordinator is lost`, async (t) => {
    const data = temporaryFolder(t);
    const history = await killAfterCommits(COMMITS, [data, "threads", "load", how]);
    lose(data);
    const cluster = await opened(t, data);
    await repaired(t, cluster);
    t.same(await wrongIn(cluster, history), []);
    t.match(await cluster.put("later", 1), { outcome: "committed" });
    t.match(await cluster.verify(), { whole: true });
  });
}

/** Each transaction has left a receipt and counted one, or nothing. */
async function wrongIn(cluster: ReturningCluster, history: History): Promise<string[]> {
  const wrong: string[] = [];
  let receipts = 0;
  for (const [txn, { outcome }] of history) {
    const found = (await cluster.get(receiptOf(txn))).value !== undefined;
    if (found) receipts += 1;
    if (outcome !== "unknown" && found !== (outcome === "committed")) wrong.push(`${txn} was told ${outcome}`);
  }
  const { entries } = await cluster.scan({ prefix: "counter/" });
  const counted = entries.reduce((sum, { value }) => sum + Number(value), 0);
  return counted === receipts ? wrong : [...wrong, `${receipts} receipts, and ${counted} counted`];
}

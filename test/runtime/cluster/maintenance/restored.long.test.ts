/** The folder of one node is put back from an earlier moment: the node stays down, nothing copies it, and `repair` ends the failure. */

import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { LogEntry } from "../../../../runtime/api/log.js";
import { readShape } from "../../../../runtime/cluster/data-folder/cluster-file.js";
import { runAyes } from "../../../cli/ayes.js";
import { open, settled } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";
import { diverge } from "./damaged-cluster.js";

type Options = Parameters<typeof open>[0];

function replace(target: string, source: string) {
  rmSync(target, { recursive: true, force: true });
  cpSync(source, target, { recursive: true });
}

async function stopped(cluster: Pick<ReturningCluster, "crash" | "status">, node: string) {
  await cluster.crash(node, { restart: false });
  await until(`${node} is down`, async () => nodeOf(await cluster.status(), node).state === "held");
}

/**
 * Leaves a closed cluster with a balance of 1000. `old` is the folder of the node at a balance of 100, and `newer` is its last
 * folder. Both have the epoch that the data folder knows, as a snapshot of the last run has.
 */
async function withSnapshot(t: Test, node: string, options: Options = {}) {
  const dir = temporaryFolder(t);
  const [data = "", old = "", newer = ""] = ["data", "old", "newer"].map((name) => join(dir, name));
  const folder = join(data, "nodes", node);
  const protocol = options.membership ? "3pc" : "2pc";
  const cluster = await open({ ...options, data, aborts: "throw" });
  await cluster.put("balance", 100, { protocol });
  await settled(cluster);
  await until("the node has flushed its log", async () => (await cluster.doubt.list()).length === 0);
  await cluster.verify();
  cpSync(folder, old, { recursive: true });
  const { txn } = await cluster.put("balance", 1000, { protocol, id: "deposit" });
  await settled(cluster);
  await cluster.close();
  cpSync(folder, newer, { recursive: true });
  replace(folder, old);
  return { dir, data, folder, newer, txn };
}

async function refused(cluster: ReturningCluster, node: string) {
  await until(`${node} is refused`, async () => nodeOf(await cluster.status(), node).state === "gave-up");
  return nodeOf(await cluster.status(), node);
}

for (const hosts of gateSample(["threads", "processes"] as const, { first: 1 })) {
  t.test(`a replica in ${hosts} stays down at every start, until it is repaired`, async (t) => {
    const { data } = await withSnapshot(t, "n1");
    const verdict = { reason: /n1 has gone back in time: it lacks transaction deposit/, next: /`ayes repair n1`/ };
    const log: LogEntry[] = [];
    {
      await using cluster = await open({ data, hosts, log: (entry) => log.push(entry) });
      t.match(await cluster.get("balance"), { value: 1000 }, "the first read");
      t.match(await refused(cluster, "n1"), verdict);
      await t.rejects(cluster.get("balance", { replica: "n1" }), { code: "unavailable" });
      t.match(await cluster.put("balance", 0), { outcome: "aborted", why: { code: "unavailable" } });
      await until("the log has the advice", () => log.some(({ says }) => /deposit.*ayes repair n1/.test(says)));
    }
    await using cluster = await open({ data, hosts, chaos: true });
    t.match(await refused(cluster, "n1"), verdict);
    for (const witness of ["c1", "n2", "n3"]) await stopped(cluster, witness);
    await cluster.restart("n1").catch(() => undefined);
    t.match(await refused(cluster, "n1"), { reason: verdict.reason }, "also while no witness is up");
    for (const witness of ["c1", "n2", "n3"]) await cluster.restart(witness);
    await cluster.repair("n1");
    t.match(await cluster.get("balance", { replica: "n1" }), { value: 1000 });
    t.match(await cluster.put("balance", 1001), { outcome: "committed" });
  });
}

t.test("a coordinator stays down, and its newer folder ends the failure", async (t) => {
  const { data, folder, newer } = await withSnapshot(t, "c1");
  {
    await using cluster = await open({ data });
    t.match(await refused(cluster, "c1"), { reason: /lacks transaction deposit/, next: /`ayes repair c1`/ });
    t.match(await cluster.get("balance"), { value: 1000 });
  }
  replace(folder, newer);
  await using cluster = await open({ data });
  t.match(await cluster.outcome("deposit"), { outcome: "committed" });
  t.match(await cluster.put("balance", 1001), { outcome: "committed" });
});

t.test("an in-sync replica does not overwrite the others", async (t) => {
  const { data } = await withSnapshot(t, "n1", { membership: "up-set" });
  await using cluster = await open({ data });
  await until("the others serve", async () => (await cluster.put("other", 1)).outcome === "committed");
  for (const replica of ["n2", "n3"]) t.match(await cluster.get("balance", { replica }), { value: 1000 });
  const found = await cluster.get("balance", { replica: "n1" }).catch(() => undefined);
  t.not(found?.value, 100);
});

t.test("a stale replica is never a source, but its data can be taken out with a warning", async (t) => {
  const { dir, data, folder } = await withSnapshot(t, "n1");
  const restoredFrom = async (file: string, name: string) => {
    t.equal((await runAyes(dir, ["restore", file, join(dir, name)])).code, 0);
    await using cluster = await open({ data: join(dir, name) });
    return (await cluster.get("balance")).value;
  };
  const [whole = "", salvaged = ""] = ["whole.ayes", "salvaged.ayes"].map((name) => join(dir, name));
  t.equal((await runAyes(dir, ["backup", data, whole])).code, 0);
  t.equal(await restoredFrom(whole, "a"), 1000);
  t.match(await runAyes(dir, ["backup", folder, salvaged]), { code: 0, err: /may lack acknowledged writes/ });
  t.equal(await restoredFrom(salvaged, "b"), 100);
  await using cluster = await open({ data });
  await refused(cluster, "n1");
  t.match(await cluster.nodes.replace("n3"), { source: "n2" });
});

t.test("two replicas that differ are not copied", async (t) => {
  const data = temporaryFolder(t);
  {
    await using cluster = await open({ data, replicas: 2 });
    await cluster.put("a", 1);
  }
  diverge(readShape(data, {}).cluster, join(data, "nodes"), "n1", "a");
  const disagreement = { code: "corrupt-data", message: /disagree about the key "a"/ };
  {
    await using cluster = await open({ data });
    t.match(await cluster.verify(), { whole: false });
    await t.rejects(cluster.nodes.add(), disagreement);
  }
  t.match(await runAyes(data, ["backup", data, join(data, "backup.ayes")]), { err: disagreement.message });
});

t.test("a replica whose witnesses are all down serves reads", async (t) => {
  await using cluster = await open({ data: temporaryFolder(t), chaos: true, aborts: "throw" });
  await cluster.put("a", 1);
  await cluster.verify();
  for (const node of ["n1", "c1", "n2", "n3"]) await stopped(cluster, node);
  await cluster.restart("n1");
  t.match(await cluster.get("a", { replica: "n1" }), { value: 1 });
});

t.test("a hung witness delays linearizable reads, and the status names it", async (t) => {
  await using cluster = await open({ data: temporaryFolder(t), hosts: "processes", chaos: true, aborts: "throw" });
  await cluster.put("a", 1);
  await cluster.verify();
  await stopped(cluster, "n1");
  const { pid = 0 } = nodeOf(await cluster.status(), "n2");
  process.kill(pid, "SIGSTOP");
  try {
    void cluster.restart("n1").catch(() => undefined);
    await until("n1 waits", async () => /n2/.test(nodeOf(await cluster.status(), "n1").reason ?? ""));
    await t.rejects(cluster.get("a", { replica: "n1", deadlineMs: 500 }), { code: /unavailable|timeout/ });
    t.match(await cluster.get("a", { replica: "n1", read: "committed" }), { value: 1 });
  } finally {
    process.kill(pid, "SIGCONT");
  }
  t.match(await cluster.get("a", { replica: "n1" }), { value: 1 });
});

/** Verify: what is compared, what is excused, and a cluster that is written all the time. */

import { join } from "node:path";
import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import { until } from "../../../../cli/terminal/polling.js";
import { readShape } from "../../../../runtime/cluster/data-folder/cluster-file.js";
import { verifyFolder } from "../../../../runtime/cluster/maintenance/verify.js";
import { Load } from "../../../crash/load.js";
import { defaultDeadlines } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { copyOf, diverge, fileOf, flip, makeTemplate, QUICK, task, unplug } from "./damaged-cluster.js";

const template = await makeTemplate(t);

t.test("a folder that is whole, with progress", async (t) => {
  const data = copyOf(t, template);
  const totals: number[] = [];
  const progress = new Proxy(task(), {
    set(target, name, value) {
      if (name === "of") totals.push(value);
      return Reflect.set(target, name, value);
    },
  });
  const { whole, nodes, differences } = await verifyFolder(data, progress);
  t.same({ whole, differences }, { whole: true, differences: [] });
  t.match(nodes, [
    { node: "c1", role: "coordinator", whole: true, keys: 0 },
    { node: "n1", role: "replica", whole: true, keys: 120 },
    { node: "n2", digest: nodes[1]?.digest },
    { node: "n3", digest: nodes[1]?.digest },
  ]);
  t.ok(Math.max(...totals) >= 360, "it knows how many rows there are");
});

t.test("replicas that differ, whose rows are all right", async (t) => {
  const data = copyOf(t, template);
  for (const key of ["key-003", "extra"]) diverge(readShape(data, {}).cluster, join(data, "nodes"), "n3", key);
  const unverified = copyOf(t, data);
  const expected = {
    whole: false,
    nodes: [{ whole: true }, { whole: true }, { whole: true }, { node: "n3", whole: false, damages: [] }],
  };
  const inFolder = await verifyFolder(data, task());
  t.match(inFolder, expected);
  t.same(
    inFolder.differences.sort((left, right) => (String(left.key) < String(right.key) ? -1 : 1)),
    [
      { key: "extra", nodes: ["n3"] },
      { key: "key-003", nodes: ["n3"] },
    ],
  );
  const outvoted = { state: "gave-up", reason: /differs from the latest committed value/, next: /ayes repair n3/ };
  {
    await using cluster = await defaultDeadlines.open({ data, settings: QUICK });
    t.match(nodeOf(await cluster.status(), "n3"), outvoted, "the verdict on the folder holds at its next start");
  }
  const cluster = await defaultDeadlines.open({ data: unverified, settings: QUICK });
  t.teardown(() => cluster.close());
  const running = await cluster.verify();
  t.match(running, expected, "the same of the running cluster");
  t.equal(running.differences.length, 2);
  t.match(nodeOf(await cluster.status(), "n3"), outvoted);
  await t.rejects(cluster.get("key-003", { replica: "n3" }), { code: "unavailable" });
  await cluster.repair("n3");
  t.equal(nodeOf(await cluster.status(), "n3").reason, undefined);
  t.match(await cluster.verify(), { whole: true, differences: [] });
});

t.test("what was committed last is right, also where most replicas hold something else", async (t) => {
  const data = copyOf(t, template);
  const cluster = await defaultDeadlines.open({ data, chaos: true, settings: QUICK });
  t.teardown(() => cluster.close());
  await cluster.crash("c1", { at: "after-decision", txn: "the-one", restart: false });
  const answer = cluster.put("key-001", "newer", { id: "the-one", deadlineMs: 120_000 });
  await until("all have promised", async () => (await cluster.locks()).length === 3);
  await until("c1 is away", async () => nodeOf(await cluster.status(), "c1").state === "held");
  const plugIn = unplug(data, "c1");
  await cluster.doubt.resolve("the-one", "abort", { reason: "guessed", nodes: ["n1", "n2"] });
  plugIn();
  await cluster.restart("c1");
  t.match(await answer, { outcome: "committed" });
  await until("all know", async () => (await cluster.doubt.list())[0]?.state === "mismatch");
  // This read also makes n3 write the commit to its disk, where `verify` reads it.
  t.match(await cluster.get("key-001", { replica: "n3" }), { value: "newer" });
  const wrong = (node: string) => ({
    node,
    whole: false,
    next: `run \`ayes repair ${node} force\` to copy a replica that has the latest committed values`,
  });
  t.match(await cluster.verify(), {
    whole: false,
    differences: [{ key: "key-001", nodes: ["n1", "n2"] }],
    nodes: [{ whole: true }, wrong("n1"), wrong("n2"), { node: "n3", whole: true }],
  });
  for (const node of ["n1", "n2"]) t.match(await cluster.repair(node, { force: true }), { source: /^n[13]$/ });
  for (const replica of ["n1", "n2", "n3"]) t.match(await cluster.get("key-001", { replica }), { value: "newer" });
  t.match(await cluster.verify(), { whole: true, differences: [] });
});

t.test("several damaged rows are all named", async (t) => {
  const data = copyOf(t, template);
  for (const text of ["value-007", "value-050", "value-111"]) flip(fileOf(data, "n2"), text);
  const { nodes } = await verifyFolder(data, task());
  const said = nodes.find(({ node }) => node === "n2")?.damages.map(({ message }) => message);
  // Each value stands in the data and among the changes.
  const changes = Array(3).fill(/row \d+ of the change history is damaged/);
  t.match(said, [...changes, /key-007/, /key-050/, /key-111/]);
});

t.test("a damaged coordinator is named, with what to do", async (t) => {
  const data = copyOf(t, template);
  flip(fileOf(data, "c1"), "deletion-of-nothing");
  const { nodes } = await verifyFolder(data, task());
  t.match(
    nodes.filter(({ whole }) => !whole),
    [{ node: "c1", damages: [{ code: "corrupt-log" }], next: /`ayes repair c1`/ }],
  );
  await using cluster = await defaultDeadlines.open({ data });
  const [c1] = (await cluster.status()).nodes;
  t.match(c1, { id: "c1", state: "gave-up" }, "it opens without that one, to be read and repaired");
  t.match(await cluster.put("a", 1, { deadlineMs: 100 }), { outcome: "aborted", why: { code: "unavailable" } });
});

t.test("a cluster that is written all the time", async (t) => {
  const cluster = await defaultDeadlines.open({ data: temporaryFolder(t) });
  t.teardown(() => cluster.close());
  const load = new Load(cluster);
  await until("the load runs", () => load.committed > 100);
  for (let round = 0; round < 2; round += 1) t.match(await cluster.verify(), { whole: true, differences: [] });
  await load.stop();
});

t.test("what is undecided at one replica is no difference", async (t) => {
  const data = copyOf(t, template);
  const cluster = await defaultDeadlines.open({ data, chaos: true, settings: QUICK });
  t.teardown(() => cluster.close());
  await cluster.crash("n2", { at: "before-ack", txn: "the-one", restart: false });
  t.match(await cluster.put("key-001", "newer", { id: "the-one" }), { outcome: "committed" });
  await until("n2 is down", async () => nodeOf(await cluster.status(), "n2").state === "held");
  await until("the others have it", async () => (await cluster.locks()).length === 0);
  const running = await cluster.verify();
  t.match(running, { whole: true }, "n2 is down with its promise");
  t.match(
    running.nodes.find(({ node }) => node === "n2"),
    { inDoubt: 1 },
  );
  await cluster.close();
  t.match(await verifyFolder(data, task()), { whole: true });
});

t.test("nothing there, and a folder in use", async (t) => {
  await t.rejects(verifyFolder(temporaryFolder(t), task()), { code: "no-cluster" });
  const cluster = await defaultDeadlines.open({ data: temporaryFolder(t) });
  t.teardown(() => cluster.close());
  const { data } = await cluster.status();
  await t.rejects(verifyFolder(data, task()), { code: "in-use" });
});

/** A replica of an up-set that is behind: nothing is copied from it, and it is neither called right nor wrong. */

import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import { embedded } from "../../../../cli/statements/link.js";
import { parse } from "../../../../cli/statements/parsing/parse.js";
import { type Request, Session } from "../../../../cli/statements/session.js";
import { until } from "../../../../cli/terminal/polling.js";
import { fileReader } from "../../../../cli/terminal/values.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import { verifyFolder } from "../../../../runtime/cluster/maintenance/verify.js";
import { defaultDeadlines, GENEROUS, settled } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { contains, type Test, t } from "../../../tap.js";
import { flip, journalOf, QUICK, task } from "./damaged-cluster.js";

const LAST = "the-last-one";
const refused = { code: "unavailable", message: /n1 is catching up: it is waiting for n2/ };

/** Only n2 has all data. It is down, and n1, which is behind, is up. */
async function onlyOneComplete(t: Test): Promise<{ data: string; cluster: ReturningCluster }> {
  const data = temporaryFolder(t);
  const cluster = await defaultDeadlines.open({
    data,
    chaos: true,
    autoRepair: false,
    membership: "up-set",
    replicas: 2,
    settings: QUICK,
  });
  t.teardown(() => cluster.close());
  t.match(await cluster.put("a", 1), { outcome: "committed" });
  await cluster.crash("n1", { restart: false });
  t.match(await cluster.put("d", LAST), { outcome: "committed" });
  await cluster.crash("n2", { restart: false });
  await cluster.restart("n1");
  return { data, cluster };
}

/** Nothing is copied from n1 by these calls. */
async function refusesAll(t: Test, cluster: ReturningCluster): Promise<void> {
  await t.rejects(cluster.nodes.replace("n2"), refused);
  await t.rejects(cluster.nodes.remove("n2"), refused);
  await t.rejects(cluster.nodes.add(), refused);
  await t.rejects(cluster.backup()[Symbol.asyncIterator]().next(), refused);
  await t.rejects(cluster.repair("n1"), { code: "invalid", message: /n1 is catching up: it is waiting for n2/ });
}

t.test("the only complete replica is down: it is not overwritten, and nobody is told to", async (t) => {
  const { data, cluster } = await onlyOneComplete(t);
  const status = await cluster.status();
  t.match(nodeOf(status, "n1"), { state: "catching-up", reason: /is waiting for n2/, next: "restart n2" });
  t.equal(nodeOf(status, "n2").next, "run `ayes restart n2`");
  t.match(await cluster.verify(), {
    whole: true,
    differences: [],
    nodes: [
      { node: "n1", whole: false, behind: "it is waiting for n2", damages: [], next: undefined },
      { node: "n2", whole: true, behind: undefined },
    ],
  });
  await refusesAll(t, cluster);
  for (const force of [false, true]) await t.rejects(cluster.repair("n2", { force }), refused);
  t.match(nodeOf(await cluster.status(), "n2"), { state: "held" }, "it stays as it was");
  await cluster.restart("n2");
  for (const replica of ["n1", "n2"]) t.match(await cluster.get("d", { replica }), { value: LAST });
  t.match(await cluster.verify(), { whole: true, nodes: [{ whole: true }, { whole: true }] });
  await cluster.crash("n1", { restart: false });
  t.match(await cluster.put("e", 1), { outcome: "committed" });
  const behind = { whole: true, nodes: [{ behind: "it will catch up when it starts" }, { whole: true }] };
  t.match(await cluster.verify(), behind, "while the other one serves");
  await cluster.close();
  t.match(await verifyFolder(data, task()), behind, "and when none runs");
});

t.test("whoever writes or reads meanwhile hears for whom it waits, and that nothing was begun", async (t) => {
  const { cluster } = await onlyOneComplete(t);
  const why = { code: "unavailable", node: "n1", detail: "n1 is waiting for n2" };
  const soon = { deadlineMs: 300 };
  t.match(await cluster.put("a", 2, soon), { outcome: "aborted", why });
  t.match(await cluster.put("a", 2, { ...soon, id: "the-one" }), { outcome: "unknown", why }, "it may have run before");
  await t.rejects(cluster.get("a", soon), { code: "unavailable", message: contains("n1 is waiting for n2") });
  t.match(await cluster.get("a", { read: "committed" }), { value: 1 });
  const session = new Session(embedded(cluster), fileReader(undefined));
  const say = (text: string) => session.run(parse(text)[0] as Request);
  t.match(await say("restart n1"), {
    text: /^n1 is running but not serving requests yet: it is waiting for n2.*\. Restart n2$/,
  });
  const answer = cluster.put("a", 3, { deadlineMs: 120_000 });
  t.match(await say("restart n2"), { text: "n2 is up" });
  t.match(await answer, { outcome: "committed" }, "one that still waits is served");
});

t.test("the same when the journal of the only complete replica is damaged", async (t) => {
  const { data, cluster } = await onlyOneComplete(t);
  flip(journalOf(data, "n2"), LAST);
  await t.rejects(cluster.restart("n2"), { code: "damaged-store" });
  const advice = /^run `ayes repair n2`, which checks .* put the latest files of n2 back/;
  t.match(nodeOf(await cluster.status(), "n2"), { state: "gave-up", next: advice });
  const { whole, nodes } = await cluster.verify();
  t.equal(whole, false);
  t.match(nodes, [{ behind: "it is waiting for n2" }, { damages: [{ code: "damaged-store" }], next: advice }]);
  await refusesAll(t, cluster);
  await t.rejects(cluster.repair("n2"), { code: "stale-store", message: /No storage was replaced/ });
  await cluster.close();
  t.match((await verifyFolder(data, task())).nodes, [{ behind: "it is waiting for n2" }, { next: advice }]);
});

for (const isWritten of [true, false]) {
  t.test(
    `writes continue while the former leader catches up, ${isWritten ? "with" : "without"} a write before`,
    async (t) => {
      await using cluster = await defaultDeadlines.open({ temporary: true, chaos: true, membership: "up-set" });
      t.match(await cluster.put("a", 1, GENEROUS), { outcome: "committed" });
      await settled(cluster);
      await cluster.crash("n1", { restart: false });
      if (isWritten) t.match(await cluster.put("a", 2, GENEROUS), { outcome: "committed" });
      await cluster.cut("n1", "n2");
      await cluster.restart("n1");
      t.match(await cluster.put("a", 3, GENEROUS), { outcome: "committed" });
      t.match(nodeOf(await cluster.status(), "n1"), { state: "catching-up" });
    },
  );
}

t.test("a replica is copied from one that is complete, though another one is up before it", async (t) => {
  const data = temporaryFolder(t);
  const cluster = await defaultDeadlines.open({ data, chaos: true, membership: "up-set", settings: QUICK });
  t.teardown(() => cluster.close());
  await cluster.put("a", 1);
  await cluster.crash("n1", { restart: false });
  t.match(await cluster.put("d", LAST), { outcome: "committed" });
  // It runs, and its leader cannot give it what it lacks. Its link to n3 stays, because n3 waits for it after each start (VOUCH1).
  await cluster.cut("n1", "n2");
  await cluster.restart("n1");
  t.match(nodeOf(await cluster.status(), "n1"), { state: "catching-up" });
  t.match((await cluster.verify()).nodes, [{ behind: "it is catching up" }, { whole: true }, { whole: true }]);
  t.match(await cluster.repair("n3", { force: true }), { source: "n2" });
  await until("n3 serves", async () => nodeOf(await cluster.status(), "n3").state === "up");
  t.match(await cluster.nodes.replace("n3"), { source: "n2", kept: /n3\.replaced-/ });
  await cluster.cut("n1", "n2", false);
  await until("n1 serves", async () => nodeOf(await cluster.status(), "n1").state === "up");
  for (const replica of ["n1", "n2", "n3"]) t.match(await cluster.get("d", { replica }), { value: LAST });
});

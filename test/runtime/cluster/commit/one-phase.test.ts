/** With one replica a commit takes one phase, whatever restarts, and both phases where people want to see them. */

import { until } from "../../../../cli/terminal/polling.js";
import type { NodeStatus, TraceSummary } from "../../../../runtime/client.js";
import { NO_RESENDS, open } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

t.test("one message there, one flush, one message back", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1, trace: true, chaos: true, settings: NO_RESENDS });
  const costs = async (what: string, txn: string, wanted: { messages: number; forcedWrites: number }) => {
    const isIt = ({ messages, forcedWrites, ...trace }: TraceSummary) =>
      trace.txn === txn && messages === wanted.messages && forcedWrites === wanted.forcedWrites;
    await until(what, async () => (await cluster.tracing.traces()).some(isIt));
  };
  const ONE = { messages: 2, forcedWrites: 1 };
  await costs("the first one has taken one phase", (await cluster.put("a", 1)).txn, ONE);
  const named = await cluster.transact([{ op: "put", key: "a", value: 2 }], { protocol: "2pc" });
  await costs("a program that names the protocol gets all of it", named.txn, { messages: 4, forcedWrites: 3 });
  await costs("the next one takes one phase again", (await cluster.put("a", 3)).txn, ONE);
  await cluster.crash("n1", { at: "after-vote" });
  const crashed = await cluster.put("a", 4);
  t.equal(crashed.outcome, "committed", "it comes to the point, and goes on after that");
  const isBack = ({ id, state, restarts }: NodeStatus) => id === "n1" && state === "up" && restarts === 1;
  await until("n1 is back", async () => (await cluster.status()).nodes.some(isBack));
  t.match(await cluster.get("a"), { value: 4 });
});

t.test("an id is executed once, also after a restart and by more replicas", async (t) => {
  const data = temporaryFolder(t);
  const add = { op: "add", key: "n", delta: 1 } as const;
  const first = await open({ data, replicas: 1 });
  t.match(await first.transact([add], { id: "once" }), { outcome: "committed" });
  t.match(await first.transact([add], { id: "never", checks: [{ key: "n", is: "absent" }] }), { outcome: "aborted" });
  await first.close();
  await using cluster = await open({ data, replicas: 1 });
  const ask = async () => {
    t.match(await cluster.transact([add], { id: "once" }), { outcome: "committed" });
    t.match(await cluster.transact([add], { id: "once", protocol: "2pc" }), { outcome: "committed" });
    t.match(await cluster.transact([{ ...add, delta: 2 }], { id: "once" }), {
      outcome: "aborted",
      why: { code: "id-reused" },
    });
    t.match(await cluster.outcome("once"), { outcome: "committed" });
    t.match(await cluster.outcome("never"), { outcome: "aborted", why: { code: "check-failed" } });
    t.match(await cluster.get("n"), { value: 1 });
  };
  await ask();
  await cluster.nodes.add();
  await ask();
});

t.test("while the replica is down nobody says how it ended", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1, chaos: true });
  const { txn } = await cluster.put("a", 1);
  await cluster.crash("n1", { restart: false });
  await until("it is known to be down", async () => (await cluster.status()).nodes.some(({ state }) => state !== "up"));
  await t.rejects(cluster.outcome(txn), { code: "unavailable" });
  t.match(await cluster.transact([{ op: "put", key: "a", value: 1 }], { id: txn }), { outcome: "unknown" });
  t.match(await cluster.put("a", 2, { retry: false, deadlineMs: 1000 }), {
    outcome: "aborted",
    why: { code: "unavailable" },
  });
  await cluster.restart("n1");
  t.match(await cluster.outcome(txn), { outcome: "committed" });
});

/** What an operator is told of nodes and transactions: each thing once, by the same names. */

import { until } from "../../../../cli/terminal/polling.js";
import type { LogEntry } from "../../../../runtime/api/log.js";
import { OperatorLog } from "../../../../runtime/cluster/tracing/operator-log.js";
import { defaultDeadlines } from "../../../fixture.js";
import { t } from "../../../tap.js";

t.test("a node that dies and comes back, and one that is kept down", async (t) => {
  const told: LogEntry[] = [];
  const cluster = await defaultDeadlines.open({
    temporary: true,
    replicas: 2,
    chaos: true,
    log: (entry) => told.push(entry),
  });
  t.teardown(() => cluster.close());
  const eventsOf = (name: string) => told.filter(({ node }) => node === name).map(({ event }) => event);
  t.same(eventsOf("n1"), ["node-starting", "node-up"]);
  await cluster.crash("n1");
  await until("it is back", () => eventsOf("n1").includes("node-restarted"));
  t.same(eventsOf("n1").slice(2), ["node-down", "node-starting", "log-replayed", "node-restarted"]);
  await cluster.crash("n2", { restart: false });
  await until("it is told", () => eventsOf("n2").includes("node-held"));
  t.match(told.at(-1), { level: "warn", says: /n2 is down and will not be restarted automatically: .*stay down/ });
});

t.test("a transaction that stays in doubt, and an outcome that was forced and is wrong", async (t) => {
  const told: LogEntry[] = [];
  const diary = new OperatorLog(
    (entry) => told.push(entry),
    () => Promise.reject(new Error("nobody looks")),
  );
  const doubt = (ageMs: number) => ({ txn: "t1", ageMs, keys: ["secret"], waitingFor: ["c1"], phases: {} });
  diary.note({ nodes: [], inDoubt: [doubt(100)] });
  t.same(told, [], "it is on its way");
  for (const ageMs of [11_000, 16_000]) diary.note({ nodes: [], inDoubt: [doubt(ageMs)] });
  t.match(told, [{ event: "in-doubt", level: "warn", says: /t1 has been in doubt for 11 s and is waiting for c1/ }]);
  t.notMatch(JSON.stringify(told), /secret/, "its keys are nobody's business");
  diary.note({ nodes: [], inDoubt: [] });
  const forced = { node: "n1", outcome: "aborted", reason: "why", by: "ann", at: 1, txn: "t1" } as const;
  for (const real of [undefined, "committed", "committed"] as const) {
    diary.note({ nodes: [], inDoubt: [], forced: [{ ...forced, ...(real && { real }) }] });
  }
  t.same(
    told.map(({ event }) => event),
    ["in-doubt", "in-doubt-over", "forced-wrong"],
  );
});

t.test("a node that runs and does not answer", async (t) => {
  const told: LogEntry[] = [];
  const cluster = await defaultDeadlines.open({ temporary: true, replicas: 1, hosts: "processes", chaos: true });
  t.teardown(() => cluster.close());
  const diary = new OperatorLog(
    (entry) => told.push(entry),
    () => cluster.status(),
  );
  await cluster.pause("n1");
  for (let look = 0; look < 2; look += 1) diary.note(await cluster.status());
  t.match(told, [{ event: "node-silent", level: "warn", node: "n1", says: /n1 is not responding/ }]);
  t.equal(told.length, 1, "once");
  await cluster.resume("n1");
  diary.note(await cluster.status());
  t.match(told.at(-1), { event: "node-silent-over", level: "info", node: "n1" });
  await cluster.pause("n1");
  diary.note(await cluster.status());
  await cluster.crash("n1", { restart: false });
  diary.note(await cluster.status());
  t.match(
    told.slice(2),
    [{ event: "node-silent" }, { event: "node-failing", says: /ayes restart n1/ }],
    "a dead node is not responding again",
  );
});

t.test("a failing node is logged again for a new reason, but not for a new count", async (t) => {
  const told: LogEntry[] = [];
  const diary = new OperatorLog(
    (entry) => told.push(entry),
    () => Promise.reject(new Error("the log does not poll here")),
  );
  const node = { id: "n2", role: "replica", host: "machine", pid: 1, epoch: 1, restarts: 0, state: "down" } as const;
  const reasons = ["its connection was closed", "it cannot be reached for 900 ms", "it cannot be reached for 5.9 s"];
  for (const reason of reasons) diary.note({ nodes: [{ ...node, reason, next: "start it" }], inDoubt: [] });
  t.match(told, [{ says: /connection was closed/ }, { event: "node-failing", says: /cannot be reached.*start it/i }]);
});

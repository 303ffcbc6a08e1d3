/** ONE5: a program asks the only replica itself, so its commits need no other node, and nothing is lost when that one dies. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import { t } from "../../../tap.js";
import { COMMITTED, opened } from "../validators/ruled-cluster.js";

t.test("a coordinator that hangs holds up nothing", async (t) => {
  const cluster = await opened(t, { temporary: true, replicas: 1, hosts: "processes", watchdogMs: 0 });
  const { nodes } = await cluster.status();
  const coordinator = nodes.find(({ role }) => role === "coordinator")?.pid as number;
  process.kill(coordinator, "SIGSTOP");
  t.match(await cluster.put("a", 1), COMMITTED);
  process.kill(coordinator, "SIGCONT");
  t.match(await cluster.transaction(async (t) => t.put("a", Number((await t.get("a")).value) + 1)), COMMITTED);
  t.match(await cluster.put("b", 1, { id: "mine" }), COMMITTED);
  t.match(await cluster.put("b", 1, { id: "mine" }), COMMITTED, "the same answer again");
  const { txn: id } = await cluster.put("c", 1);
  t.match(await cluster.put("c", 1, { id }), COMMITTED, "also if the coordinator has not seen the id");
  t.match(await cluster.put("c", 2, { id }), { outcome: "aborted", why: { code: "id-reused" } });
  t.equal((await cluster.get("c")).value, 1);
  t.equal((await cluster.get("a")).value, 2);
});

t.test("the replica dies under load: each answer is true", async (t) => {
  const cluster = await opened(t, { temporary: true, replicas: 1 });
  const told = [];
  for (let round = 0; round < 4; round += 1) {
    const asked = Array.from({ length: 30 }, (_, index) => cluster.put(`${round}/${index}`, round));
    await Promise.race([asked[round * 3], sleep(round)]);
    await cluster.crash("n1");
    told.push(...(await Promise.all(asked)).map((result, index) => ({ ...result, round, index })));
    await until("the replica is back", async () => (await cluster.put("after", 1)).outcome === "committed");
  }
  for (const { outcome, txn, round, index } of told) {
    const { value } = await cluster.get(`${round}/${index}`);
    const known = (await cluster.outcome(txn)).outcome;
    if (outcome !== "unknown") t.equal(outcome === "committed", value === round, `${txn} was told ${outcome}`);
    if (value === round) t.equal(known, "committed");
  }
  t.equal(told.length, 120);
});

/** A restarted node logs what it has replayed, and what it does about each unfinished transaction. */

import { until } from "../../../../cli/terminal/polling.js";
import type { Log } from "../../../../runtime/api/log.js";
import { open } from "../../../fixture.js";
import { t } from "../../../tap.js";

t.test("a participant in doubt, and then its coordinator", async (t) => {
  const lines: string[] = [];
  const log: Log = ({ event, says }) => {
    if (event === "log-replayed" || event === "transaction-recovered") lines.push(says);
  };
  const cluster = await open({ temporary: true, chaos: true, coordinators: 1, replicas: 2, aborts: "return", log });
  t.teardown(() => cluster.close());
  t.same(lines, [], "a new node has nothing to replay");
  await cluster.crash("c1", { restart: false });
  await cluster.restart("c1");
  t.same(lines.splice(0), ["c1 replayed its log: 0 records, 0 unfinished transactions"], "it guesses no protocol");
  await cluster.crash("c1", { at: "after-decision", restart: false });
  const reply = cluster.put("a", 1, { id: "T", deadlineMs: 120_000 });
  await until("c1 is down", async () => (await cluster.status()).nodes.some(({ state }) => state === "held"));
  await cluster.crash("n1", { restart: false });
  await cluster.restart("n1");
  await cluster.restart("c1");
  t.same(lines, [
    "n1 replayed its log: 1 record, 1 unfinished transaction",
    "n1: T is in doubt, keeping its locks and asking c1 for the outcome",
    "c1 replayed its log: 1 record, 1 unfinished transaction",
    "c1: T committed, sending COMMIT to n1, n2",
  ]);
  t.equal((await reply).outcome, "committed");
});

/** VOTE12. A coordinator that has restarted before a vote began needs no replica for an abort. `test/golden` has a restart during the vote. */

import { poll } from "../../../../cli/terminal/polling.js";
import { open, settled } from "../../../fixture.js";
import { t } from "../../../tap.js";

t.test("a write aborts while a replica is frozen, also after an earlier restart of the coordinator", async (t) => {
  const cluster = await open({ temporary: true, replicas: 2, hosts: "processes", watchdogMs: 0 });
  t.teardown(() => cluster.close());
  const nodeOf = async (name: string) => (await cluster.status()).nodes.find(({ id }) => id === name);
  process.kill(Number((await nodeOf("c1"))?.pid), "SIGKILL");
  await poll(
    () => nodeOf("c1"),
    (node) => node?.state === "up" && node.restarts === 1,
  );
  t.match(await cluster.put("warm", 1), { outcome: "committed" });
  await settled(cluster);

  // A signal freezes n2, because a client does not count the votes while a fault is injected.
  const pid = Number((await nodeOf("n2"))?.pid);
  process.kill(pid, "SIGSTOP");
  try {
    const { outcome, txn } = await cluster.put("late", 1, { deadlineMs: 500, retry: false });
    // The client waits only one second for the coordinator's answer, which a busy machine can miss.
    t.match(outcome, /^(aborted|unknown)$/);
    const records = await poll(
      async () => (await cluster.log("c1")).filter((record) => "txn" in record && record.txn === txn),
      ({ length }) => length > 0,
    );
    t.match(records, [{ kind: "decided", attempt: 0, outcome: "aborted", why: { code: "unavailable", node: "n2" } }]);
  } finally {
    process.kill(pid, "SIGCONT");
  }
  t.equal((await cluster.get("late")).value, undefined);
});

/** A trace shows the crashes that matter to its transaction, however long after its last step they happen. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import { open } from "../../../fixture.js";
import { t } from "../../../tap.js";

t.test("a later crash belongs to a decided transaction only while a crashed replica is in doubt", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 2, coordinators: 1, chaos: true, trace: true });
  const crashed = async (txn: string) => new Set((await cluster.tracing.trace(txn)).lives.map(({ node }) => node));
  const put = (id: string) => cluster.put(id, 1, { id, protocol: "3pc", deadlineMs: 60_000 });
  t.match(await put("finished"), { outcome: "committed" });
  const ends = async () =>
    (await cluster.tracing.trace("finished")).steps.filter(({ records }) =>
      records.some(({ record }) => record.kind === "concluded"),
    );
  await until("all three nodes have reported the commit", async () => (await ends()).length === 3);
  await cluster.crash("n1", { at: "before-precommit-ack", txn: "in-doubt", restart: false });
  t.match(await put("in-doubt"), { outcome: "committed" });
  await sleep(300);
  await cluster.crash("c1", { restart: false });
  await until("the trace shows the second crash", async () => (await crashed("in-doubt")).has("c1"));
  t.notOk((await crashed("finished")).has("c1"));
});

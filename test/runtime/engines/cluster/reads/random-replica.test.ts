/** Direct reads go to random replicas. A tight loop keeps one only for a moment, and never keeps one that has stopped. */

import { until } from "../../../../../cli/terminal/polling.js";
import { open, settled } from "../../../../fixture.js";
import { t } from "../../../../tap.js";

const cluster = await open({ temporary: true, chaos: true });
t.teardown(() => cluster.close());
await cluster.put("a", 1);
await settled(cluster);

async function replicasOf(reads: number): Promise<(string | undefined)[]> {
  const replicas = [];
  for (let count = 0; count < reads; count += 1) replicas.push((await cluster.get("a")).replica);
  return replicas;
}

t.test("each of a few reads chooses anew", async (t) => {
  const replicas = await replicasOf(600);
  // Random choices repeat the replica in 200 cases. Both bounds are six standard deviations away.
  const repeats = replicas.filter((replica, index) => replica === replicas[index - 1]).length;
  t.ok(repeats > 130 && repeats < 270, `${repeats} repeats`);
});

t.test("a tight loop still reaches every replica, and leaves one that crashes", async (t) => {
  const last = (await replicasOf(20_000)).at(-1) ?? "";
  await until("the loop changes its replica again", async () => new Set(await replicasOf(100)).size === 3);
  await replicasOf(5000);
  await cluster.crash(last, { restart: false });
  t.notOk((await replicasOf(5000)).includes(last));
});

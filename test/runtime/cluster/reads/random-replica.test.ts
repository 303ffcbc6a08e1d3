/** Direct reads go to random replicas. A tight loop keeps one only for a moment, and never keeps one that has stopped. */

import { open, settled } from "../../../fixture.js";
import { t } from "../../../tap.js";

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

t.test("a tight loop keeps its replica for the rest of 100 ms, unless that replica crashes", async (t) => {
  // With the real clock, a busy machine would never reach the limit.
  let now = Math.ceil(performance.now()) + 100;
  performance.now = () => now;
  t.teardown(() => void Reflect.deleteProperty(performance, "now"));
  const differentIn = async (reads: number) => new Set(await replicasOf(reads)).size;
  await replicasOf(2400);
  t.equal(await differentIn(100), 3, "the first 2,500 reads choose anew");
  now += 99;
  t.equal(await differentIn(100), 1, "the later reads keep the replica");
  now += 1;
  t.equal(await differentIn(100), 3, "the next period chooses anew");
  const kept = (await replicasOf(2500)).at(-1) ?? "";
  await cluster.crash(kept, { restart: false });
  t.notOk((await replicasOf(100)).includes(kept));
});

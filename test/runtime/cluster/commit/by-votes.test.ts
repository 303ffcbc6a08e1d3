/** A program that counts the votes itself: what it was told stays true, whichever node dies meanwhile. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { Result } from "../../../../runtime/api/operations.js";
import { withoutBatches } from "../../../../runtime/transactions/public-store.js";
import { sample } from "../../../sample.js";
import { t } from "../../../tap.js";
import { opened } from "../validators/ruled-cluster.js";

const VICTIMS = ["c1", "n2", "c1", "n3"];
const PUTS = 40;

async function allUp(cluster: ReturningCluster): Promise<void> {
  await until("all are up", async () => (await cluster.status()).nodes.every(({ state }) => state === "up"));
}

for (const hosts of sample(["threads", "processes"] as const, { first: 1 })) {
  t.test(`${hosts}: nodes die while and after it tells of commits`, async (t) => {
    const cluster = await opened(t, { temporary: true, replicas: 3, hosts });
    const seen = { committed: 0, aborted: 0 };
    for (const [round, victim] of VICTIMS.entries()) {
      const asked = Array.from({ length: PUTS }, (_, index) => cluster.put(`${round}/${index}`, round));
      await Promise.race([asked[round * 3], sleep(round)]);
      await cluster.crash(victim);
      const told = await Promise.all(asked);
      await allUp(cluster);
      await until("nothing is in doubt", async () => (await cluster.doubt.list()).length === 0);
      for (const [index, { outcome, txn }] of told.entries()) {
        const known = await cluster.outcome(txn);
        const { value } = await cluster.get(`${round}/${index}`);
        t.equal(value, known.outcome === "committed" ? round : undefined, `${txn} was told ${outcome}`);
        if (outcome !== "unknown") t.equal(known.outcome, outcome);
        if (known.outcome === "committed" || known.outcome === "aborted") seen[known.outcome] += 1;
      }
    }
    t.ok(seen.committed > 0);
    t.equal(seen.committed + seen.aborted, VICTIMS.length * PUTS, "each has an outcome");
  });
}

t.test("a conflict is told with its reason, and frees the keys at once", async (t) => {
  const cluster = await opened(t, { temporary: true, replicas: 3 });
  const results = await Promise.all(
    Array.from({ length: 50 }, (_, index) => cluster.put("same", index, { retry: false })),
  );
  const [winners, losers] = [true, false].map((won) =>
    results.filter(({ outcome }) => (outcome === "committed") === won),
  );
  t.ok(winners?.length);
  t.ok(losers?.length);
  for (const loser of losers ?? []) {
    t.match(loser, { outcome: "aborted", why: { code: "conflict", key: "same" } });
    t.match(await cluster.outcome(loser.txn), { outcome: "aborted", why: { code: "conflict" } });
  }
  t.match(await cluster.put("same", "last", { retry: false }), { outcome: "committed" });
  t.match(await cluster.del("nothing"), { outcome: "committed" }, "there is nothing to write");
});

t.test("ids that are sent again after a node died do not run twice", async (t) => {
  const cluster = await opened(t, { temporary: true, replicas: 3 });
  withoutBatches(cluster);
  const ends: string[] = [];
  for (const [round, victim] of VICTIMS.entries()) {
    const put = (index: number, id?: string) => cluster.put(`${round}/${index}`, round, id === undefined ? {} : { id });
    const asked = Array.from({ length: PUTS }, (_, index) => put(index));
    await Promise.race([asked[round * 3], sleep(round)]);
    await cluster.crash(victim);
    const told = await Promise.all(asked);
    await allUp(cluster);
    // A put that ran twice would leave the same value, so every key gets another one in between.
    await until("nothing is in doubt", async () => (await cluster.doubt.list()).length === 0);
    const values = await Promise.all(told.map((_, index) => cluster.get(`${round}/${index}`)));
    const overwrites = values.map(({ key }) => ({ op: "put" as const, key, value: "later" }));
    t.match(await cluster.transact(overwrites), { outcome: "committed" });
    const again = await Promise.all(told.map(({ txn }, index) => put(index, txn)));
    await until("nothing is in doubt", async () => (await cluster.doubt.list()).length === 0);
    const after = await Promise.all(again.map((_, index) => cluster.get(`${round}/${index}`)));
    for (const [index, { outcome }] of again.entries()) {
      const runs = [values, after].filter((read) => read[index]?.value === round).length;
      const is = ["aborted", "committed", "applied twice"][runs];
      ends.push(`told ${told[index]?.outcome}, then ${outcome}, and is ${is}`);
    }
  }
  const possible =
    /told (committed|unknown), then (committed|unknown), and is committed|told (aborted|unknown), then (aborted|unknown), and is aborted/;
  t.same(
    ends.filter((end) => !possible.test(end)),
    [],
  );
  t.ok(ends.some((end) => end.endsWith("then committed, and is committed")));
});

t.test("beside programs that write their keys without a pause, others get them too", async (t) => {
  const cluster = await opened(t, { temporary: true, replicas: 3 });
  await cluster.put("busy/0", 1);
  let isOver = false;
  const committers = new Set<number>();
  const busy = Array.from({ length: 4 }, async (_, index) => {
    while (!isOver) if ((await cluster.put(`busy/${index}`, 1)).outcome === "committed") committers.add(index);
  });
  try {
    await until("every busy writer commits", () => committers.size === 4);
    t.match(await cluster.get("busy/0"), { value: 1 });
    const commits = async (asked: Promise<Result>) => (await asked).outcome === "committed";
    await until("a single key is written", () => commits(cluster.put("busy/0", 2)));
    await until("all are written together", () =>
      commits(cluster.transact([0, 1, 2, 3].map((index) => ({ op: "put", key: `busy/${index}`, value: 3 })))),
    );
    t.match(await cluster.constrain("busy/", { min: 0 }), { outcome: "committed" });
  } finally {
    isOver = true;
  }
  await Promise.all(busy);
});

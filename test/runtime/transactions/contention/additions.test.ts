/** Many add to one key at once: none loses it to another, each has an end of its own, and all replicas tell the same. */

import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { Result } from "../../../../runtime/api/operations.js";
import { newId } from "../../../../runtime/encoding/ids.js";
import { open, settled } from "../../../fixture.js";
import { t } from "../../../tap.js";

const CALLERS = 40;

const add = (cluster: ReturningCluster, key: string, delta: number) => cluster.transact([{ op: "add", key, delta }]);

function together<Answer>(work: (index: number) => Promise<Answer>, callers = CALLERS): Promise<Answer[]> {
  return Promise.all(Array.from({ length: callers }, (_, index) => work(index)));
}

const committed = (results: readonly { outcome: string }[]) =>
  results.filter(({ outcome }) => outcome === "committed").length;

const shared = open({ temporary: true, replicas: 3, chaos: true });
t.teardown(async () => (await shared).close());

t.test("each addition commits under its own id, and is a change of its own", async (t) => {
  const cluster = await shared;
  const { position: since } = await cluster.changes();
  const results = await together(() => add(cluster, "sold", 1));
  t.equal(committed(results), CALLERS);
  t.equal(new Set(results.map(({ txn }) => txn)).size, CALLERS);
  t.match(await cluster.outcome(results[7]?.txn ?? ""), { outcome: "committed" });
  await settled(cluster);
  for (const replica of ["n1", "n2", "n3"]) {
    const { events } = await cluster.changes({ since, replica });
    t.same(
      events.map(({ changes }) => changes),
      results.map((_, index) => [{ key: "sold", value: index + 1 }]),
      `${replica} tells each sum`,
    );
    const places = new Map(events.map(({ txn, position }) => [txn, position]));
    for (const result of results) t.match(result, { position: places.get(result.txn) });
    t.equal(new Set(places.values()).size, CALLERS, "a watch can go on from each of them");
    t.match(await cluster.get("sold", { replica }), { value: CALLERS, version: events.at(-1)?.txn });
  }
});

t.test("functions that add to a hot key, and have keys of their own, run once", async (t) => {
  const cluster = await shared;
  const results = await together((index) =>
    cluster.transaction(async (t) => {
      const { value } = await t.get<number>(`own/${index}`);
      t.put(`own/${index}`, (value ?? 0) + 1);
      t.add("counted", 2);
    }),
  );
  t.same(new Set(results.map(({ outcome, attempts }) => `${outcome} ${attempts}`)), new Set(["committed 1"]));
  t.equal((await cluster.get("counted")).value, 2 * CALLERS);
  t.equal(await cluster.count("own/"), CALLERS);
});

t.test("callers may choose ids, and one that comes again adds nothing", async (t) => {
  const cluster = await shared;
  const ids = Array.from({ length: CALLERS }, newId);
  const send = () => Promise.all(ids.map((id) => cluster.transact([{ op: "add", key: "chosen", delta: 1 }], { id })));
  const [first, second] = await Promise.all([send(), send()]);
  t.equal(committed(first), CALLERS);
  t.same(second, first);
  t.equal((await cluster.get("chosen")).value, CALLERS);
});

t.test("a minimum refuses what does not fit, and no more", async (t) => {
  const cluster = await shared;
  await cluster.put("stock/tea", 25);
  await cluster.constrain("stock/", { min: 0 });
  const results = await together(() => add(cluster, "stock/tea", -1));
  t.equal(committed(results), 25);
  const refused = results.filter(({ outcome }) => outcome !== "committed");
  for (const one of refused) t.match(one, { outcome: "aborted", why: { code: "constraint", key: "stock/tea" } });
  t.match(await cluster.outcome(refused[0]?.txn ?? ""), { outcome: "aborted", why: { code: "constraint" } });
  t.equal((await cluster.get("stock/tea")).value, 0);
});

t.test("other writes and reads of the key come in between", async (t) => {
  const cluster = await shared;
  let isOver = false;
  const adding = together(async () => {
    while (!isOver) t.equal((await add(cluster, "mixed", 1)).outcome, "committed");
  }, 16);
  for (let round = 1; round <= 5; round += 1) {
    t.match(await cluster.put("mixed", 1000 * round), { outcome: "committed" });
    const { value } = await cluster.get<number>("mixed");
    t.ok(value !== undefined && value >= 1000 * round && value < 1000 * (round + 1), `${value}`);
  }
  isOver = true;
  await adding;
});

t.test("a replica dies while many add: what was told stays true, and nothing counts twice", async (t) => {
  const cluster = await shared;
  const told: Result[] = [];
  for (const victim of ["n2", "c1"]) {
    const adding = together(() => add(cluster, "survives", 1));
    await cluster.crash(victim);
    told.push(...(await adding));
    await until("all are up", async () => (await cluster.status()).nodes.every(({ state }) => state === "up"));
  }
  await until("nothing is in doubt", async () => (await cluster.doubt.list()).length === 0);
  const ends = await Promise.all(told.map(async ({ txn }) => cluster.outcome(txn)));
  for (const [index, { outcome }] of told.entries()) {
    if (outcome !== "unknown") t.equal(ends[index]?.outcome, outcome);
  }
  for (const replica of ["n1", "n2", "n3"]) {
    t.equal((await cluster.get("survives", { replica })).value ?? 0, committed(ends), replica);
  }
});

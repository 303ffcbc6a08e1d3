/** A collection with a text name orders its ids as text. `clear` with a number as a bound never deletes outside the numeric range. */

import { deferred } from "../../../runtime/async/deferred.js";
import type { CollectionId, CollectionQuery } from "../../../runtime/client.js";
import { open } from "../../fixture.js";
import { t } from "../../tap.js";

const app = await open({ temporary: true, replicas: 1, aborts: "throw" });
t.teardown(() => app.close());

type Case = [ids: CollectionId[], query: CollectionQuery];
const DIGITS = [1, 2, 3, 4, 5, 6, 7, 8, 9];
const REFUSAL = { code: "invalid", message: /orders its ids as text.*Nothing was deleted/ };
const CLEARS = {
  "by itself": (name: string, query: CollectionQuery) => app.collection(name).clear(query),
  "in a transaction": (name: string, query: CollectionQuery) => app.transaction((t) => t.collection(name).clear(query)),
};

let count = 0;
async function filled(ids: readonly CollectionId[]): Promise<string> {
  const name = `orders-${count++}`;
  await app.transact(ids.map((id) => ({ op: "put", key: `${name}/${id}`, value: true })));
  return name;
}

async function idsIn(name: string): Promise<string> {
  return (await app.keys(`${name}/`, 10_000)).map((key) => key.slice(name.length + 1)).join();
}

for (const [way, clear] of Object.entries(CLEARS)) {
  t.test(`it is refused where it would delete outside the numeric range, ${way}`, async (t) => {
    const cases: Case[] = [
      [[3, 500, 1000], { end: 500 }],
      [[5, 9, 10], { start: 10 }],
      [[2, 7, 30], { start: 2, end: 8 }],
      [[5, 9, 10], { after: 10 }],
      [[3, 9, 10], { after: 5, reverse: true }],
      [[3, 1000], { start: "0", end: 500, limit: 1 }],
      [[-1, -5, 2], { end: -3 }],
      [["001", "100"], { end: 50 }],
      [[3, "1f3a"], { end: 5 }],
    ];
    for (const [ids, query] of cases) {
      const name = await filled(ids);
      await t.rejects(clear(name, query), REFUSAL, JSON.stringify(query));
      t.equal(await idsIn(name), ids.map(String).sort().join());
    }
  });

  t.test(`otherwise it deletes what a scan lists, ${way}`, async (t) => {
    const cases: [...Case, left: string][] = [
      [DIGITS, { end: 5 }, "5,6,7,8,9"],
      [DIGITS, { start: 3, end: 8 }, "1,2,8,9"],
      [DIGITS, { after: 2, limit: 3 }, "1,2,6,7,8,9"],
      [DIGITS, { after: 4, reverse: true }, "4,5,6,7,8,9"],
      [[3, 60, 500], { end: 500 }, "500,60"],
      [[5, 9, 10], { start: 5 }, "10"],
      [[1, 2, 30], { end: 5, limit: 2 }, "30"],
      [[3, 7, "latest"], { end: 5 }, "7,latest"],
      [["20300115-a", "20300215-b"], { start: 20300101, end: 20300201 }, "20300215-b"],
      [[3, 60, 1000], { end: "500" }, "60"],
    ];
    for (const [ids, query, left] of cases) {
      const name = await filled(ids);
      await clear(name, query);
      t.equal(await idsIn(name), left, JSON.stringify(query));
    }
  });
}

t.test("an id beyond the first page counts too", async (t) => {
  const name = await filled([...Array.from({ length: 1100 }, (_, index) => 10_000 + index), 200_000]);
  for (const clear of Object.values(CLEARS)) await t.rejects(clear(name, { end: 30_000 }), REFUSAL);
});

t.test("it reads no id outside its range", async (t) => {
  const name = await filled(DIGITS);
  const readsOf = async (end: CollectionId): Promise<number> => {
    const count = async () => Number(/^ayes_read_duration_seconds_count\S* (\d+)/m.exec(await app.metrics())?.[1]);
    const before = await count();
    await app.collection(name).clear({ end });
    return (await count()) - before;
  };
  const ofFewIds = await readsOf(2);
  await app.transact(Array.from({ length: 3000 }, (_, id) => ({ op: "put", key: `${name}/9${id}`, value: true })));
  t.ok(ofFewIds > 0);
  t.equal(await readsOf(3), ofFewIds);
});

t.test("a transaction compares its own writes, and does not conflict with writes outside the range", async (t) => {
  const name = await filled([1, 2]);
  const withOwnWrite = app.transaction((t) => {
    t.collection(name).put(10, true);
    return t.collection(name).clear({ end: 5 });
  });
  await t.rejects(withOwnWrite, REFUSAL);
  const [cleared, written] = [deferred(), deferred()];
  const clearing = app.transaction(
    async (t) => {
      const deleted = await t.collection(name).clear({ end: 5 });
      cleared.resolve();
      await written.promise;
      return deleted;
    },
    { maxAttempts: 1 },
  );
  await cleared.promise;
  await app.collection(name).put(7, true);
  written.resolve();
  t.equal(await clearing, 2);
});

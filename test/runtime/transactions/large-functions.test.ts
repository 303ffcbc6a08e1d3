/** Functions that read many keys, or much at once. */

import type { Transaction } from "../../../runtime/client.js";
import { meanwhile, open } from "../../fixture.js";
import { t } from "../../tap.js";

t.test("a function reads a range in few pages, and again after a conflict, however large it is", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1, aborts: "throw" });
  t.teardown(() => cluster.close());
  const value = "v".repeat(1024 * 1000);
  for (let key = 10; key < 50; key += 1) await cluster.put(`k/${key}`, value);
  await cluster.put("other", 0);
  let runs = 0;
  const work = async (tx: Transaction) => {
    runs += 1;
    let count = 0;
    for await (const _ of tx.scanAll({ prefix: "k/" })) count += 1;
    await tx.get("other");
    if (runs === 1) await meanwhile(() => cluster.put("other", 1));
    tx.put("count", count);
    return count;
  };
  const count = await cluster.transaction(work, { deadlineMs: 120_000 });
  t.same([count, runs], [40, 2]);
});

t.test("a function that reads too many single keys hears what to do", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1, aborts: "throw" });
  t.teardown(() => cluster.close());
  const keys = Array.from({ length: 1000 }, (_, index) => `k/${index}`);
  const read = cluster.transaction(async (tx) => {
    await tx.read(keys);
    await tx.get("one more");
  });
  await t.rejects(read, { code: "too-large", message: /can read at most 1,000 keys and pages\. .* t\.scan/ });
  await cluster.transaction(async (tx) => {
    await tx.read(keys);
    tx.put("sum", 1);
  });
});

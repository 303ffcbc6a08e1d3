/** What many jobs share: commits, looks from the front of their queue, and the signs of life of their program. */

import { setTimeout as sleep } from "node:timers/promises";
import t from "tap";
import { until } from "../../../cli/terminal/polling.js";
import { open } from "../../../runtime/client.js";
import { hiddenKey } from "../../../runtime/encoding/hidden-keys.js";
import { TOGETHER } from "../../../runtime/jobs/batched-removal.js";
import { SIGN_MS } from "../../../runtime/jobs/heartbeat.js";
import { waitingKey } from "../../../runtime/jobs/keys/layout.js";
import { Queue } from "../../../runtime/jobs/polling.js";
import { everywhere } from "./shops.js";

everywhere(t, "a burst of jobs takes few commits, and keeps its order", async (t, [other, shop]) => {
  const numbers = Array.from({ length: 2 * TOGETHER + 1 }, (_, number) => number);
  const sending = Promise.all(numbers.map((number) => shop.send("mails", number)));
  const named = shop.send("bills", "named", { id: "order-7" });
  const elsewhere = shop.send("bills", "plain");
  await t.rejects(shop.send("mails", 1, { delayMs: -1 }), { code: "invalid" }, "a wrong one fails alone");
  const sent = await sending;
  const commits = new Set([...sent, await named, await elsewhere].map(({ txn }) => txn));
  t.equal(commits.size, 5, "three for the burst, one for another queue, one for an id");
  const seen: unknown[] = [];
  other.work("mails", ({ id, data }) => void seen.push([id, data]), { concurrency: TOGETHER });
  await until("all came", () => seen.length === numbers.length);
  t.same(
    seen,
    sent.map((result, number) => [result.outcome === "committed" && result.value, number]),
  );
});

everywhere(t, "a worker with quick handlers takes jobs in full batches", async (t, [shop]) => {
  await Promise.all(Array.from({ length: 400 }, (_, number) => shop.send("mails", number)));
  const watch = shop.watch({ prefix: hiddenKey(["running"]) });
  await watch.started;
  const batches: number[] = [];
  shop.work("mails", () => undefined, { concurrency: 64 });
  for await (const { changes } of watch) {
    if (changes[0]?.value !== undefined) batches.push(changes.length);
    if (batches.reduce((sum, size) => sum + size, 0) === 400) break;
  }
  // A database takes a hundred keys beside other commits, and etcd half of what is too much. The last jobs fill no batch.
  const elsewhere = t.name.endsWith("etcd") ? [32, 24] : [50];
  t.same([...new Set(batches)], t.name.endsWith("cluster") ? [64, 16] : elsewhere);
});

everywhere(t, "watches tell keys with letters that libraries take for placeholders", async (t, [shop]) => {
  const watch = shop.watch();
  await watch.started;
  await shop.put(["why?", "`\\u003f"], 1);
  t.same((await watch.next()).value.changes, [{ key: ["why?", "`\\u003f"], value: 1 }]);
  await watch.return();
});

t.test("a function cannot send beside its transaction, also where a burst is open", async (t) => {
  await using shop = await open({ temporary: true, replicas: 1 });
  const outside = shop.send("mails", 1);
  await t.rejects(
    shop.transaction(() => shop.send("mails", 2)),
    { code: "invalid", message: /use the methods of its argument `t`/ },
  );
  t.equal((await outside).outcome, "committed");
});

t.test(
  "a job that comes late to the front is found without news, also while another one waits for its time",
  async (t) => {
    await using shop = await open({ temporary: true, replicas: 1 });
    const queue = new Queue(shop, "mails");
    const found = async () => (await queue.look(10)).due.map(({ row }) => row.data);
    await shop.send("mails", "tomorrow", { delayMs: 86_400_000 });
    await shop.send("mails", "first");
    t.same(await found(), ["first"]);
    const row = { attempt: 0, sentAt: 1, data: "late" };
    await shop.put(waitingKey("mails", "id", row), row);
    await until("it is found", async () => (await found()).length === 2);
    t.same(await found(), ["late", "first"]);
  },
);

t.test("signs of life go by time, not by jobs, and end when all is quiet", async (t) => {
  await using shop = await open({ temporary: true, replicas: 1 });
  const signs = async () => Number((await shop.scan({ prefix: hiddenKey(["program"]) })).entries[0]?.value);
  let worked = 0;
  shop.work("mails", () => void ++worked);
  const start = performance.now();
  for (let sent = 1; sent <= 10; sent += 1) {
    await shop.send("mails", sent);
    await until("it is worked", () => worked === sent);
    await sleep(20);
  }
  const given = await signs();
  t.ok(given <= 1 + Math.ceil((performance.now() - start) / SIGN_MS), `${given} signs`);
  await sleep(SIGN_MS);
  const atRest = await signs();
  await sleep(1.2 * SIGN_MS);
  t.equal(await signs(), atRest);
});

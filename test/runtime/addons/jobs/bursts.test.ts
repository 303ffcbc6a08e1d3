/** What many jobs share: commits, looks from the front of their queue, and the signs of life of their program. */

import { AsyncResource } from "node:async_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { poll, until } from "../../../../cli/terminal/polling.js";
import { jobsIn } from "../../../../runtime/addons/jobs/jobs.js";
import { BATCH_SIZE, commit } from "../../../../runtime/addons/jobs/key-requests.js";
import { dataKey, waitingKey } from "../../../../runtime/addons/jobs/keys/layout.js";
import { HEARTBEAT_MS } from "../../../../runtime/addons/jobs/worker/leases.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { hiddenKey } from "../../../../runtime/encoding/hidden-keys.js";
import { flatStore } from "../../../contract/jobs/flat-store.js";
import { open } from "../../../fixture.js";
import { t } from "../../../tap.js";
import { everywhere } from "./shops.js";

everywhere(t, "a burst of jobs takes few commits, and keeps its order", async (t, [other, shop]) => {
  const numbers = Array.from({ length: 2 * BATCH_SIZE + 1 }, (_, number) => number);
  const sending = Promise.all(numbers.map((number) => shop.send("mails", number)));
  const named = shop.send("bills", "named", { id: "order-7" });
  const elsewhere = shop.send("bills", "plain");
  await t.rejects(shop.send("mails", 1, { delayMs: Number.NaN }), { code: "invalid" }, "a wrong one fails alone");
  const sent = await sending;
  const commits = new Set([...sent, await named, await elsewhere].map(({ txn }) => txn));
  if (t.name.endsWith("PostgreSQL")) t.equal(commits.size, 2, "one for all plain jobs, and one for an id");
  else t.equal(commits.size, 5, "three for the burst, one for another queue, one for an id");
  const seen: unknown[] = [];
  other.work("mails", ({ id, data }) => void seen.push([id, data]), { concurrency: BATCH_SIZE });
  await until("all came", () => seen.length === numbers.length);
  t.same(
    seen,
    sent.map((result, number) => [result.outcome === "committed" && result.value, number]),
  );
});

everywhere(t, "a burst of sends with ids shares commits, and adds each id once", async (t, [, shop]) => {
  const queue = shop.queue<number>("receipts");
  await queue.send(-1, { id: "order-7" });
  const numbers = Array.from({ length: 200 }, (_, number) => number);
  const sent = await Promise.all(numbers.map((number) => queue.trySend(number, { id: `order-${number}` })));
  t.same(
    sent.map((result) => result.outcome === "committed" && result.value),
    numbers.map((number) => (number === 7 ? undefined : `order-${number}`)),
  );
  t.ok(new Set(sent.map(({ txn }) => txn)).size <= 50, "at least four sends share a commit");
  t.match(await queue.counts(), { waiting: 200 });
});

t.test("a send is not refused because another transaction has lost the same key", async (t) => {
  // The reads of a replica in another process pass the router, which remembers the lost keys.
  await using app = await open({ temporary: true, replicas: 1, hosts: "processes" });
  const options = { id: "product-7", replace: true, delayMs: 60_000 };
  const interfere = AsyncResource.bind(() => app.send("reindex", 1, options));
  const lost = await app.transaction(
    async (tx) => {
      await tx.get(dataKey("reindex", options.id));
      await interfere();
      await tx.get("a");
    },
    { maxAttempts: 1 },
  );
  t.equal(lost.outcome, "aborted");
  t.match(await app.transaction((tx) => tx.send("reindex", 2, options), { maxAttempts: 3 }), { outcome: "committed" });
});

t.test("a worker with quick handlers claims jobs in full batches", async (t) => {
  await using shop = await open({ temporary: true, replicas: 1 });
  await Promise.all(Array.from({ length: 400 }, (_, number) => shop.send("mails", number)));
  const watch = shop.watch({ prefix: hiddenKey(["running"]) });
  await watch.started;
  const batches: number[] = [];
  shop.work("mails", () => undefined, { concurrency: 64 });
  for await (const { changes } of watch) {
    if (changes[0]?.value !== undefined) batches.push(changes.length);
    if (batches.reduce((sum, size) => sum + size, 0) === 400) break;
  }
  t.same([...new Set(batches)], [64, 16], "only the last jobs fill no batch");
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
    { code: "invalid", message: /app\.send\(\).*argument `t`.*app\.outside/ },
  );
  t.equal((await outside).outcome, "committed");
});

t.test(
  "a job that comes late to the front is found without news, also while another one waits for its time",
  async (t) => {
    await using shop = await open({ temporary: true, replicas: 1 });
    const request = { queue: "mails", limit: 10, leaseMs: 60_000, isRenewed: false, allowsSuspects: true };
    const found = async () =>
      (await flatStore(jobsIn(shop)).claim(request)).jobs.map(({ data }) => JSON.parse(String(data)));
    await shop.send("mails", "tomorrow", { delayMs: 86_400_000 });
    await shop.send("mails", "first");
    t.same(await found(), ["first"]);
    const row = { attempt: 0, sentAt: 1, data: "late" };
    await shop.put(waitingKey("mails", "id", row), row);
    t.same(await poll(found, (jobs) => jobs.length > 0), ["late"]);
  },
);

t.test("heartbeats go by time, not by jobs, and end with the last job", async (t) => {
  await using shop = await open({ temporary: true, replicas: 1 });
  const heartbeats = async () => Number((await shop.scan({ prefix: hiddenKey(["program"]) })).entries[0]?.value ?? 0);
  const start = performance.now();
  await Promise.all(Array.from({ length: 10 }, (_, number) => shop.send("mails", number)));
  await shop.queue("mails").drain(() => until("a heartbeat is written", async () => (await heartbeats()) > 0));
  const written = await heartbeats();
  t.ok(written <= 1 + Math.ceil((performance.now() - start) / HEARTBEAT_MS), `${written} heartbeats`);
  await sleep(1.2 * HEARTBEAT_MS);
  t.equal(await heartbeats(), written);
});

t.test(
  "a change of a job that loses its last attempt names the cause, because its caller has set no precondition",
  async (t) => {
    await using cluster = await open({ temporary: true, replicas: 1 });
    const [hasRead, isChanged] = [deferred(), deferred()];
    const keys = { transaction: (work: never) => cluster.transaction(work, { maxAttempts: 1 }) };
    const committing = commit(keys as never, async (tx) => {
      await tx.get("head");
      hasRead.resolve(undefined);
      await isChanged.promise;
      tx.put("head", "late");
    });
    await hasRead.promise;
    await cluster.put("head", "first");
    isChanged.resolve(undefined);
    await t.rejects(committing, {
      code: "check-failed",
      outcome: "aborted",
      message: /another process changed the job.*Nothing was written. Try again/,
    });
  },
);

/** `close` refuses new calls, and finishes the earlier ones. */

import { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { deferred } from "../../../../runtime/async/deferred.js";
import type { EtcdUrl, ReturningStore } from "../../../../runtime/client.js";
import { connect, GENEROUS, join, open } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";
import { DATABASES } from "../../addons/jobs/joined.js";
import { outcomesOf, served, times, transactionsOf } from "../../engines/batches/engines.js";

async function* slowContent() {
  yield Buffer.alloc(100_000);
  await sleep(50);
  yield Buffer.alloc(100_000);
}

async function finishesEarlierCalls(t: Test, start: () => Promise<ReturningStore>) {
  const app = await start();
  const schema = {
    "~standard": { version: 1 as const, vendor: "test", validate: (value: unknown) => sleep(20, { value }) },
  };
  const puts = Promise.all(times(60, (index) => app.put(`views/${index}`, 1)));
  const others = Promise.all<{ outcome: string }>([
    ...["Dear", "Dear Ann"].map((text) => app.put("draft", text)),
    ...times(3, () => app.update<number>("count", (count = 0) => count + 1)),
    app.collection("users", schema).put("ann", 1),
    app.files.write("scan.bin", Readable.from(slowContent())),
    app.send("mails", "hello"),
    app.transaction(async (t) => {
      await sleep(20);
      t.put("function", (await app.get("absent")).value ?? 1);
      t.afterCommit(() => app.put("after-commit", 1));
    }),
  ]);
  const closing = app.close(GENEROUS);
  const later: Promise<unknown>[] = [
    app.put("late", { transaction: 1 }),
    app.get("draft"),
    app.send("mails", "late"),
    app.files.write("late", "text"),
  ];
  for (const call of later) await t.rejects(call, { code: "closed" });
  await closing;
  t.same(outcomesOf([...(await puts), ...(await others)]), ["committed"]);
  t.ok(transactionsOf(await puts) <= 2, "the writes have shared their commits");

  await using again = await start();
  const entries = await again.read(["draft", "count", "users/ann", "function", "after-commit", "late"]);
  t.same(
    entries.map(({ value }) => value),
    ["Dear Ann", 3, 1, 1, 1, undefined],
  );
  t.equal((await again.files.stat("scan.bin")).size, 200_000);
  t.match(await again.queue("mails").list(), [{ data: "hello" }]);
}

t.test("an embedded cluster", (t) => {
  const data = temporaryFolder(t);
  return finishesEarlierCalls(t, () => open({ data }));
});

t.test("a connection", async (t) => {
  const { serving } = await served(t);
  await finishesEarlierCalls(t, () => connect(serving.url));
});

t.test("etcd", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  t.teardown(() => server.stop());
  await finishesEarlierCalls(t, () => connect(server.url() as EtcdUrl));
});

for (const [database, { start, skip }] of gateSample(Object.entries(DATABASES))) {
  t.test(database, { skip }, async (t) => {
    const { stores, end } = await start();
    t.teardown(end);
    await finishesEarlierCalls(t, () => join(stores()));
  });
}

t.test("a call that outlasts the deadline of close fails, and has written nothing", async (t) => {
  const data = temporaryFolder(t);
  const app = await open({ data, replicas: 1 });
  const resumed = deferred();
  const running = app.transaction((t) => resumed.promise.then(() => t.put("late", 1)));
  await app.close({ deadlineMs: 50 });
  resumed.resolve();
  await t.rejects(running, { code: "closed" });
  await using again = await open({ data });
  t.equal((await again.get("late")).value, undefined);
});

t.test("close in an afterCommit callback waits for other calls, and not for its own", async (t) => {
  const app = await open({ temporary: true, replicas: 1 });
  const startedAt = performance.now();
  let other: Promise<unknown> | undefined;
  await app.transaction((t) => {
    t.put("a", 1);
    t.afterCommit(() => {
      other = Promise.all([app.put("b", 1), app.put("b", 2)]);
      return app.close(GENEROUS);
    });
  });
  t.ok(performance.now() - startedAt < GENEROUS.deadlineMs);
  t.match(await other, [{ outcome: "committed" }, { outcome: "committed" }]);
});

t.test("a handler can make calls while close waits for its job", async (t) => {
  const app = await open({ temporary: true, replicas: 1 });
  const [began, resumed, wrote] = [deferred(), deferred(), deferred<unknown>()];
  await app.send("mails", 1);
  app.work("mails", async () => {
    began.resolve();
    await resumed.promise;
    wrote.resolve(await app.put("sent", 1).catch((error) => error));
  });
  await began.promise;
  const closing = app.close();
  resumed.resolve();
  await closing;
  t.match(await wrote.promise, { outcome: "committed" });
});

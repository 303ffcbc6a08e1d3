/** What the key store promises beyond the contract: its cost in keys and requests, wrong clocks, and the limits of etcd. */

import { setTimeout as sleep } from "node:timers/promises";
import { HIDDEN_ROWS } from "../../../../../actors/data/key-order.js";
import { until } from "../../../../../cli/terminal/polling.js";
import { openEtcdEngine } from "../../../../../runtime/addons/etcd/engine.js";
import type { ClaimedJob } from "../../../../../runtime/addons/jobs/job-store.js";
import { REFUSED_RESULT } from "../../../../../runtime/addons/jobs/outcomes.js";
import { hiddenKey, hiddenParts } from "../../../../../runtime/encoding/hidden-keys.js";
import { newId } from "../../../../../runtime/encoding/ids.js";
import type { Engine } from "../../../../../runtime/engines/engine.js";
import { openEmbedded } from "../../../../../runtime/open-embedded.js";
import { dataOf, HOUR_MS, KEEP_MS, numbers, Processes, Scene } from "../../../../contract/jobs/scene.js";
import { connect } from "../../../../fixture.js";
import { EtcdServer, NO_ETCD } from "../../../../servers/etcd-server.js";
import { type Test, t } from "../../../../tap.js";

function sceneOn(t: Test, engine: Engine): Scene {
  const processes = new Processes([engine, engine], true);
  t.teardown(() => processes.close());
  return new Scene(processes);
}

async function inCluster(t: Test): Promise<{ s: Scene; engine: Engine }> {
  const engine = await openEmbedded({ temporary: true, replicas: 1 });
  return { s: sceneOn(t, engine), engine };
}

async function kindsOfKeys({ keys }: Scene): Promise<unknown[]> {
  const { entries } = await keys.scan({ prefix: HIDDEN_ROWS, limit: 10_000 });
  return [...new Set(entries.map(({ key }) => hiddenParts(String(key))[0]))];
}

/** Runs `work` with a wall clock that is off. */
async function withClock<T>(offsetMs: number, work: () => Promise<T>): Promise<T> {
  const { now } = Date;
  Date.now = () => now() + offsetMs;
  try {
    return await work();
  } finally {
    Date.now = now;
  }
}

t.test("a plain job is one key in each state, and no job leaves keys behind", async (t) => {
  const { s } = await inCluster(t);
  await s.send("plain");
  t.strictSame(await kindsOfKeys(s), ["waiting"]);
  await s.store.finish([{ kind: "done", job: await s.claimOne(), result: "1", keepMs: 3000 }]);
  t.strictSame(await kindsOfKeys(s), ["done", "program"]);
  for (const options of [{ id: "a" }, { group: "g" }, { group: "g" }, { priority: 1 }, { delayMs: 0 }]) {
    await s.send("x".repeat(2000), options);
  }
  const first = await s.claimOne();
  await s.send("again", { id: first.id, replace: true });
  await s.fail(first, 0);
  for (let jobs = await s.claim(); jobs.length > 0; jobs = await s.claim()) {
    await s.store.finish(jobs.map((job, n) => ({ kind: "done", job, result: job.data, keepMs: n % 2 ? 0 : 300 })));
  }
  const { entries } = await s.keys.scan({ prefix: hiddenKey(["waiting"]) });
  t.strictSame(entries, []);
  // The replaced job was cancelled, and is kept for a minute.
  await until("the records have expired", async () => !(await kindsOfKeys(s)).includes("done"));
  t.strictSame(await kindsOfKeys(s), ["cancelled", "finished-data", "program", "sent"]);
});

t.test("get, cancel and replace read no backlog", async (t) => {
  const { s, engine } = await inCluster(t);
  const kinds = [{}, { delayMs: HOUR_MS }, { priority: 2 }, { group: "g" }];
  await s.write(kinds.flatMap((options) => numbers(300).map((number) => s.sending(number, options))));
  const ids: string[] = [];
  for (const options of [...kinds, { id: "named" }]) ids.push(await s.send("wanted", options));
  const snapshot = engine.snapshot.bind(engine);
  let scanned = 0;
  engine.snapshot = async (...args) => {
    const found = await snapshot(...args);
    for (const { entries } of found.pages) scanned += entries.length;
    return found;
  };
  for (const id of ids) {
    t.match(await s.get(id), { state: "waiting" });
    await s.send("new", { id, replace: true });
    t.equal(await s.store.cancel(s.queue, id, KEEP_MS), true);
    t.match(await s.get(id), { state: "cancelled", data: '"new"' });
  }
  t.equal(await s.get("unknown"), undefined);
  await s.send("new", { id: "unknown", replace: true });
  t.ok(scanned <= 3, `${scanned} entries were scanned`);
});

t.test(
  "ids that are not found read the delayed jobs once, and a job without an index entry is still found",
  async (t) => {
    const { s, engine } = await inCluster(t);
    await s.write(numbers(1000).map((number) => s.sending(number, { delayMs: HOUR_MS })));
    const gone = await s.send("gone", { delayMs: HOUR_MS });
    t.equal(await s.store.cancel(s.queue, newId(), 0), false);
    const snapshot = engine.snapshot.bind(engine);
    let scanned = 0;
    engine.snapshot = async (...args) => {
      const found = await snapshot(...args);
      for (const { entries } of found.pages) scanned += entries.length;
      return found;
    };
    t.equal(await s.store.cancel(s.queue, gone, 0), true);
    for (const id of [gone, ...numbers(20).map(newId)]) {
      t.equal(await s.store.cancel(s.queue, id, 0), false);
      t.same(await s.store.get(s.queue, [id]), [undefined]);
    }
    // On a busy machine, a replica can fail to report the changes in time.
    t.ok(scanned < 10_000, `${scanned} entries were scanned for 42 calls`);
    const [id, dueAt] = [newId(), Date.now() + HOUR_MS];
    await s.keys.put(hiddenKey(["waiting", s.queue, "then", dueAt, id]), { attempt: 0, sentAt: 1, dueAt, data: "old" });
    t.match(await s.store.get(s.queue, [id]), [{ state: "waiting", data: '"old"' }]);
    t.equal(await s.store.cancel(s.queue, id, 0), true);
  },
);

t.test("a job that was running before 0.2.0 can be cancelled or replaced, and keeps its only error", async (t) => {
  const { s } = await inCluster(t);
  for (const id of ["cancelled", "replaced"]) {
    await s.keys.put(hiddenKey(["data", s.queue, id]), "old");
    await s.keys.put(hiddenKey(["running", s.queue, id]), {
      attempt: 2,
      sentAt: 1,
      since: 2,
      program: "P",
      error: "no",
    });
  }
  t.equal(await s.store.cancel(s.queue, "cancelled", KEEP_MS), true);
  await s.send("new", { id: "replaced", replace: true });
  const { jobs } = await s.store.expired(s.queue, () => false);
  t.equal(jobs.length, 2);
  for (const job of jobs) await s.fail(job, 0);
  t.match(await s.get("cancelled"), { state: "cancelled", startedAt: 2, errors: [{ attempt: 2, error: "no" }] });
  t.strictSame(dataOf(await s.claim()), ["new"]);
});

t.test("a burst of polls for expired leases does not read all leases each time", async (t) => {
  const { s, engine } = await inCluster(t);
  await s.write(numbers(1000).map((number) => s.sending(number)));
  for (const _ of numbers(10)) await s.claim({ limit: 100, isRenewed: false });
  const snapshot = engine.snapshot.bind(engine);
  let scans = 0;
  engine.snapshot = (...args) => {
    scans += args[0].scans?.length ?? 0;
    return snapshot(...args);
  };
  const polls = await Promise.all(numbers(200).map(() => s.store.expired(s.queue, () => false)));
  t.same(
    polls.flatMap(({ jobs }) => jobs),
    [],
  );
  t.ok(scans < 50, `${scans} scans for 200 polls`);
});

t.test("a worker that has read ahead notices a job with a priority, and a cancellation", async (t) => {
  const { s } = await inCluster(t);
  const heard = { ready: 0, cancelled: 0 };
  const ignore = (): void => undefined;
  const listener = {
    ready: () => void ++heard.ready,
    cancelled: () => void ++heard.cancelled,
    leases: ignore,
    schedules: ignore,
  };
  await s.write(numbers(50).map((number) => s.sending(number)));
  t.teardown(s.store.subscribe(s.queue, listener));
  await until("the watch has started", () => heard.ready === 2);
  const running = await s.claimOne();
  await s.send("urgent", { priority: 1 });
  await until("the job is reported", () => heard.ready === 3);
  t.strictSame(dataOf(await s.claim({ limit: 2 })), ["urgent", 1]);
  await s.other.cancel(s.queue, running.id, 0);
  await until("the cancellation is reported", () => heard.cancelled === 3);
});

t.test("a worker whose clock is ahead takes no lease and no part of a rate limit", async (t) => {
  const engine = await openEmbedded({ temporary: true, replicas: 1 });
  const s = sceneOn(t, engine);
  await s.write(numbers(4).map((number) => s.sending(number)));
  const rateLimit = { max: 2, perMs: 60_000 };
  // The embedded cluster shares the clock of this test, so the other worker is made to be behind instead.
  const stamp = engine.commit.bind(engine);
  const realNow = Date.now;
  engine.commit = async (...args) => {
    Date.now = realNow;
    return stamp(...args);
  };
  for (const isRenewed of [true, false]) await withClock(-HOUR_MS, () => s.claimOne({ rateLimit, isRenewed }));
  t.strictSame((await s.fresh().expired(s.queue, () => false)).jobs, []);
  t.strictSame(await s.claim({ rateLimit }, s.fresh()), []);
});

t.test("etcd", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  t.teardown(() => server.stop());
  const scene = async (t: Test): Promise<Scene> => sceneOn(t, await openEtcdEngine(server.url(), {}));

  await t.test("a transaction sends as many jobs as before there was an index, and they are found", async (t) => {
    const s = await scene(t);
    const named = numbers(42).map((number) => s.job(number, { id: `order-${number}` }));
    const delayed = numbers(127).map((number) => s.job(number, { delayMs: HOUR_MS }));
    const inGroup = numbers(62).map((number) => s.job(number, { group: "g" }));
    for (const jobs of [named, delayed, inGroup]) {
      t.match(await s.write(jobs.map((job) => ({ kind: "send", job }))), { outcome: "committed" });
      const id = jobs.at(-1)?.id ?? "";
      t.match(await s.get(id), { state: "waiting", data: String(jobs.length - 1) });
      t.equal(await s.store.cancel(s.queue, id, 0), true);
    }
    t.match(await s.counts(), { waiting: 228 });
  });

  await t.test("a result or a record that does not fit is dropped, and the job is done", async (t) => {
    const s = await scene(t);
    const large = JSON.stringify("x".repeat(1_000_000));
    const complete = async (puts: number): Promise<unknown> => {
      const id = await s.send(1);
      const work = (tx: { put(key: string, value: number): void }) => numbers(puts).map((n) => tx.put(`key ${n}`, n));
      const change = { kind: "done", job: await s.claimOne(), result: large, keepMs: KEEP_MS } as const;
      t.match(await s.write([change], work), { outcome: "committed" });
      const record = await s.get(id);
      return [record?.state, record?.result?.length];
    };
    t.strictSame(await complete(123), ["done", large.length]);
    t.strictSame(await complete(124), ["done", REFUSED_RESULT.length]);
    t.strictSame(await complete(125), [undefined, undefined]);
    const id = await s.send(JSON.parse(large));
    t.strictSame(await s.store.finish([{ kind: "done", job: await s.claimOne(), result: large, keepMs: KEEP_MS }]), [
      true,
    ]);
    t.match(await s.get(id), { state: "done", result: REFUSED_RESULT });
  });

  await t.test("a reader whose clock is ahead sees the heartbeat and the claims", async (t) => {
    const s = await scene(t);
    await s.write(numbers(2).map((number) => s.sending(number)));
    const rateLimit = { max: 1, perMs: 20_000 };
    const job: ClaimedJob = await s.claimOne({ rateLimit, leaseMs: 8000 });
    await withClock(50_000, async () => {
      t.strictSame((await s.fresh().expired(s.queue, () => false)).jobs, []);
      t.strictSame(await s.claim({ rateLimit }, s.fresh()), []);
    });
    t.strictSame(await s.store.renew([job]), ["held"]);
  });

  await t.test("the records of finished jobs share a few leases", async (t) => {
    const shop = await connect(server.url("leases"));
    const etcd = server.client("leases");
    t.teardown(() => shop.close().then(() => etcd.close()));
    const leases = async (): Promise<number> => {
      const answer = await etcd.gateway.ask<{ leases?: unknown[] }>("/v3/lease/leases", {}, { isRepeatable: true });
      return answer.leases?.length ?? 0;
    };
    const before = await leases();
    const queue = shop.queue<number>("mails");
    for (const number of numbers(30)) await queue.send(number);
    await queue.drain((job) => job.transaction(() => sleep(2)), { concurrency: 1 });
    t.match(await queue.counts(), { done: 30 });
    t.ok((await leases()) - before < 10);
  });
});

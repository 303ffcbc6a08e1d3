/** The rules for leases: how they end, are renewed and expire. */

import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { poll } from "../../../cli/terminal/polling.js";
import { LEASE_LOST } from "../../../runtime/addons/databases/jobs/job-tables.js";
import type { ClaimedJob, Ending } from "../../../runtime/addons/jobs/job-store.js";
import type { FlatStore } from "./flat-store.js";
import { dataOf, HOUR_MS, KEEP_MS, numbers, type Rules, type Scene } from "./scene.js";

const LEASE_MS = 400;

function awaitExpired(s: Scene, store: FlatStore): Promise<ClaimedJob[]> {
  return poll(
    async () => (await store.expired(s.queue, () => false)).jobs,
    (jobs) => jobs.length > 0,
  );
}

function crashed(job: ClaimedJob, isSuspect: boolean): Ending {
  return { kind: "failed", job, error: "the lease expired", retryMs: 0, crash: { isSuspect }, keepMs: KEEP_MS };
}

export const LEASE_RULES: Rules = {
  "a job records the worker and the start of each attempt, and keeps its trace": async (t, s) => {
    const worker = `${hostname()}:${process.pid}`;
    const traceparent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
    await s.send("replaced", { id: "a", traceparent: traceparent.replace("b", "c") });
    await s.send("a", { id: "a", replace: true, traceparent });
    t.match(await s.get("a"), { worker: undefined, leaseExpiresAt: undefined });
    const first = await s.claimOne({ isRenewed: false });
    await s.fail(first, 0);
    const second = await s.claimOne();
    t.strictSame([first.traceparent, second.traceparent], [traceparent, traceparent]);
    await s.complete(second);
    const errors = [{ attempt: 1, worker: "http", startedAt: first.startedAt }];
    t.match(await s.get("a"), { worker, startedAt: second.startedAt, traceparent, errors, leaseExpiresAt: undefined });
  },

  "a running job shows when its lease expires, also after it has expired": async (t, s) => {
    const id = await s.send("a");
    const job = await s.claimOne({ leaseMs: 500 });
    t.equal((await s.get(id))?.leaseExpiresAt, job.startedAt + 500);
    await sleep(20);
    await s.store.renew([job]);
    const renewed = (await s.get(id))?.leaseExpiresAt ?? 0;
    t.ok(renewed > job.startedAt + 500 && renewed <= Date.now() + 500);
    await sleep(550);
    const page = { limit: 1, offset: 0, isSummary: true };
    t.match(await s.other.list(s.queue, "running", page), [{ leaseExpiresAt: renewed }]);
    await s.complete(job);
  },

  "a done job keeps its data and its result for keepMs": async (t, s) => {
    const large = JSON.stringify("y".repeat(300_000));
    const ids = [await s.send(1), await s.send("x".repeat(300_000), { id: "large" }), await s.send(3), await s.send(4)];
    const jobs = await s.claim();
    const results = ['{"ok":"🍕"}', large, new Uint8Array([1, 2]), undefined];
    const endings = jobs.map(
      (job): Ending => ({ kind: "done", job, result: results[ids.indexOf(job.id)], keepMs: KEEP_MS }),
    );
    t.strictSame(await s.store.finish(endings), [true, true, true, true]);
    t.strictSame(await s.store.finish(endings), [false, false, false, false], "a lease ends once");
    const records = await s.other.get(s.queue, [...ids, "unknown"]);
    t.strictSame(
      records.map((record) => record?.result),
      [...results, undefined],
    );
    t.strictSame(
      records.map((record) => record?.data.length),
      [1, 300_002, 1, 1, undefined],
    );
    t.match(records[0], { id: ids[0], state: "done", attempt: 1, priority: 0, errors: { length: 0 } });
    const { sentAt = 0, startedAt = 0, finishedAt = 0 } = records[0] ?? {};
    t.ok(
      Date.now() - 60_000 < sentAt && sentAt <= startedAt && startedAt <= finishedAt && finishedAt <= Date.now() + 1,
    );
  },

  "a finished job is forgotten after keepMs": async (t, s) => {
    for (const [keepMs, options] of [
      [0, {}],
      [0, { id: "a" }],
      [200, {}],
      [200, { id: "b" }],
    ] as const) {
      const id = await s.send(1, options);
      await s.store.finish([{ kind: "done", job: await s.claimOne(), result: "1", keepMs }]);
      await sleep(keepMs + 20);
      t.equal(await s.get(id), undefined);
    }
    t.strictSame(await s.list("done"), []);
  },

  "a failed attempt is recorded and retried, and the last one is dead-lettered": async (t, s) => {
    const id = await s.send("a");
    t.equal(await s.fail(await s.claimOne(), 0, "first 🍕"), true);
    const second = await s.claimOne();
    await s.fail(second);
    t.equal(await s.fail(second, 0), false);
    const errors = [
      { attempt: 1, error: "first 🍕", at: Number },
      { attempt: 2, error: "it broke", at: Number },
    ];
    t.match(await s.get(id), { state: "failed", attempt: 2, errors, finishedAt: Number });
    t.strictSame(await s.claim(), []);
    t.strictSame([await s.store.retry(s.queue, "unknown"), await s.store.retry(s.queue, id)], [0, 1]);
    const third = await s.claimOne();
    t.equal(third.attempt, 1);
    await s.fail(third, HOUR_MS);
    t.match(await s.get(id), { state: "waiting", attempt: 1, errors: { length: 3 }, dueAt: Number });
    t.equal(await s.store.retry(s.queue, id), 0, "only a failed job is retried");
    t.strictSame(await s.counts(), { waiting: 1, retrying: 1 });
  },

  "all failed jobs of a queue can be retried": async (t, s) => {
    await s.write(numbers(45).map((number) => s.sending(number)));
    for (let jobs = await s.claim(); jobs.length > 0; jobs = await s.claim()) {
      await s.store.finish(jobs.map((job) => ({ kind: "failed", job, error: "no", retryMs: undefined, keepMs: 0 })));
    }
    t.strictSame(await s.counts(), { failed: 45 });
    t.equal(await s.other.retry(s.queue), 45);
    t.equal((await s.drain(50)).length, 45);
  },

  "a released job has used no attempt": async (t, s) => {
    const id = await s.send("a");
    const first = await s.claimOne();
    t.strictSame(await s.store.finish([{ kind: "released", job: first, delayMs: 0, keepMs: KEEP_MS }]), [true]);
    const second = await s.claimOne();
    t.equal(second.attempt, 1);
    t.not(second.lease, first.lease);
    t.strictSame(await s.complete(first), [false], "the earlier lease does not end the later one");
    await s.store.finish([{ kind: "released", job: second, delayMs: HOUR_MS, keepMs: KEEP_MS }]);
    t.match(await s.get(id), { state: "waiting", attempt: 0, errors: { length: 0 } });
    t.strictSame(await s.counts(), { waiting: 1, delayed: 1 });
  },

  "one lost lease does not affect the others of a batch": async (t, s) => {
    await s.write(numbers(5).map((number) => s.sending(number)));
    const jobs = await s.claim();
    await s.fail(jobs[2] as ClaimedJob, HOUR_MS);
    t.strictSame(await s.store.renew(jobs), ["held", "held", "lost", "held", "held"]);
    t.strictSame(await s.complete(...jobs), [true, true, false, true, true]);
  },

  "a transaction completes a job once, and only under its lease": async (t, s) => {
    const id = await s.send("a", { group: "g" });
    const job = await s.claimOne();
    const changes = [s.sending("b", { group: "g" }), { kind: "done", job, result: "7", keepMs: KEEP_MS } as const];
    t.match(await s.write(changes, (tx) => tx.add(s.queue, 1)), { outcome: "committed" });
    const late = await s.write(changes, (tx) => tx.add(s.queue, 1));
    t.match(late, { outcome: "aborted", why: { code: "declined", detail: LEASE_LOST } });
    t.equal((await s.keys.get(s.queue)).value, 1);
    t.match(await s.get(id), { state: "done", result: "7" });
    t.strictSame(await s.drain(), ["b"]);
  },

  "a lease that is renewed stays, and then expires": async (t, s) => {
    const id = await s.send("a");
    const leaseMs = 3 * LEASE_MS;
    const job = await s.claimOne({ leaseMs });
    let renewedAt = 0;
    for (const start = performance.now(); performance.now() - start < 1.5 * leaseMs; await sleep(50)) {
      renewedAt = performance.now();
      t.strictSame(await s.store.renew([job]), ["held"]);
      const { jobs, nextMs } = await s.other.expired(s.queue, () => false);
      if (performance.now() - renewedAt < leaseMs / 2) t.strictSame(jobs, []);
      t.ok(nextMs >= 0);
    }
    const [lost] = await awaitExpired(s, s.other);
    t.ok(performance.now() - renewedAt >= leaseMs - 10, "not before its time");
    t.match(lost, { id, lease: job.lease, attempt: 1, crashes: 0 });
    t.strictSame(
      (await s.store.expired(s.queue, ({ lease }) => lease === job.lease)).jobs,
      [],
      "unless it is held here",
    );
    t.strictSame(await s.other.finish([crashed(lost as ClaimedJob, false)]), [true]);
    t.strictSame(await s.store.renew([job]), ["lost"]);
    t.match(await s.claimOne(), { id, attempt: 2, crashes: 1, isSuspect: false });
  },

  "a process finds its own job if it does not hold it, while it renews others": async (t, s) => {
    await s.write([s.sending("held"), s.sending("forgotten")]);
    const [held, forgotten] = (await s.claim({ leaseMs: LEASE_MS })) as [ClaimedJob, ClaimedJob];
    const check = async (): Promise<ClaimedJob[]> => {
      await s.store.renew([held]);
      return (await s.store.expired(s.queue, ({ id }) => id === held.id)).jobs;
    };
    t.match(await poll(check, (jobs) => jobs.length > 0), { length: 1, 0: { id: forgotten.id } });
  },

  "a lease of fixed length is found by its name, and a new process sees that it has expired": async (t, s) => {
    const id = await s.send("x".repeat(2000));
    const { lease } = await s.claimOne({ isRenewed: false }, s.fresh());
    t.equal(await s.fresh().leased(s.queue, id, "wrong"), undefined);
    t.strictSame((await s.fresh().expired(s.queue, () => false)).jobs, []);
    t.strictSame(await s.complete((await s.fresh().leased(s.queue, id, lease)) as ClaimedJob), [true]);
    t.match(await s.get(id), { state: "done", data: /^"x{2000}"$/ });
    t.equal(await s.other.leased(s.queue, id, lease), undefined);
    const late = await s.send("late");
    await s.claimOne({ isRenewed: false, leaseMs: 100 });
    await sleep(150);
    t.match((await s.fresh().expired(s.queue, () => false)).jobs, [{ id: late }]);
  },

  "a new process sees that the lease of a dead worker has expired": async (t, s) => {
    const id = await s.send("a");
    await s.claimOne({ leaseMs: 100 }, s.fresh());
    await sleep(150);
    const store = s.fresh();
    // etcd has no clock that all processes can read, so a process must watch the heartbeat.
    const jobs = s.keys.expiresByClientClocks
      ? await awaitExpired(s, store)
      : (await store.expired(s.queue, () => false)).jobs;
    t.match(jobs, [{ id }]);
  },

  "suspects are claimed only on request, and hide no other job": async (t, s) => {
    await s.write(numbers(6).map((number) => s.sending(number)));
    await s.store.finish((await s.claim()).map((job) => crashed(job, true)));
    await sleep(5);
    await s.send("harmless", { delayMs: 0 });
    t.strictSame(dataOf([await s.claimOne({ allowsSuspects: false })]), ["harmless"]);
    const skipped = await s.request({ allowsSuspects: false, limit: 1 });
    t.match(skipped, { jobs: { length: 0 }, isWithheld: false });
    t.ok(skipped.nextMs > 0);
    const suspect = await s.claimOne();
    t.match(suspect, { isSuspect: true, crashes: 1 });
    await s.store.finish([{ ...crashed(suspect, true), retryMs: undefined } as Ending]);
    await s.store.retry(s.queue);
    t.match(await s.claimOne({ allowsSuspects: false }), { id: suspect.id, isSuspect: false, crashes: 0 });
  },
};

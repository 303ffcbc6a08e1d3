/** The rules for cancelling, replacing, listing and counting jobs. */

import { setTimeout as sleep } from "node:timers/promises";
import type { ClaimedJob, WaitingKind } from "../../../runtime/addons/jobs/job-store.js";
import { dataOf, HOUR_MS, KEEP_MS, numbers, type Rules } from "./scene.js";

const REPLACE = { id: "report", replace: true } as const;

export const CHANGE_RULES: Rules = {
  "every kind of waiting job is found, cancelled and removed by its id": async (t, s) => {
    await s.send("first of the group", { group: "g", delayMs: HOUR_MS });
    const kinds = [
      {},
      { id: "named" },
      { delayMs: HOUR_MS },
      { priority: 3 },
      { priority: -3, at: 5 },
      { group: "g" },
      { group: "h" },
    ];
    for (const options of kinds) {
      const id = await s.send(options, options);
      const { priority = 0, group } = options as { priority?: number; group?: string };
      const waiting = await s.get(id);
      t.match(waiting, { id, state: "waiting", attempt: 0, priority, data: JSON.stringify(options) });
      t.equal(waiting?.group, group);
      t.strictSame(
        [await s.store.cancel(s.queue, id, KEEP_MS), await s.store.cancel(s.queue, id, KEEP_MS)],
        [true, false],
      );
      t.match(await s.get(id), { state: "cancelled", data: JSON.stringify(options), finishedAt: Number });
      t.strictSame([await s.store.remove(s.queue, id), await s.store.remove(s.queue, id)], [true, false]);
      t.equal(await s.get(id), undefined);
    }
    t.strictSame(await s.counts(), { waiting: 1, delayed: 1 });
  },

  "cancelling jobs of a group lets the next one run": async (t, s) => {
    const ids: string[] = [];
    for (const number of numbers(7)) ids.push(await s.send(number, { group: "g" }));
    const cancel = (number: number) =>
      ({ kind: "cancel", queue: s.queue, id: ids[number] ?? "", keepMs: KEEP_MS }) as const;
    await s.write([cancel(1), cancel(2), cancel(0), cancel(6)]);
    await s.fail(await s.claimOne());
    t.equal(await s.store.cancel(s.queue, ids[3] ?? "", KEEP_MS), true, "also a failed job");
    await s.send(7, { group: "g" });
    t.strictSame(await s.drain(10), [4, 5, 7]);
    t.strictSame(await s.counts(), { done: 3, cancelled: 5 });
  },

  "the changes of a transaction apply in their order": async (t, s) => {
    const job = s.job("never", { delayMs: 0 });
    const cancel = { kind: "cancel", queue: s.queue, id: job.id, keepMs: KEEP_MS } as const;
    await s.write([{ kind: "send", job }, cancel, s.sending("old", REPLACE), s.sending("new", REPLACE)]);
    t.match(await s.get(job.id), { state: "cancelled" });
    t.strictSame(await s.drain(), ["new"]);
  },

  "one transaction can change a running job twice": async (t, s) => {
    await s.send(1, REPLACE);
    const job = await s.claimOne();
    const cancel = { kind: "cancel", queue: s.queue, id: job.id, keepMs: KEEP_MS } as const;
    await s.write([s.sending(2, REPLACE), cancel, s.sending(3, REPLACE)]);
    t.strictSame(await s.store.renew([job]), ["cancelled"]);
    t.strictSame(await s.claim(), [], "the replacement waits for the lease");
    t.strictSame(await s.complete(job), [false]);
    t.strictSame(await s.drain(), [3]);
  },

  "a cancelled job keeps its lease, but cannot complete": async (t, s) => {
    const id = await s.send("a", { group: "g" });
    await s.send("b", { group: "g" });
    const job = await s.claimOne();
    t.strictSame(
      [await s.other.cancel(s.queue, id, KEEP_MS), await s.other.cancel(s.queue, id, KEEP_MS)],
      [true, false],
    );
    t.match(await s.get(id), { state: "cancelled" });
    t.strictSame(await s.list("running"), []);
    t.strictSame(await s.store.renew([job]), ["cancelled"]);
    t.match(await s.write([{ kind: "done", job, result: "1", keepMs: KEEP_MS }]), { why: { code: "declined" } });
    t.strictSame(await s.claim(), [], "its group waits for the lease");
    t.equal(await s.fail(job, 0), false);
    t.match(await s.get(id), { state: "cancelled" });
    t.strictSame(await s.drain(), ["b"]);
    t.strictSame(await s.counts(), { done: 1, cancelled: 1 });
  },

  "a removed job that was running leaves nothing": async (t, s) => {
    const id = await s.send("a", { id: "a" });
    const job = await s.claimOne();
    t.equal(await s.other.remove(s.queue, id), true);
    t.equal(await s.get(id), undefined);
    t.strictSame(await s.complete(job), [false]);
    t.equal(await s.get(id), undefined);
    t.strictSame(await s.counts(), {});
  },

  "replace gives a waiting or failed job new data, time and priority": async (t, s) => {
    await s.send(1, { ...REPLACE, delayMs: HOUR_MS });
    await s.send("x".repeat(5000), { ...REPLACE, priority: 4 });
    t.match(await s.get("report"), { state: "waiting", priority: 4, data: /^"x{5000}"$/ });
    await s.fail(await s.claimOne());
    await s.send(3, { ...REPLACE, delayMs: HOUR_MS });
    t.strictSame(await s.counts(), { waiting: 1, delayed: 1 });
    await Promise.all(numbers(20).map(() => s.send(4, REPLACE)));
    t.match(await s.claim(), { length: 1, 0: { data: "4", attempt: 1 } });
    const generated = await s.send("plain");
    await s.send("moved", { id: generated, replace: true });
    t.strictSame(await s.drain(), ["moved"]);
  },

  "a replaced job keeps its group and its place": async (t, s) => {
    for (const id of ["a", "b", "c"]) await s.send(id, { id, group: "g" });
    for (const id of ["b", "a"]) await s.send(`new ${id}`, { id, replace: true, group: "other" });
    t.match(await s.get("b"), { group: "g", data: '"new b"' });
    t.strictSame(await s.drain(10), ["new a", "new b", "c"]);
  },

  "a running or finished job is followed by its replacement": async (t, s) => {
    await s.send(1, REPLACE);
    const first = await s.claimOne();
    await s.send(2, REPLACE);
    await s.send(3, REPLACE);
    t.match(await s.get("report"), { state: "waiting", data: "3", attempt: 0 });
    t.strictSame([await s.list("running"), await s.list("waiting")], [[1], [3]]);
    t.strictSame(await s.counts(), { running: 1, waiting: 1, ready: 1 });
    t.strictSame(await s.claim(), [], "not before the lease has ended");
    t.strictSame(await s.store.renew([first]), ["held"]);
    t.match(await s.write([{ kind: "done", job: first, result: "1", keepMs: KEEP_MS }]), { outcome: "committed" });
    t.strictSame(await s.drain(), [3]);
    await s.send(4, REPLACE);
    await s.store.finish([{ kind: "done", job: await s.claimOne(), result: "4", keepMs: KEEP_MS }]);
    t.match(await s.get("report"), { state: "done", data: "4", result: "4" });
  },

  "a job that has a replacement is not retried, and can replace itself": async (t, s) => {
    await s.send(1, REPLACE);
    const first = await s.claimOne();
    await s.send(2, REPLACE);
    await s.fail(first, 0);
    t.strictSame(await s.counts(), { cancelled: 1, waiting: 1, ready: 1 });
    const job = await s.claimOne();
    t.match(job, { data: "2", attempt: 1 });
    await s.write([s.sending(3, REPLACE), { kind: "done", job, result: undefined, keepMs: KEEP_MS }]);
    const third = await s.claimOne();
    await s.write([{ kind: "done", job: third, result: undefined, keepMs: KEEP_MS }, s.sending(4, REPLACE)]);
    t.strictSame(await s.drain(), [4]);
  },

  "a replacement takes a place in its own group, and still waits for the lease": async (t, s) => {
    await s.send("running", REPLACE);
    const running = await s.claimOne();
    await s.send("before", { group: "g" });
    await s.send("replacement", { ...REPLACE, group: "g" });
    await s.send("after", { group: "g" });
    t.strictSame(await s.drain(), ["before"]);
    t.match(await s.counts(), { running: 1, waiting: 2 });
    await s.complete(running);
    t.strictSame(await s.drain(10), ["replacement", "after"]);
  },

  "cancelling a job also cancels its replacement, and a later one waits for the lease": async (t, s) => {
    await s.send(1, { ...REPLACE, group: "g" });
    const job = await s.claimOne();
    await s.send(2, { ...REPLACE, group: "g" });
    t.equal(await s.store.cancel(s.queue, "report", KEEP_MS), true);
    t.match(await s.get("report"), { state: "cancelled", data: "2" });
    await s.send(3, REPLACE);
    t.strictSame(await s.claim(), []);
    t.strictSame(await s.complete(job), [false]);
    t.strictSame(await s.drain(), [3]);
    t.match(await s.get("report"), { state: "done", data: "3" });
  },

  "list, counts and queues agree": async (t, s) => {
    for (const name of ["done 1", "done 2", "failed", "retrying", "running"]) await s.send(name);
    const [first, second, failed, retrying] = (await s.claim()) as ClaimedJob[] as [
      ClaimedJob,
      ClaimedJob,
      ClaimedJob,
      ClaimedJob,
    ];
    await s.complete(first);
    await sleep(5);
    await s.complete(second);
    await s.fail(failed);
    await s.fail(retrying, HOUR_MS);
    await s.send("ready", { at: Date.now() - 60_000 });
    await s.send("urgent", { priority: 1 });
    await s.send("delayed", { delayMs: 2 * HOUR_MS, group: "g" });
    await s.send("behind", { group: "g" });
    await s.store.cancel(s.queue, await s.send("cancelled"), KEEP_MS);
    const counts = { waiting: 5, running: 1, failed: 1, done: 2, cancelled: 1, ready: 3, delayed: 1, retrying: 1 };
    t.strictSame(await s.counts(), counts);
    const waiting = await s.list("waiting");
    t.strictSame([...waiting].sort(), ["behind", "delayed", "ready", "retrying", "urgent"]);
    t.strictSame(waiting.slice(0, 2), ["urgent", "ready"]);
    const page = { limit: 100, offset: 0 };
    t.strictSame(
      await s.other.list(s.queue, "waiting", { ...page, isSummary: true }),
      (await s.other.list(s.queue, "waiting", page)).map((job) => ({ ...job, data: "null" })),
    );
    t.strictSame(
      [...(await s.list("waiting", 2)), ...(await s.list("waiting", 2, 2)), ...(await s.list("waiting", 2, 4))],
      waiting,
    );
    const others = await Promise.all(
      (["running", "failed", "done", "cancelled"] as const).map((state) => s.list(state)),
    );
    t.strictSame(others, [["running"], ["failed"], ["done 2", "done 1"], ["cancelled"]]);
    const queues = await s.other.queues();
    const status = queues.find(({ queue }) => queue === s.queue);
    t.match(status, { waiting: 5, running: 1, failed: 1 });
    t.ok(status && status.oldestMs >= 0 && status.oldestMs < HOUR_MS);
    t.strictSame(
      queues.map(({ queue }) => queue),
      queues.map(({ queue }) => queue).sort(),
    );
  },

  "ready, delayed and retrying jobs are listed apart": async (t, s) => {
    for (const name of ["retrying", "due again"]) await s.send(name, { id: name });
    const [retrying, dueAgain] = (await s.claim()) as [ClaimedJob, ClaimedJob];
    await s.fail(retrying, 3 * HOUR_MS);
    await s.fail(dueAgain, 1);
    const sends = {
      plain: {},
      overdue: { at: 1, priority: 1 },
      first: { delayMs: HOUR_MS, group: "g" },
      behind: { group: "g" },
      last: { delayMs: 4 * HOUR_MS, group: "g" },
      urgent: { delayMs: 2 * HOUR_MS, priority: 1 },
    };
    for (const [id, options] of Object.entries(sends)) await s.send(id, { id, ...options });
    await sleep(5);
    const list = async (only: WaitingKind, limit = 100, offset = 0) =>
      (await s.other.list(s.queue, "waiting", { limit, offset, only })).map(({ id }) => id);
    t.strictSame((await list("ready")).sort(), ["behind", "due again", "overdue", "plain"]);
    t.strictSame(await list("delayed"), ["first", "urgent", "last"]);
    t.strictSame(await list("delayed", 1, 1), ["urgent"]);
    t.strictSame(await list("retrying", 1), ["retrying"]);
  },

  "a queue with only finished jobs is not listed, and the age is that of the oldest ready job": async (t, s) => {
    const statusOf = async () => (await s.other.queues()).find(({ queue }) => queue === s.queue);
    await s.send("a");
    await sleep(50);
    t.ok(((await statusOf())?.oldestMs ?? 0) >= 45);
    t.strictSame(dataOf(await s.other.list(s.queue, "waiting", { limit: 1, offset: 0 })), await s.drain());
    t.equal(await statusOf(), undefined);
    await s.send("b", { delayMs: HOUR_MS });
    t.match(await statusOf(), { waiting: 1, oldestMs: 0 });
  },

  "the statistics tell ready, delayed and retrying jobs apart, and describe the recent jobs": async (t, s) => {
    const statsOf = async () => (await s.other.stats()).find(({ queue }) => queue === s.queue);
    await s.send("done");
    await sleep(50);
    const job = await s.claimOne();
    await sleep(30);
    await s.complete(job);
    const { recent, ...counts } = (await statsOf()) ?? {};
    t.match(counts, { waiting: 0, running: 0, failed: 0, oldestMs: 0 }, "a queue with only done jobs is listed");
    t.equal(recent?.donePerMinute, 1, "one job within its keepMs of a minute");
    t.ok((recent?.waitMs ?? 0) >= 45 && (recent?.runMs ?? 0) >= 25, JSON.stringify(recent));
    for (const retryMs of [HOUR_MS, undefined]) {
      await s.send("fails");
      await s.fail(await s.claimOne(), retryMs);
    }
    await s.send("runs", { group: "g" });
    await s.claimOne();
    await s.send("blocked", { group: "g" });
    for (const priority of [0, 1]) await s.send("delayed", { delayMs: HOUR_MS, priority });
    await s.send("oldest", { priority: -1 });
    await sleep(50);
    await s.send("urgent", { priority: 5 });
    const stats = await statsOf();
    t.match(stats, { waiting: 6, ready: 3, delayed: 2, retrying: 1, running: 1, failed: 1 });
    t.ok(stats && stats.oldestMs >= 0 && stats.oldestMs < HOUR_MS);
  },

  "a queue with only a cancelled job has statistics": async (t, s) => {
    await s.write([{ kind: "cancel", queue: s.queue, id: await s.send("a"), keepMs: KEEP_MS }]);
    const stats = (await s.other.stats()).find(({ queue }) => queue === s.queue);
    t.match(stats, { waiting: 0, running: 0, recent: { donePerMinute: 0, waitMs: undefined } });
  },

  "an object that is no transaction is refused": async (t, s) => {
    await t.rejects(async () => s.store.sendIn({}, [s.job(1)]), { code: "invalid" });
    t.strictSame(await s.counts(), {});
  },
};

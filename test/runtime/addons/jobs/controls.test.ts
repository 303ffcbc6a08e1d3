/** The options of single jobs, batches, failure notices, progress, pausing and health, in every engine. */

import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { until } from "../../../../cli/terminal/polling.js";
import { jobsIn } from "../../../../runtime/addons/jobs/jobs.js";
import { pausedQueues } from "../../../../runtime/addons/jobs/pausing.js";
import { failTicket, reportProgress, takeTickets } from "../../../../runtime/addons/jobs/tickets.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import type { FailureNotice, ReturningStore } from "../../../../runtime/client.js";
import type { ReturningQueue } from "../../../fixture.js";
import { type Test, t } from "../../../tap.js";
import { DATABASES } from "./joined.js";
import { everywhere, type Shared } from "./shops.js";
import "./warnings.js";

type Scene = {
  app: ReturningStore;
  queue: ReturningQueue;
  remote: ReturningQueue;
  alerts: ReturningQueue<FailureNotice, never>;
};

const { signal } = new AbortController();
const numbered = (length: number) => Array.from({ length }, (_, data) => ({ data }));

async function drained(queue: ReturningQueue): Promise<unknown[]> {
  const seen: unknown[] = [];
  await queue.drain((job) => void seen.push(job.data), { concurrency: 1 });
  return seen;
}

const CASES: Record<string, (t: Test, scene: Scene) => Promise<void>> = {
  async "deduplicateMs frees an id, but not before its job has ended"(t, { queue }) {
    const sendAll = async (round: number): Promise<void> => {
      for (const ms of [0, 50, 3e9])
        await queue.send(`${ms}/${round}`, { id: `id-${ms}`, deduplicateMs: ms, group: "g" });
    };
    await sendAll(1);
    await sleep(100);
    await sendAll(2);
    t.strictSame(await drained(queue), ["0/1", "50/1", "3000000000/1"]);
    await sendAll(3);
    t.strictSame(await drained(queue), ["0/3", "50/3"]);
    await queue.send("replacement", { id: "id-3000000000", deduplicateMs: 0, replace: true });
    await queue.cancel("id-3000000000");
    await queue.send("free", { id: "id-3000000000" });
    t.strictSame(await drained(queue), ["free"]);
    await t.rejects(queue.send(1, { deduplicateMs: 0 }), { message: /requires the option id/ });
  },

  async "maxAttempts of a job overrides that of the worker"(t, { queue, remote }) {
    await queue.sendMany([
      { data: "less", maxAttempts: 1 },
      { data: "more", maxAttempts: 3 },
      { data: "old", id: "a", maxAttempts: 1 },
      { data: "fail", maxAttempts: 9 },
    ]);
    await queue.send("plain", { id: "a", replace: true });
    const last: Record<string, string> = {};
    await remote.drain(
      (job) => {
        last[String(job.data)] = `${job.attempt}/${job.maxAttempts}`;
        return job.data === "fail" ? job.fail("no") : Promise.reject(new Error("no"));
      },
      { maxAttempts: 2, backoffMs: 0 },
    );
    t.strictSame(last, { less: "1/1", more: "3/3", plain: "2/2", fail: "1/9" });
  },

  async "a job with few attempts is not claimed ahead"(t, { app, queue }) {
    if (!jobsIn(app).store.usesTables) return;
    await queue.sendMany(numbered(60).map(({ data }) => ({ data, id: `n${data}`, maxAttempts: data === 50 ? 1 : 5 })));
    let hasRun = false;
    const handler = async ({ data }: { data: unknown }) => {
      hasRun ||= data === 50;
      // On a stalled machine the worker hands back what it has claimed ahead, and job 50 can then run first.
      if (data === 49 && !hasRun) t.match(await queue.get("n50"), { state: "waiting", attempt: 0 });
    };
    t.match(await queue.drain(handler, { concurrency: 1 }), { done: 60 });
  },

  async "sendMany sends all jobs in their order, or none"(t, { app, queue }) {
    await queue.sendMany([
      { data: 0, id: "n3", deduplicateMs: 0 },
      { data: 0, id: "n4" },
    ]);
    await drained(queue);
    const jobs = numbered(12).map(({ data }) => ({ data, id: `n${data % 11}`, group: "g" }));
    await t.rejects(queue.sendMany([...jobs, { data: 1, priority: 0.5 }]), { message: /index 12: priority/ });
    await t.rejects(queue.sendMany([{ id: "a" } as never]), { message: /lacks the field data/ });
    await t.rejects(queue.sendMany(numbered(10_001)), { code: "too-large" });
    const checked = app.queue(
      queue.name,
      z.number().refine(async (n) => n !== 7),
    );
    await t.rejects(checked.sendMany(jobs), { message: /index 7/ });
    t.match(await queue.sendMany([]), { value: { length: 0 } });
    t.match(await queue.counts(), { waiting: 0 });
    t.match(await queue.sendMany(jobs), { outcome: "committed", value: jobs.map(({ id }) => id) });
    t.strictSame(await drained(queue), [0, 1, 2, 3, 5, 6, 7, 8, 9, 10]);
  },

  async "onFailure gets one notice for each dead letter"(t, { queue, alerts }) {
    const data = {
      bytes: Buffer.from([1]),
      cancelled: 1,
      large: "x".repeat(2 ** 20 - 2),
      replaced: 1,
      saga: { n: 1 },
    };
    for (const [id, value] of Object.entries(data)) await queue.send(value, { id });
    await queue.drain(
      async (job) => {
        if (job.data === "replacement") return;
        if (job.id === "saga") await job.step("one", () => 1);
        if (job.attempt === 2 && job.id === "cancelled") await queue.cancel(job.id);
        if (job.attempt === 2 && job.id === "replaced") await queue.send("replacement", { id: job.id, replace: true });
        throw new Error(`attempt ${job.attempt} \ud800`);
      },
      { maxAttempts: 2, backoffMs: 0, onFailure: alerts },
    );
    const notices = (await alerts.list()).map((job) => job.data).sort((one, other) => one.id.localeCompare(other.id));
    t.strictSame(
      notices.map(({ id, data }) => [id, data]),
      [
        ["bytes", data.bytes],
        ["large", undefined],
        ["saga", data.saga],
      ],
    );
    t.match(notices[0], { queue: queue.name, error: /attempt 2/ });
    t.match(await queue.counts(), { failed: 3 });
    t.throws(() => queue.work(() => null, { onFailure: queue }), { message: /another queue/ });
  },

  async "an expired lease and a ticket send notices too"(t, { app, queue, alerts }) {
    await queue.send("by ticket", { id: "a", maxAttempts: 1 });
    const [job] = await takeTickets(app, { queue: queue.name, onFailure: alerts.name }, signal);
    await reportProgress(app, job?.ticket ?? "", 40);
    await failTicket(app, job?.ticket ?? "", "no", true);
    t.match([job, await queue.get("a")], [{ maxAttempts: 1 }, { state: "failed", progress: 40 }]);
    await queue.send("by crash", { id: "b", maxAttempts: 1 });
    await takeTickets(app, { queue: queue.name, deadlineMs: 1 }, signal);
    await using _ = queue.work(() => null, { onFailure: alerts.name });
    await t.rejects(queue.result("b"), { code: "job-failed" });
    t.match(
      (await alerts.list()).map(({ data }) => data),
      [{ data: "by ticket" }, { data: "by crash", error: /lease/ }],
    );
  },

  async "progress shows the latest value, also from inside job.transaction"(t, { queue, remote }) {
    const shows = (value: unknown) =>
      until(`the progress is ${value}`, async () => (await remote.get("a"))?.progress === value);
    await queue.send(null, { id: "a", deduplicateMs: 0 });
    const counts = await queue.drain(async (job) => {
      await t.rejects(job.progress("x".repeat(5000)), { code: "too-large" });
      for (let n = 0; n <= 10_000; n += 1) await job.progress(n);
      await shows(10_000);
      await job.transaction(() => job.progress("last"));
    });
    t.strictSame(counts, { done: 1, failed: 0 });
    await shows("last");
    await queue.send(null, { id: "a" });
    await drained(queue);
    t.equal((await queue.get("a"))?.progress, undefined);
  },

  async "a paused queue finishes its running job, and claims no other"(t, { app, queue, remote }) {
    const [started, gate] = [deferred(), deferred()];
    const since = async () => (await pausedQueues(jobsIn(app).keys)).get(queue.name);
    await queue.sendMany(numbered(30));
    await using worker = remote.work(({ data }) => data === 20 && (started.resolve() ?? gate.promise), {
      concurrency: 1,
    });
    await started.promise;
    await queue.pause();
    const first = await since();
    gate.resolve();
    await queue.send("late", { id: "late" });
    await until("no job runs", async () => (await queue.counts()).running === 0);
    await remote.pause();
    t.strictSame([typeof first, await since()], ["number", first]);
    t.strictSame(
      [await drained(queue), await takeTickets(app, { queue: queue.name, globalConcurrency: 5 }, signal)],
      [[], []],
    );
    t.match(await queue.counts(), { done: 21, waiting: 10 });
    await queue.resume();
    await queue.result("late");
    t.strictSame([await since(), worker.health()], [undefined, { ok: true }]);
    await worker.close();
    t.strictSame(worker.health(), { ok: false, why: "the worker is closed" });
  },
};

let queues = 0;

const allCases: Shared = async (t, [app, other], share) => {
  t.jobs = 4;
  const running = share(Object.entries(CASES)).map(([title, run]) => {
    const name = `controls-${++queues}`;
    const alerts = app.queue<FailureNotice>(`${name}-alerts`);
    return t.test(title, (t) => run(t, { app, queue: app.queue(name), remote: other.queue(name), alerts }));
  });
  await Promise.all(running);
};

everywhere(t, "controls", allCases, DATABASES);

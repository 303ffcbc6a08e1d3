/** What `queue()` promises in every engine. Each case gets two instances of an application, and a queue name of its own. */

import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { until } from "../../../../cli/terminal/polling.js";
import { jobsOf } from "../../../../runtime/addons/jobs/inspection.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import type { Job, ReturningStore } from "../../../../runtime/client.js";
import type { ReturningQueue } from "../../../fixture.js";
import type { Test } from "../../../tap.js";
import { takeWarning, warningsWith } from "./warnings.js";

type Scene = {
  app: ReturningStore;
  other: ReturningStore;
  queue: ReturningQueue;
  remote: ReturningQueue;
  name: string;
};
type Case = (t: Test, scene: Scene) => Promise<void>;

const HOUR_MS = 3_600_000;

function aborted({ signal }: Job): Promise<unknown> {
  return new Promise((resolve) => signal.addEventListener("abort", () => resolve(signal.reason)));
}

function reaches(queue: ReturningQueue, id: string, state: string): Promise<void> {
  return until(`job ${id} is ${state}`, async () => (await queue.get(id))?.state === state);
}

export const QUEUE_CASES: Record<string, Case> = {
  async "options that would have no effect are refused or reported"(t, { queue, name }) {
    await queue.send(null, { id: "a" });
    await queue.drain((job) => job.fail("options"));
    await takeWarning(`queue ${name}`);
    for (const call of [queue.cancel, queue.retry]) {
      const calling = Reflect.apply(call, queue, ["a", { transaction: {} }]);
      await t.rejects(calling, { code: "invalid", message: /takes no options.*The job was not changed/ });
    }
    t.match(await queue.get("a"), { state: "failed" });
    t.strictSame(await Promise.all(["a"].map(queue.cancel, queue)), [true]);
    t.throws(() => queue.work(() => null, { retryLimit: 1 } as object), { message: /Use maxAttempts/ });
    await using worker = queue.work(() => null);
    await t.rejects(worker.close({ timeout: 100 } as object), { message: /close: unknown option .*deadlineMs/ });
  },

  async "JSON that looks like a tag stays JSON in data, schedules, steps, events and results"(t, { queue, remote }) {
    const json = [{ "ayes:bigint": "7" }, { "ayes:bytes": "AQ==" }, { "ayes:undefined": "" }];
    const [data, result] = [{ json, real: 7n as never }, { "ayes:unstorable": "no" }];
    const seen: unknown[] = [];
    await queue.send(data, { id: "a" });
    await queue.notify("a", "event", data);
    t.strictSame((await remote.get("a"))?.data, data);
    await queue.schedule("* * * * * *", { data });
    await using _ = remote.work(async (job) => {
      seen.push(job.data);
      if (job.id === "a") seen.push(await job.step("step", () => data), await job.waitFor("event"));
      return result;
    });
    t.strictSame(await queue.result("a"), result);
    await until("the schedule has sent a job", () => seen.length > 3);
    await queue.unschedule();
    for (const one of seen) t.strictSame(one, data);
  },

  async "a list without a limit has all jobs"(t, { queue }) {
    for (const _ of [1, 2, 3, 4, 5, 6]) await queue.sendMany(Array.from({ length: 20 }, () => ({ data: null })));
    t.equal((await queue.list()).length, 120);
    t.equal((await queue.list({ state: "waiting", offset: 5 })).length, 115);
    t.equal((await queue.list({ limit: 7 })).length, 7);
  },

  async "a result reaches another process"(t, { queue, remote }) {
    const circular: Record<string, unknown> = {};
    circular.self = circular;
    const results = { plain: { sum: 3 }, bytes: Buffer.from([1]), null: null, none: undefined, circular };
    for (const id of Object.keys(results)) await queue.send(null, { id });
    const waiting = Promise.all(Object.keys(results).map((id) => queue.result(id).catch(({ code }) => code)));
    await using _ = remote.work(({ id }) => results[id as keyof typeof results]);
    t.strictSame(await waiting, [{ sum: 3 }, Buffer.from([1]), null, undefined, "invalid"]);
    t.match(await queue.get("plain"), {
      state: "done",
      attempt: 1,
      result: { sum: 3 },
      errors: [],
      sentAt: Number,
      startedAt: Number,
      finishedAt: Number,
    });
  },

  async "the result of job.transaction is the value of its function"(t, { app, queue, remote, name }) {
    await queue.send(null, { id: "a" });
    await remote.drain(async (job) => {
      await job.transaction((t) => {
        t.put(name, "written");
        return "billed";
      });
      return "ignored";
    });
    t.equal(await queue.result("a"), "billed");
    t.equal((await app.get(name)).value, "written");
  },

  async "result() tells its failures apart"(t, { queue }) {
    await queue.send(null, { id: "bad" });
    await queue.drain((job) => job.fail("no such address"));
    for (const id of ["late", "unwanted"]) await queue.send(null, { id });
    await queue.cancel("unwanted");
    await t.rejects(queue.result("bad"), { code: "job-failed", message: /no such address/ });
    await t.rejects(queue.result("unwanted"), { code: "job-cancelled" });
    await t.rejects(queue.result("unknown"), { code: "not-found" });
    await t.rejects(queue.result("late", { deadlineMs: 50 }), { code: "timeout" });
  },

  async "retryAfter and fail hold although the handler catches them"(t, { app, queue, name }) {
    await queue.send(null, { id: "a" });
    const runs: number[][] = [];
    const handler = async (job: Job) => {
      runs.push([job.attempt, performance.now()]);
      try {
        if (runs.length < 3) job.retryAfter(150);
        job.fail(new Error("bad address"));
      } catch {
        await job.transaction((t) => t.put(name, "written"));
      }
    };
    await using _ = queue.work(handler, { maxAttempts: 2, backoffMs: 0 });
    await reaches(queue, "a", "failed");
    t.same(
      runs.map(([attempt]) => attempt),
      [1, 1, 1],
    );
    t.ok(Number(runs[2]?.[1]) - Number(runs[0]?.[1]) >= 290, "the job waits each time");
    t.match(await queue.get("a"), { attempt: 1, errors: { length: 1, 0: { attempt: 1, error: /bad address/ } } });
    t.equal((await app.get(name)).value, undefined);
  },

  async "a failed job keeps the error of each attempt, and can be retried"(t, { queue }) {
    await queue.send(null, { id: "a" });
    const throwing = (job: Job) => Promise.reject(`error ${job.attempt}`);
    t.same(await queue.drain(throwing, { maxAttempts: 2, backoffMs: 0 }), { done: 0, failed: 2 });
    t.match(await queue.get("a"), {
      state: "failed",
      error: "error 2",
      errors: [{ error: "error 1" }, { attempt: 2 }],
    });
    t.same([await queue.retry("a"), await queue.retry("a"), await queue.retry("unknown")], [true, false, false]);
    t.same(await queue.drain((job) => job.attempt), { done: 1, failed: 0 });
    t.equal(await queue.result("a"), 1);
  },

  async "cancelling a running job aborts its signal and fences its transaction"(t, { app, queue, remote, name }) {
    const seen = deferred<unknown[]>();
    const started = deferred();
    await queue.send(null, { id: "a" });
    await using _ = remote.work(async (job) => {
      started.resolve();
      seen.resolve([await aborted(job), await job.transaction((t) => t.put(name, "written"))]);
    });
    await started.promise;
    t.same([await queue.cancel("a"), await queue.cancel("a"), await queue.cancel("unknown")], [true, false, false]);
    t.match(await seen.promise, [{ code: "job-cancelled" }, { outcome: "aborted" }]);
    t.equal((await app.get(name)).value, undefined);
    t.match(await queue.get("a"), { state: "cancelled", errors: { length: 0 } });
    t.same(warningsWith(`of queue ${name}`), []);
  },

  async "a cancellation during job.transaction keeps it from committing"(t, { app, queue, remote, name }) {
    const [inside, cancelled] = [deferred(), deferred()];
    await queue.send(null, { id: "a" });
    const draining = remote.drain((job) =>
      job.transaction(async (t) => {
        t.put(name, "written");
        inside.resolve();
        await cancelled.promise;
      }),
    );
    await inside.promise;
    await queue.cancel("a").then(() => cancelled.resolve());
    t.same(await draining, { done: 0, failed: 0 });
    t.equal((await app.get(name)).value, undefined);
    t.match(await queue.get("a"), { state: "cancelled" });
  },

  async "t.send and t.cancel commit with their transaction"(t, { app, queue, name }) {
    await queue.send(null, { id: "reminder", delayMs: HOUR_MS });
    const change = (isAborted: boolean) =>
      app.transaction((t) => {
        t.cancel(queue, "reminder");
        t.cancel(name, "unknown");
        t.send(queue, 1, { id: "receipt" });
        if (isAborted) t.abort("no");
      });
    await change(true);
    t.match([await queue.get("reminder"), await queue.get("receipt")], [{ state: "waiting" }, undefined]);
    await change(false);
    t.match([await queue.get("reminder"), await queue.get("receipt")], [{ state: "cancelled" }, { state: "waiting" }]);
  },

  async "priorities order the queue, but not a group"(t, { queue }) {
    for (const priority of [0, -5, 9, 2 ** 31 - 1, 3]) await queue.send(priority, { priority });
    const seen: unknown[] = [];
    await queue.drain(({ data }) => void seen.push(data), { concurrency: 1 });
    for (const priority of [1, 7, 4]) await queue.send(priority, { priority, group: "g" });
    await queue.drain(({ data }) => void seen.push(data));
    t.same(seen, [2 ** 31 - 1, 9, 3, 0, -5, 1, 7, 4]);
  },

  async "replace debounces, reschedules, and follows a running or finished job"(t, { queue, remote }) {
    const events: string[] = [];
    await queue.send("first", { id: "a", delayMs: HOUR_MS });
    await queue.send("second", { id: "a", replace: true });
    await queue.send("ignored", { id: "a" });
    const handler = async ({ data }: Job) => {
      events.push(`start ${data}`);
      if (data === "second") {
        for (const next of ["third", "fourth"]) await remote.send(next, { id: "a", replace: true });
        await sleep(200);
      }
      events.push(`end ${data}`);
      return data;
    };
    await queue.drain(handler);
    await queue.send("fifth", { id: "a", replace: true });
    await queue.drain(handler);
    t.same(
      events,
      ["second", "fourth", "fifth"].flatMap((data) => [`start ${data}`, `end ${data}`]),
    );
    t.equal(await queue.result("a"), "fifth");
  },

  async "a job can send its own replacement"(t, { queue }) {
    await queue.send(1, { id: "a" });
    const again = ({ data, transaction }: Job) =>
      transaction((t) => Number(data) < 3 && t.send(queue, Number(data) + 1, { id: "a", replace: true }));
    t.same(await queue.drain(again), { done: 3, failed: 0 });
  },

  async "counts and listings tell the states apart"(t, { queue }) {
    for (const id of ["done", "failed", "retrying"]) await queue.send(id, { id });
    const handler = (job: Job) => (job.id === "failed" ? job.fail("no") : job.id === "done" || Promise.reject("later"));
    await queue.drain(handler, { backoffMs: HOUR_MS });
    for (const id of ["cancelled", "ready-1", "ready-2"]) await queue.send(id, { id });
    await queue.send("delayed", { id: "delayed", delayMs: HOUR_MS });
    await queue.cancel("cancelled");
    const expected = { waiting: 4, ready: 2, delayed: 1, retrying: 1, running: 0, failed: 1, done: 1, cancelled: 1 };
    t.strictSame(await queue.counts(), expected);
    t.same(
      (await queue.list()).map(({ state }) => state),
      ["failed", "waiting", "waiting", "waiting", "waiting", "cancelled", "done"],
    );
    t.equal((await queue.list({ limit: 2 })).length, 2);
    t.match(await queue.list({ state: "waiting", limit: 1, offset: 1 }), { length: 1, 0: { data: "ready-2" } });
  },

  async "the listing for operators has each job once while the jobs change their states"(t, { other, queue, name }) {
    await Promise.all(Array.from({ length: 20 }, (_, index) => queue.send(index)));
    let isDrained = false;
    const draining = queue
      .drain((job) => job.fail("no"), { concurrency: 1 })
      .finally(() => {
        isDrained = true;
      });
    const lengths = new Set<number>();
    while (!isDrained) lengths.add((await sleep(1).then(() => jobsOf(other, name, 100))).length);
    await draining;
    t.same([...lengths], [20]);
  },

  async "keepMs of zero forgets a job, and its id still deduplicates"(t, { queue }) {
    await queue.send(1, { id: "a" });
    await queue.drain(() => "result", { keepMs: 0 });
    await queue.send(2, { id: "a" });
    t.equal(await queue.get("a"), undefined);
    t.same(await queue.drain(() => undefined), { done: 0, failed: 0 });
  },

  async "a generated id deduplicates while its job is unfinished"(t, { app, queue }) {
    for (const options of [{}, { delayMs: 1 }]) {
      const sent = await app.transaction((t) => t.send(queue, "first", options));
      if (sent.outcome === "committed") await queue.send("again", { id: sent.value });
    }
    await app.transaction((t) => t.send(queue, "again", { id: t.send(queue, "first") }));
    await sleep(5);
    const seen: unknown[] = [];
    await queue.drain(async ({ id, data }) => {
      seen.push(data);
      if (data === "first") await queue.send("again", { id });
    });
    t.same(seen, ["first", "first", "first"]);
  },

  async "globalConcurrency holds across workers"(t, { queue, remote }) {
    await Promise.all(Array.from({ length: 12 }, (_, index) => queue.send(index)));
    const concurrent = { now: 0, most: 0 };
    const handler = async () => {
      concurrent.now += 1;
      concurrent.most = Math.max(concurrent.most, concurrent.now);
      await sleep(60);
      concurrent.now -= 1;
    };
    const drained = await Promise.all([queue, remote].map((one) => one.drain(handler, { globalConcurrency: 3 })));
    t.equal(concurrent.most, 3);
    t.equal(Number(drained[0]?.done) + Number(drained[1]?.done), 12);
  },

  async "rateLimit holds across workers"(t, { queue, remote }) {
    await Promise.all(Array.from({ length: 9 }, (_, index) => queue.send(index)));
    const startedAt = performance.now();
    const starts: number[] = [];
    const handler = () => void starts.push(performance.now() - startedAt);
    await Promise.all([queue, remote].map((one) => one.drain(handler, { rateLimit: { max: 3, perMs: 400 } })));
    t.same(
      starts.map((ms, index) => ms >= 398 * Math.floor(index / 3)),
      Array(9).fill(true),
    );
  },

  async "close hands jobs back at its deadline, without using an attempt"(t, { queue, remote }) {
    const [started, reason] = [deferred(), deferred<unknown>()];
    await queue.send(null, { id: "a" });
    const worker = remote.work((job) => {
      started.resolve();
      reason.resolve(aborted(job).then(async (why) => [why, await job.transaction(() => undefined)]));
      return new Promise(() => undefined);
    });
    await started.promise;
    await worker.close({ deadlineMs: 50 });
    t.match(await reason.promise, [{ code: "closed" }, { outcome: "aborted" }]);
    t.match(await queue.get("a"), { state: "waiting", attempt: 0, errors: { length: 0 } });
    await queue.drain((job) => job.attempt);
    t.equal(await queue.result("a"), 1);
  },

  async "a handler that outlasts its lease keeps it by heartbeats"(t, { queue, remote }) {
    await queue.send(null, { id: "a" });
    const handler = (job: Job) => sleep(4500).then(() => job.transaction(() => job.attempt));
    await using _ = queue.work(handler, { leaseMs: 2000 });
    await using __ = remote.work(handler, { leaseMs: 2000 });
    t.equal(await queue.result("a"), 1);
  },

  async "a queue has several named schedules"(t, { queue, remote }) {
    const seen: string[] = [];
    await using _ = remote.work(({ id, data }) => void seen.push(`${data} ${id}`));
    await using __ = queue.work(({ id, data }) => void seen.push(`${data} ${id}`));
    const names = ["eu", "us", undefined];
    for (const name of names) await queue.schedule("* * * * * *", { name, data: String(name) });
    await until("each has fired twice", () =>
      names.every((name) => seen.filter((one) => one.startsWith(`${name} `)).length > 1),
    );
    t.equal(new Set(seen.map((one) => one.replace(/^\w+ /, ""))).size, seen.length, "all ids differ");
    for (const name of names) t.match(await queue.unschedule({ name }), { value: true });
    t.match(await queue.unschedule({ name: "eu" }), { value: false });
  },

  async "a schema checks what is sent, and parses it once for the handler"(t, { app, name }) {
    const typed = app.queue(
      name,
      z.object({ at: z.string().transform((text) => new Date(text)), n: z.number().default(1) }),
    );
    await t.rejects(typed.send({ at: 7 as never }), { code: "invalid", message: /does not match the schema: at: / });
    await t.rejects(
      app.transaction((t) => t.send(typed, { at: 7 } as never)),
      { code: "invalid" },
    );
    await t.rejects(typed.schedule("0 3 * * *"), { code: "invalid" });
    await typed.send({ at: "2030-01-01" }, { id: "good" });
    await app.send(name, "sent without the schema", { id: "bad" });
    await typed.drain(({ data }) => data.at.getUTCFullYear() + data.n, { maxAttempts: 1 });
    t.equal(await typed.result("good"), 2031);
    t.match(await typed.get("bad"), {
      state: "failed",
      data: "sent without the schema",
      error: /does not match the schema/,
    });
    t.match(await takeWarning(`job bad of queue ${name}`), /dead-lettered/);
  },
};

/** Duplicates, the events of a worker, the retention of dead letters, schedules, and bursts of cancellations, in every engine. */

import { z } from "zod";
import { until } from "../../../../../cli/terminal/polling.js";
import { jobsIn } from "../../../../../runtime/addons/jobs/jobs.js";
import { takeTickets } from "../../../../../runtime/addons/jobs/tickets.js";
import { deferred } from "../../../../../runtime/async/deferred.js";
import type { FailureNotice, ReturningStore, TrySendOptions } from "../../../../../runtime/client.js";
import type { ReturningQueue } from "../../../../fixture.js";
import { contains, type Test, t } from "../../../../tap.js";
import { GATE_DATABASES } from "../joined.js";
import { everywhere, type Shared } from "../shops.js";
import { takeWarning } from "../warnings.js";

type Scene = { app: ReturningStore; other: ReturningStore; queue: ReturningQueue; remote: ReturningQueue };

const { signal } = new AbortController();

async function tried(
  app: ReturningStore,
  queue: string,
  data: number,
  options: TrySendOptions,
): Promise<string | undefined> {
  const ended = await app.queue(queue).trySend(data, options);
  if (ended.outcome !== "committed") throw new Error(`the send has not committed: ${ended.why.detail}`);
  return ended.value;
}

async function drained(queue: ReturningQueue): Promise<unknown[]> {
  const seen: unknown[] = [];
  await queue.drain((job) => void seen.push(job.data), { concurrency: 1 });
  return seen;
}

const CASES: Record<string, (t: Test, scene: Scene) => Promise<void>> = {
  async "of concurrent calls of trySend, exactly one gets the id"(t, { app, other, queue }) {
    const duplicates = () => [app, other].reduce((sum, one) => sum + jobsIn(one).meter.of(queue.name).duplicates, 0);
    for (const options of [{ id: "a", deduplicateMs: 0 }, { id: "a", group: "g" }, { id: "é ;'b" }]) {
      const calls = [app, other, app, other].map((store, data) => tried(store, queue.name, data, options));
      const ids = await Promise.all(calls);
      t.same(ids.toSorted(), [options.id, undefined, undefined, undefined]);
      t.same(await drained(queue), [ids.indexOf(options.id)]);
    }
    t.equal(await tried(app, queue.name, 1, { id: "a" }), undefined, "a done job keeps its id");
    t.equal(await tried(app, queue.name, 2, { id: "a", replace: true }), "a");
    t.equal(duplicates(), 10);
    await queue.send(3, { id: "a" });
    await queue.sendMany(["a", "c", "c"].map((id) => ({ data: 4, id })));
    await app.transaction((tx) => tx.send(queue.name, 5, { id: "c" }));
    t.equal(duplicates(), /MariaDB|SQLite/.test(t.fullname) ? 10 : 14);
    t.match(await jobsIn(app).meter.addTo(""), contains(`ayes_job_duplicates_total{queue="${queue.name}"}`));
    t.same(await drained(queue), [2, 4]);
    await t.rejects(queue.trySend(1, {} as never), { code: "invalid", message: /requires the option id/ });
  },

  async "a worker emits its events, whatever the listeners throw"(t, { app, queue }) {
    const [thrown, result, seen] = [new Error("no"), new Map(), [] as unknown[][]];
    const typed = app.queue(queue.name, z.string().transform(Number));
    const states: Promise<unknown>[] = [];
    const worker = typed.work(
      async (job) => {
        if (job.id === "plain") return job.attempt === 1 ? Promise.reject(thrown) : result;
        return job.id === "atomic" ? job.transaction(() => 7) : job.fail(thrown);
      },
      { backoffMs: 0 },
    );
    worker
      .once("active", () => Promise.reject(new Error(`${queue.name} rejects`)))
      .once("completed", () => {
        throw new Error(`${queue.name} throws`);
      })
      .on("active", (job) => seen.push([job.id, "active", job.data + job.attempt]))
      .on("completed", (job, value) => seen.push([job.id, "completed", value === result || value]))
      .on("completed", (job) => states.push(queue.get(job.id).then((stored) => stored?.state)))
      .on("failed", (job, error, { willRetry }) => seen.push([job.id, "failed", error === thrown, willRetry]));
    await typed.sendMany(["plain", "atomic", "final"].map((id) => ({ data: "10", id, group: "g" })));
    await until("all events have come", () => seen.length === 8);
    await worker.close();
    const eventsOf = (id: string) => seen.filter(([own]) => own === id).map((event) => event.slice(1).join(" "));
    t.same(eventsOf("plain").sort(), ["active 11", "active 12", "completed true", "failed true true"]);
    t.same(eventsOf("atomic"), ["active 11", "completed 7"]);
    t.same(eventsOf("final"), ["active 11", "failed true false"]);
    t.same(await Promise.all(states), ["done", "done"]);
    t.match(await takeWarning(`${queue.name} rejects`), /listener for the event "active"/);
    t.match(await takeWarning(`${queue.name} throws`), /listener for the event "completed"/);
  },

  async "a job that is cancelled while it runs has no last event"(t, { queue, remote }) {
    const [ended, events] = [deferred(), [] as string[]];
    const worker = queue.work((job) => remote.cancel(job.id).finally(ended.resolve));
    worker.on("completed", () => events.push("completed")).on("failed", () => events.push("failed"));
    await queue.send(1);
    await ended.promise;
    await worker.close();
    t.same(events, []);
  },

  async "the backoff gets the error and the job, and the job has its times"(t, { app, queue }) {
    const alerts = app.queue<FailureNotice>(`${queue.name}-alerts`);
    const thrown = new Error("two\nlines", { cause: new Error("a cause") });
    const [asked, times] = [[] as unknown[], [] as boolean[]];
    const backoffMs = (attempt: number, error: unknown, job: { data: unknown }): number =>
      asked.push([attempt, error === thrown, job.data]) && 5;
    await queue.send("x", { id: "a", maxAttempts: 2 });
    await queue.send("y", { id: "b", delayMs: 1000 / 3 });
    await queue.send("z", { id: "c", delayMs: -20 });
    await queue.drain(
      async (job) => {
        const stored = await queue.get(job.id);
        times.push(job.sentAt === stored?.sentAt && job.dueAt === stored.dueAt);
        if (job.id === "a") throw thrown;
        if (job.id !== "c") return;
        await job.call("c", () => Promise.reject(thrown), { retry: { maxAttempts: 2, backoffMs } }).catch(() => null);
      },
      { backoffMs, onFailure: alerts, skipDelays: true },
    );
    t.same(asked.sort(), [
      [1, true, "x"],
      [1, true, "z"],
    ]);
    t.same([...new Set(times)], [true]);
    t.match(await alerts.list(), [{ data: { id: "a", message: "two\nlines", error: /a cause/ } }]);
  },

  async "the guide's setting for one attempt repeats a job only after a crash"(t, { app, queue }) {
    await queue.send("crashes", { id: "a" });
    await takeTickets(app, { queue: queue.name, deadlineMs: 1 }, signal);
    await queue.send("throws", { id: "b" });
    const failed: unknown[] = [];
    const work = async (data: unknown) => (data === "throws" ? Promise.reject(new Error("no")) : data);
    await using worker = queue.work((job) => work(job.data).catch(job.fail), { maxAttempts: 2, backoffMs: 0 });
    worker.on("failed", (job, error, { willRetry }) => failed.push([job.data, Object(error).code, willRetry]));
    await until("both have ended", async () => (await queue.counts()).done === 1 && failed.length === 2);
    t.same(failed.sort(), [
      ["crashes", "abandoned", true],
      ["throws", undefined, false],
    ]);
    t.match(await queue.get("b"), { state: "failed", attempt: 1 });
  },

  async "keepFailedMs frees the id and the group of a dead letter, but not early"(t, { app, queue, remote }) {
    await queue.sendMany(["a", "b"].map((id) => ({ data: id, id, group: "g" })));
    await queue.drain((job) => job.fail("no"), { keepFailedMs: 3_600_000 });
    t.match(await queue.counts(), { failed: 1, waiting: 1 });
    const worker = remote.work((job) => job.fail("no"), { keepFailedMs: 50 });
    await until("both are removed", async () => !(await queue.get("b")) && !(await queue.get("a")));
    await worker.close();
    t.equal(await tried(app, queue.name, 1, { id: "a" }), "a");
    t.throws(() => queue.work(() => null, { keepFailedMs: -1 }), { message: /keepFailedMs/ });
  },

  async "keepFailedMs spares what a saga needs"(t, { app, queue }) {
    const [undos, children] = [app.queue(`${queue.name}-undos`), app.queue(`${queue.name}-children`)];
    const options = { keepFailedMs: 0 };
    const failAll = (some: ReturningQueue) => some.drain((job) => job.fail("no"), options);
    const failed = async (some: ReturningQueue) =>
      (await some.list({ state: "failed" })).map(({ data }) => data).sort();
    const runParents = () =>
      queue.drain(async (job) => {
        if (job.id === "parent") return job.child("c", children.name, "child").catch(() => "caught");
        const undo = job.id === "undone" ? { queue: undos.name, data: "undo" } : undefined;
        await job.step("one", () => 1, { undo, pivot: job.id === "pivot" });
        return job.fail("no");
      }, options);
    await queue.sendMany(["parent", "undone", "pivot", "plain"].map((id) => ({ data: id, id })));
    await runParents();
    await Promise.all([failAll(undos), failAll(children)]);
    t.same([await failed(undos), await failed(children)], [["undo"], ["child"]]);
    await runParents();
    t.same(await failed(queue), ["pivot", "undone"]);
    await undos.retryAll();
    await drained(undos);
    await Promise.all([runParents(), failAll(children)]);
    t.same([await failed(queue), await failed(children)], [["pivot"], []]);
  },

  async "the pause and the schedules can be read, and a schedule passes its options on"(t, { queue, remote }) {
    t.same([await remote.isPaused(), await remote.schedules()], [false, []]);
    await queue.pause();
    t.equal(await remote.isPaused(), true);
    await queue.schedule("5/15 3 1/2 * *");
    await queue.schedule("* * * * * *", { name: "often", timeZone: "Asia/Tokyo", priority: 3, maxAttempts: 2 });
    const schedules = await remote.schedules();
    t.match(schedules, [
      { name: undefined, pattern: "5/15 3 1/2 * *", timeZone: "UTC", next: Date },
      { name: "often", pattern: "* * * * * *", timeZone: "Asia/Tokyo", next: Date },
    ]);
    const { next = new Date(0) } = schedules[0] ?? {};
    t.same([next.getUTCMinutes() % 15, next.getUTCDate() % 2], [5, 1]);
    await queue.unschedule();
    await using _ = remote.work(() => null);
    const fired = (priority: number) => async () => (await queue.list()).some((job) => job.priority === priority);
    await until("a job has the priority", fired(3));
    t.equal((await queue.list()).find((job) => job.priority === 3)?.maxAttempts, 2);
    await queue.schedule("* * * * * *", { name: "often", timeZone: "Asia/Tokyo" });
    await until("a job has no priority", fired(0));
    for (const { name } of schedules) await queue.unschedule({ name });
    t.same(await queue.schedules(), []);
  },

  async "cancellations that arrive together share commits, and each has its own answer"(t, { app, queue }) {
    const undos = app.queue(`${queue.name}-undos`);
    await queue.sendMany(["saga", "done", "failed"].map((id) => ({ data: id, id })));
    await queue.drain(async (job) => {
      if (job.id === "failed") job.fail("no");
      if (job.id !== "saga") return;
      await job.step("one", () => 1, { undo: { queue: undos.name, data: "undo" } });
      await job.waitFor("never");
    });
    const plain = Array.from({ length: 40 }, (_, n) => `n${n}`);
    for (const id of plain) await queue.send(1, { id, delayMs: 3_600_000, group: id < "n2" ? "g" : undefined });
    const { writer } = jobsIn(app).store;
    const [changeMany, shared] = [writer.changeMany.bind(writer), [] as number[]];
    writer.changeMany = (change) => {
      if (change.queue === queue.name) shared.push(change.jobs.length);
      return changeMany(change);
    };
    const ids = ["saga", "failed", ...plain, "n7", "done", "unknown"];
    const answers = await Promise.all(ids.map((id) => queue.cancel(id)));
    t.same(answers, [...Array(42).fill(true), false, false, false]);
    t.same(shared, [1, 40]);
    t.match(await queue.counts(), { cancelled: 42, waiting: 0 });
    t.same(await drained(undos), ["undo"]);
  },

  async "of parallel calls of job.transaction, one completes the job, and the others say so"(t, { app, queue }) {
    await queue.send(1);
    const keys = [1, 2, 3].map((batch) => `${queue.name}/${batch}`);
    const endings: string[] = [];
    const drain = await app.queue(queue.name).drain(async (job) => {
      const results = await Promise.all(keys.map((key) => job.transaction((tx) => tx.put(key, true))));
      results.push(await job.transaction((tx) => tx.put(`${queue.name}/late`, true)));
      for (const ended of results)
        endings.push(ended.outcome === "committed" ? ended.outcome : `${ended.why.code}: ${ended.why.detail}`);
    });
    const refusal = /^declined: job .* is already completed by job\.transaction\(\).*job\.step\(\)/;
    t.match(endings.toSorted(), ["committed", refusal, refusal, refusal]);
    t.same(drain, { done: 1, failed: 0 });
    t.equal((await app.read(keys)).filter(({ value }) => value).length, 1);
  },
};

let queues = 0;

const allCases: Shared = async (t, [app, other], share) => {
  for (const [title, run] of share(Object.entries(CASES))) {
    const name = `calls-${++queues}`;
    await t.test(title, (t) => run(t, { app, other, queue: app.queue(name), remote: other.queue(name) }));
  }
};

everywhere(t, "calls", allCases, GATE_DATABASES);

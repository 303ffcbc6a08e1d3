/** Sleeps and events. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../../cli/terminal/polling.js";
import { runNow } from "../../../../../runtime/addons/jobs/inspection.js";
import { jobsIn } from "../../../../../runtime/addons/jobs/jobs.js";
import { deferred } from "../../../../../runtime/async/deferred.js";
import type { Job } from "../../../../../runtime/client.js";
import { takeWarning } from "../warnings.js";
import { type Cases, HOUR_MS } from "./scene.js";

export const WAIT_CASES: Cases = {
  async "a sleep holds no slot, uses no attempt, and cannot be caught"(t, s) {
    const seen: string[] = [];
    const handler = async (job: Job) => {
      const before = await job.call("before", () => Date.now());
      try {
        await job.sleep("nap", job.id === "long" ? HOUR_MS : 400);
      } catch {
        seen.push("caught");
      } finally {
        seen.push(`finally ${job.id}`);
      }
      return [job.attempt, Date.now() - before >= 390];
    };
    for (const id of ["long", "a"]) await s.queue.send(null, { id });
    const options = { concurrency: 1, globalConcurrency: 1, maxAttempts: 1 };
    await s.queue.drain(handler, options);
    await s.remote.notify("long", "nap", "an event does not end a sleep");
    t.equal(await jobsIn(s.other).sagas.operations.wake(s.name, "long"), true);
    await s.queue.drain(handler, options);
    await using _ = s.remote.work(handler, options);
    t.strictSame([await s.queue.result("a"), seen], [[1, true], ["finally a"]]);
    await s.isSuspended("long");
    t.match(await s.get("long"), { attempt: 0, waitingFor: [{ kind: "sleep", name: "nap", until: Number }] });
    t.match(await s.queue.counts(), { running: 0, delayed: 1, done: 1 });
    t.match((await s.get()).steps, [Object, { kind: "sleep", state: "done" }]);
  },

  async "running a saga now skips its backoff, and only the waits that a deployment has removed"(t, s) {
    const handler = (job: Job) => (job.id === "nap" ? job.sleep("nap", HOUR_MS) : job.waitFor("review"));
    for (const id of ["nap", "a"]) await s.queue.send(null, { id });
    await s.queue.drain(handler);
    for (const id of ["nap", "a"]) t.equal(await runNow(s.other, s.name, id), true);
    await s.queue.drain(handler);
    t.match(await s.queue.counts(), { ready: 0, delayed: 2 });
    await s.remote.notify("a", "review", "ok");
    await t.resolves(runNow(s.other, s.name, "a"), "the event has made the job due");
    await s.queue.drain(() => Promise.reject(new Error("the replay fails before the wait")), { backoffMs: HOUR_MS });
    t.equal((await s.get()).waitingFor, undefined);
    t.equal(await runNow(s.other, s.name, "a"), true);
    await s.queue.drain((job) => job.waitFor("review").then(() => job.sleep("later", HOUR_MS)));
    t.match(await s.get(), { waitingFor: [{ name: "later" }] }, "an earlier failure does not hide a suspension");
    t.match(await s.queue.counts(), { delayed: 2, retrying: 0 });
    await runNow(s.other, s.name, "nap");
    t.same(await s.queue.drain(() => "without the sleep"), { done: 1, failed: 0 });
  },

  async "an event is kept if it is early, and wakes the job if it is late"(t, s) {
    await s.remote.notify("a", "unsent", Buffer.from([1]));
    await s.app.transaction((t) => {
      t.send(s.queue, null, { id: "a" });
      t.notify(s.queue, "a", "with the job");
    });
    t.strictSame([await s.queue.notify("a", "twice", 1), await s.remote.notify("a", "twice", 2)], [true, false]);
    const names = ["unsent", "with the job", "twice", "late", "in a transaction"];
    await using _ = s.queue.work(async (job) => {
      const values: unknown[] = [];
      for (const name of names) values.push(await job.waitFor(name));
      return values;
    });
    await s.isSuspended();
    const { outcome } = await s.other.transaction((t) => {
      t.notify(s.name, "a", "late", "aborted");
      t.abort("no");
    });
    t.equal(outcome, "aborted");
    await s.remote.notify("a", "late", false);
    await s.other.transaction((t) => t.notify(s.name, "a", "in a transaction", { ok: 1 }));
    t.strictSame(await s.remote.result("a"), [Buffer.from([1]), null, 1, false, { ok: 1 }]);
    t.equal(await s.queue.notify("a", "late"), false);
  },

  async "a timeout is final, and sees an event that has committed before it"(t, s) {
    const handler = async (job: Job) => {
      const answer = await job.waitFor("review", { timeoutMs: 150 });
      await job.waitFor("end");
      return [answer ?? "none"];
    };
    await s.queue.send(null, { id: "a" });
    await using _ = s.queue.work(handler);
    await until("it has timed out", async () => (await s.get()).steps?.[0]?.state === "timed-out");
    t.equal(await s.remote.notify("a", "review", "too late"), false);
    await s.remote.notify("a", "end");
    t.strictSame(await s.queue.result("a"), ["none"]);
    await _.close();

    await s.queue.send(null, { id: "b" });
    const notifying = async (job: Job) => {
      await job.step("notify", (t) => t.notify(s.name, "b", "own", "found"));
      return job.waitFor("own", { timeoutMs: 0 });
    };
    t.same(await s.queue.drain(notifying, { concurrency: 1 }), { done: 1, failed: 0 });
    t.equal(await s.queue.result("b"), "found");
  },

  async "no event is lost when it races with the suspension"(t, s) {
    const ids = Array.from({ length: 16 }, (_, index) => `${index}`);
    await using _ = s.queue.work((job) => job.waitFor("go"));
    for (const id of ids) {
      await s.queue.send(null, { id });
      await sleep(Number(id));
      await (Number(id) % 2
        ? s.remote.notify(id, "go", id)
        : s.other.transaction((t) => t.notify(s.name, id, "go", id)));
    }
    t.strictSame(await Promise.all(ids.map((id) => s.queue.result(id))), ids);
  },

  async "a wait suspends the job only once it is awaited, and hides no error"(t, s) {
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(async (job) => {
      const reply = job.waitFor("reply");
      await sleep(100);
      await job.call("ask", () => s.remote.notify("a", "reply", "yes"));
      return reply;
    });
    t.equal(await s.queue.result("a"), "yes");

    await s.queue.send(null, { id: "b" });
    const cleansUp = (job: Job) =>
      Promise.all([job.waitFor("reply"), job.call("ask", () => Promise.reject(new Error("no line")))]).finally(() =>
        sleep(300),
      );
    await s.queue.drain(cleansUp, { maxAttempts: 1 });
    t.match(await s.get("b"), { state: "failed", error: /no line/ });

    await s.queue.send(null, { id: "c" });
    const suspended = deferred();
    await s.queue.drain((job) =>
      Promise.all([job.waitFor("reply"), suspended.promise.then(() => job.call("late", () => 1))]),
    );
    suspended.resolve();
    t.match(await takeWarning(`job c of queue ${s.name} was suspended`), /reached step "late"/);
    await using _ = s.queue.work((job) =>
      Promise.all([job.waitFor("reply"), job.call("late", () => s.remote.notify("c", "reply", "yes"))]),
    );
    t.strictSame(await s.queue.result("c"), ["yes", true], "the job is resumed without an event");
  },

  async "a step contains nothing, and a call contains no wait"(t, s) {
    const inner: Record<string, (job: Job, name: string) => Promise<unknown>> = {
      step: (job, name) => job.step(name, () => 1),
      call: (job, name) => job.call(name, () => 1),
      sleep: (job, name) => job.sleep(name, HOUR_MS),
      waitFor: (job, name) => job.waitFor(name),
    };
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(async (job) => {
      for (const [kind, start] of Object.entries(inner)) {
        const inStep = job.step(`step with ${kind}`, () => start(job, `${kind} in a step`));
        await t.rejects(inStep, { code: "invalid", message: /cannot be nested/ }, `${kind} in a step`);
        const work = () => sleep(1).then(() => start(job, `inner ${kind}`));
        const inCall = job.call(`call with ${kind}`, work, { deadlineMs: 10_000 });
        const message = new RegExp(`job.${kind}\\("inner ${kind}"\\) cannot be nested in call "call with ${kind}"`);
        if (kind === "step" || kind === "call") t.equal(await inCall, 1, `${kind} in a call`);
        else await t.rejects(inCall, { code: "invalid", message }, `${kind} in a call`);
      }
    });
    const { state, steps = [] } = await s.get();
    t.same([state, steps.filter(({ kind }) => kind === "sleep" || kind === "wait")], ["done", []]);
  },

  async "a wait may start while a call runs, and in a job that the call runs"(t, s) {
    const [started, waited] = [deferred(), deferred()];
    const work = async () => {
      started.resolve();
      await s.undos.drain((other) => other.sleep("nap", 0), { maxAttempts: 1 });
      await waited.promise;
    };
    await s.queue.send(null, { id: "a" });
    await s.undos.send(null, { id: "other" });
    await s.queue.drain((job) =>
      Promise.all([job.call("slow", work), started.promise.then(() => job.sleep("nap", 0)).finally(waited.resolve)]),
    );
    t.match([await s.get(), await s.undos.get("other")], [{ state: "done" }, { state: "done" }]);
  },

  async "a replacement gets neither the events nor the wake-up of the job that it replaces"(t, s) {
    const handler = async (job: Job) => [
      await job.waitFor("go"),
      (await job.waitFor("approved", { timeoutMs: 0 })) ?? "no",
    ];
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(handler);
    await s.remote.notify("a", "approved", "for the old job");
    await s.remote.send(null, { id: "a", replace: true, delayMs: HOUR_MS });
    await s.remote.notify("a", "go", 1);
    t.same(await s.queue.drain(handler), { done: 0, failed: 0 });
    await runNow(s.app, s.name, "a");
    await s.queue.drain(handler);
    t.strictSame(await s.queue.result("a"), [1, "no"]);
  },

  async "a job is suspended only when its running steps have ended"(t, s) {
    let calls = 0;
    await s.queue.send(null, { id: "a", group: "g" });
    await s.queue.send(null, { id: "behind", group: "g" });
    const handler = (job: Job) =>
      job.id === "behind" ||
      Promise.all([
        job.waitFor("go", { timeoutMs: HOUR_MS }),
        job.call("slow", () => sleep(150, ++calls)).then(() => job.step("next", () => "next")),
        job.sleep("short", 10),
      ]).then(([event, next]) => [event ?? null, next]);
    await s.queue.drain(handler);
    t.match(await s.get(), { state: "waiting", waitingFor: { length: 1, 0: { kind: "wait", name: "go" } } });
    t.match(await s.get("behind"), { state: "waiting" });
    await s.remote.notify("a", "go", 1);
    t.same(await s.remote.drain(handler), { done: 2, failed: 0 });
    t.strictSame([await s.queue.result("a"), calls], [[1, "next"], 1]);
  },
};

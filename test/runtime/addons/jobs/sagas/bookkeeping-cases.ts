/** Internal jobs stay out of the application's limits, the retries of steps are visible, and an id belongs to one job at a time. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../../cli/terminal/polling.js";
import { jobsOf } from "../../../../../runtime/addons/jobs/inspection.js";
import { statusOf } from "../../../../../runtime/addons/jobs/job-status.js";
import { handedBack } from "../../../../../runtime/addons/jobs/job-store.js";
import { jobsIn } from "../../../../../runtime/addons/jobs/jobs.js";
import { dataKey, sentKey } from "../../../../../runtime/addons/jobs/keys/layout.js";
import { causesOf } from "../../../../../runtime/addons/jobs/observability/failures.js";
import { deferred } from "../../../../../runtime/async/deferred.js";
import type { Job } from "../../../../../runtime/client.js";
import { takeWarning, warningsWith } from "../warnings.js";
import { type Cases, HOUR_MS, SKIP } from "./scene.js";

const REUSED = { id: "a", deduplicateMs: 0 };

export const BOOKKEEPING_CASES: Cases = {
  async "internal jobs use neither the rate nor the concurrency of their queue"(t, s) {
    const root = (job: Job) => Promise.all([1, 2, 3, 4, 5].map((n) => job.child(`${n}`, s.parts, n)));
    const limits = { rateLimit: { max: 2, perMs: HOUR_MS }, globalConcurrency: 1 };
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(root, limits);
    await s.parts.drain((job) => job.data);
    const request = { queue: s.name, limit: 1, leaseMs: HOUR_MS, isRenewed: false, allowsSuspects: true, ...limits };
    const { store } = jobsIn(s.app);
    const held = [...(await store.claimer.claim(request)).jobs, ...(await store.claimer.claim(request)).jobs];
    t.match(held, Array(2).fill({ id: /^ayes-event-/ }));
    await using _ = s.queue.work(root, limits);
    t.same(await s.queue.result("a"), [1, 2, 3, 4, 5]);
  },

  async "a child in the queue and group of an ancestor is refused"(t, s) {
    const send = (job: Job, group: string) =>
      job.child(group, s.queue, "leaf", { group }).catch(({ message }) => message);
    const root = (job: Job) => job.data ?? Promise.all([send(job, "g"), job.child("middle", s.parts, null)]);
    const middle = (job: Job) => Promise.all([send(job, "g"), send(job, "other")]);
    await s.queue.send(null, { id: "a", group: "g" });
    for (const _ of [1, 2, 3]) await s.queue.drain(root).then(() => s.parts.drain(middle));
    const refused = /group "g".*could never start.*job a /;
    t.match((await s.get()).result, [refused, [refused, "leaf"]]);
  },

  async "a step in its backoff is logged, counted, shown under its cause, and run by runAll"(t, s) {
    let tries = 0;
    const charge = () => (++tries < 3 ? Promise.reject(new Error("status 503")) : tries);
    const root = (job: Job) =>
      Promise.race([job.call("charge", charge, { retry: { backoffMs: HOUR_MS } }), job.waitFor("x")]);
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(root);
    t.match(
      await takeWarning(`call "charge" of job a of queue ${s.name} `),
      /attempt 1 and will be retried.*status 503/,
    );
    await jobsIn(s.app).sagas.operations.wake(s.name, "a");
    await s.queue.drain(root);
    t.match(await s.get(), { attempt: 0, errors: [{ step: "charge", attempt: 1, error: "status 503" }] });
    t.match(await s.remote.counts(), { retrying: 1, delayed: 0 });
    t.match((await causesOf(jobsIn(s.app).store.reader, s.name)).causes, [{ cause: "status 503", count: 1 }]);
    for (const filter of [{ cause: "status 503" }, { state: "retrying", error: "503" }] as const) {
      t.equal(await s.remote.runAll(filter), 1);
      await s.queue.drain(root);
    }
    t.match(await s.get(), { state: "done", result: 3 });
    t.same(jobsIn(s.app).meter.of(s.name).stepFailures, { retry: 2, final: 0 });
  },

  async "a step in its backoff is labelled as it is counted, and a later sleep is not"(t, s) {
    const tried = new Set<string>();
    const root = async (job: Job) => {
      const charge = () => tried.has(job.id) || Promise.reject(new Error(`status 503 ${tried.add(job.id).size}`));
      const charging = job.call("charge", charge, { retry: { backoffMs: HOUR_MS } });
      await (job.id === "a" ? charging : Promise.race([charging, job.waitFor("x")]));
      await job.sleep("rest", HOUR_MS);
    };
    const labels = async () =>
      [...(await jobsOf(s.other, s.name, 10)), await s.get()].map(
        (job) => statusOf({ ...job, state: "waiting" }, Date.now(), String).label,
      );
    for (const id of ["a", "raced"]) await s.queue.send(null, { id });
    await s.queue.drain(root);
    t.same(await labels(), Array(3).fill("retrying"));
    await s.remote.remove("raced");
    await s.remote.runAll();
    await s.queue.drain(root);
    t.same(await labels(), Array(2).fill("sleeping"));
  },

  async "an early event ends with a job that is cancelled or removed before its first step"(t, s) {
    const ends: Record<string, (id: string) => Promise<unknown>> = {
      cancel: (id) => s.remote.cancel(id),
      remove: (id) => s.remote.remove(id),
      cancelAll: () => s.remote.cancelAll(),
      removeAll: () => s.remote.removeAll(),
      handler: () => s.queue.drain((job) => job.cancel("no")),
      removeDone: (id) => s.queue.drain(() => 1).then(() => s.remote.remove(id)),
      removeAllDone: () => s.queue.drain(() => 1).then(() => s.remote.removeAll({ state: "done" })),
    };
    for (const [id, end] of Object.entries(ends)) {
      await s.remote.notify(id, "approved");
      await s.queue.sendMany([{ ...REUSED, id, data: 10 }, { data: "bystander" }]);
      await end(id);
    }
    await s.remote.notify("unused", "approved");
    t.equal(await s.remote.cancel("unused"), false);
    for (const id of [...Object.keys(ends), "unused"]) await s.queue.send(9000, { ...REUSED, id });
    const approved: string[] = [];
    await s.queue.drain((job) => job.waitFor("approved").then(() => approved.push(job.id)));
    t.same(approved, ["unused"]);
  },

  async "an early event does not reach a replacement, whatever happens before its first step"(t, s) {
    for (const id of ["replaced", "failing", "notified", "kept"]) {
      await s.queue.notify(id, "approval", "early");
      await s.queue.send(10, { id });
      if (id !== "kept") await s.queue.send(9000, { id, replace: true });
    }
    t.equal(await s.remote.notify("notified", "approval", "own"), true);
    const paid: string[] = [];
    const pay = async (job: Job) => {
      if (job.attempt === 1 && ["failing", "kept"].includes(job.id)) throw new Error("busy");
      paid.push(`${job.id} ${await job.waitFor("approval")}`);
    };
    await s.queue.drain(pay, { backoffMs: 0, skipDelays: true });
    t.same(paid.sort(), ["kept early", "notified own"]);
  },

  async "the cause of a parent is the error of its child, at any depth"(t, s) {
    const root = (job: Job) => job.child("middle", s.parts, job.data);
    const middle = (job: Job) => job.child("leaf", s.leaves, job.data);
    const reason = "the label service of the carrier has answered with status";
    await s.queue.sendMany([503, 401].map((data) => ({ data })));
    for (const _ of [1, 2]) {
      await s.parts.drain(middle);
      await s.queue.drain(root);
      await s.parts.drain(middle);
      await s.leaves.drain((job) => job.fail(`${reason} ${job.data}`));
    }
    const { causes } = await causesOf(jobsIn(s.app).store.reader, s.name);
    t.match(
      causes.map(({ cause }) => cause).sort(),
      [401, 503].map((code) => new RegExp(`^AyesError: ${reason} ${code}`)),
    );
  },

  async "each attempt of a call gets the stored values of its steps"(t, s) {
    const [tried, large] = [deferred(), "x".repeat(2000)];
    let tries = 0;
    const root = (job: Job) => {
      const charge = async () => {
        const value = await job.step("note", (t) => t.add(s.name, 1) ?? large);
        if (++tries === 1) throw new Error("status 503");
        return value === large;
      };
      const charging = job.call("charge", charge, { retry: { maxAttempts: 2, backoffMs: 0 } }).finally(tried.resolve);
      return Promise.all([charging, job.call("slow", () => tried.promise.then(() => 1))]);
    };
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(root, SKIP);
    t.same([(await s.get()).result, (await s.app.get(s.name)).value], [[true, 1], 1]);
  },

  async "job.transaction waits for the attempts of a call that is not awaited, and a lost attempt is logged"(t, s) {
    const tries = new Map<string, number>();
    const root = async (job: Job) => {
      const mail = () =>
        tries.set(job.id, (tries.get(job.id) ?? 0) + 1).get(job.id) === 2 || Promise.reject(new Error("503"));
      const mailing = job.call("mail", mail, { retry: { backoffMs: HOUR_MS } });
      if (job.id === "a") return job.transaction(() => 1);
      mailing.catch(() => undefined);
      const isLogged = () => warningsWith(`"mail" of job raced of queue ${s.name} `).length > 0;
      return job.call("wait", () => until("the failed attempt is logged", isLogged));
    };
    for (const id of ["a", "raced"]) await s.queue.send(null, { id });
    t.same(await s.queue.drain(root, SKIP), { done: 2, failed: 0 });
    t.same([tries.get("a"), tries.get("raced")], [2, 1]);
    t.match(
      await takeWarning(`job raced of queue ${s.name} has succeeded`),
      /call "mail" was waiting for another attempt/,
    );
  },

  async "a job that reuses the id of a cancelled job starts when that handler has ended"(t, s) {
    const ran: unknown[] = [];
    const [started, mayEnd] = [deferred(), deferred()];
    await s.queue.send("first", REUSED);
    const draining = s.queue.drain((job) => ran.push(job.data) && (started.resolve() ?? mayEnd.promise), {
      concurrency: 1,
    });
    await started.promise;
    for (const data of ["second", "third"]) {
      t.equal(await s.remote.cancel("a"), true);
      await s.remote.sendMany([data, "duplicate"].map((one) => ({ data: one, ...REUSED })));
      await s.remote.send("duplicate", REUSED);
      t.match(await s.get(), { state: "waiting", data });
    }
    await s.remote.remove("a");
    await s.remote.send("last", REUSED);
    const request = { queue: s.name, limit: 5, leaseMs: HOUR_MS, isRenewed: false, allowsSuspects: true };
    t.same((await jobsIn(s.other).store.claimer.claim(request)).jobs, []);
    mayEnd.resolve();
    await draining;
    t.same(ran, ["first", "last"]);
  },

  async "a send is not lost if the lease of the cancelled job ends during it"(t, s) {
    const { store, sagas } = jobsIn(s.app);
    const request = { queue: s.name, limit: 1, leaseMs: HOUR_MS, isRenewed: false, allowsSuspects: true };
    await s.queue.send("first", REUSED);
    const { jobs } = await store.claimer.claim(request);
    await s.queue.cancel("a");
    const hasRead = deferred();
    const ended = hasRead.promise.then(() => sagas.finish(jobs.map((job) => handedBack(job, HOUR_MS))));
    await s.other.transaction(
      async (t) => {
        await t.read([dataKey(s.name, "a"), sentKey(s.name, "a")]);
        hasRead.resolve();
        await ended;
        t.send(s.name, "second", REUSED);
      },
      { deadlineMs: 60_000 },
    );
    t.match(await s.get(), { state: "waiting", data: "second" });
  },

  async "remove frees the id of a job unless it has succeeded"(t, s) {
    const ids = ["done", "failed", "cancelled", "waiting"];
    const sendAll = () =>
      s.queue.sendMany(ids.map((id) => ({ id, data: null, delayMs: id === "waiting" ? HOUR_MS : 0 })));
    await sendAll();
    for (const removeAll of [() => Promise.all(ids.map((id) => s.remote.remove(id))), () => s.remote.removeAll()]) {
      await s.queue.drain((job) => job.id === "done" || (job.id === "failed" ? job.fail("no") : job.cancel("no")));
      await removeAll();
      await sendAll();
      t.same((await s.queue.list()).map(({ id }) => id).sort(), ["cancelled", "failed", "waiting"]);
    }
  },

  async "an event from a transaction reaches only the job that had the id"(t, s) {
    const approve = (id: string) => s.other.transaction((t) => t.notify(s.name, id, "approved"));
    for (const id of ["cancelled", "removed"]) await s.queue.send(10, { ...REUSED, id });
    await s.app.transaction((t) => {
      t.notify(s.name, "together", "approved");
      t.send(s.name, 10, { ...REUSED, id: "together" });
    });
    for (const id of ["cancelled", "removed", "early"]) await approve(id);
    // The jobs with one id are told apart by the millisecond of their sends.
    await sleep(5);
    for (const id of ["cancelled", "together"]) await s.queue.cancel(id);
    await s.queue.remove("removed");
    for (const id of ["cancelled", "removed", "together", "early"]) await s.queue.send(9000, { ...REUSED, id });
    t.same(await s.queue.drain((job) => job.waitFor("approved")), { done: 1, failed: 0 });
    t.match(await s.get("early"), { state: "done" });
  },

  async "a step can return an instance that keeps functions in private fields"(t, s) {
    class Result {
      readonly rows = [{ id: 1 }];
      readonly _id = 7;
      readonly _types = { parse: Number };
    }
    await s.queue.send(null, { id: "a" });
    await s.queue.drain((job) => job.step("insert", () => new Result()), SKIP);
    t.same((await s.get()).result, { rows: [{ id: 1 }], _id: 7 });
  },
};

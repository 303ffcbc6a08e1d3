/** Steps and calls: what is stored, what a replay returns, and what is refused. */

import { until } from "../../../../../cli/terminal/polling.js";
import { remove } from "../../../../../runtime/addons/jobs/inspection.js";
import type { ClaimedJob } from "../../../../../runtime/addons/jobs/job-store.js";
import { jobsIn } from "../../../../../runtime/addons/jobs/jobs.js";
import { deferred } from "../../../../../runtime/async/deferred.js";
import type { Job } from "../../../../../runtime/client.js";
import type { Cases } from "./scene.js";

export const STEP_CASES: Cases = {
  async "a retry replays the stored values, and success drops the compensations"(t, s) {
    const values = {
      none: undefined,
      null: null,
      json: { a: [1] },
      bytes: Buffer.from([7]),
      large: "x".repeat(5000),
    };
    const [ran, seen, keys]: [string[], unknown[], string[]] = [[], [], []];
    await s.queue.send(null, { id: "a" });
    const handler = async (job: Job) => {
      const got: Record<string, unknown> = {};
      for (const [name, value] of Object.entries(values)) {
        got[name] = await job.step(
          name,
          (t) => {
            t.add(s.name, 1);
            return value;
          },
          s.undo(),
        );
      }
      seen.push(got);
      await job.call("first", () => void ran.push("first"), s.undo());
      await job.call("second", ({ key }) => {
        if (keys.push(key) === 1) throw new Error("the service is down");
      });
      await job.transaction(() => "shipped");
    };
    await s.queue.drain(handler, { backoffMs: 0 });
    t.equal(await s.remote.result("a"), "shipped");
    t.strictSame(seen, [values, values]);
    t.strictSame([(await s.app.get(s.name)).value, ran, keys[1]], [5, ["first"], keys[0]]);
    const { steps = [], compensation, attempt } = await s.get();
    t.match(steps[2], { name: "json", kind: "step", state: "done", result: { a: [1] }, undo: { state: "dropped" } });
    t.match(steps[6], { kind: "call", state: "done", key: keys[0], error: undefined, until: undefined });
    t.not(steps[5]?.key, keys[0]);
    t.strictSame([compensation, attempt, await s.undone()], [undefined, 2, []]);
  },

  async "a deployment may add and remove steps, and may return before any"(t, s) {
    const ran: string[] = [];
    const release = (names: string[]) => async (job: Job) => {
      for (const name of names) await job.step(name, () => void ran.push(name), s.undo());
      if (names.length > 0) job.retryAfter(3_600_000);
    };
    await s.queue.send(null, { id: "a" });
    for (const names of [["one", "two"], ["new", "two", "three"], []]) {
      await jobsIn(s.app).sagas.operations.wake(s.name, "a");
      await s.remote.drain(release(names));
    }
    t.strictSame(ran, ["one", "two", "new", "three"]);
    const { state, steps = [] } = await s.get();
    t.strictSame([state, ...new Set(steps.map(({ undo }) => undo?.state))], ["done", "dropped"]);
  },

  async "a step that aborts or throws stores nothing"(t, s) {
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(async (job) => {
      const writing = (end: (t: { abort(why: string): never }) => unknown) => (name: string) =>
        job.step(
          name,
          (t) => {
            t.put(s.name, 1);
            return end(t);
          },
          s.undo(),
        );
      await t.rejects(writing((t) => t.abort("sold out"))("aborts"), { code: "declined", message: /sold out/ });
      await t.rejects(writing(() => Promise.reject(new TypeError("mine")))("throws"), { name: "TypeError" });
      await t.rejects(writing(() => new Map())("map"), { code: "invalid", message: /value of step "map"/ });
      await t.rejects(writing(() => "x".repeat(2 ** 20))("large"), { code: "too-large" });
      await t.rejects(writing(() => 1)("map"), { code: "invalid", message: /"map" is used twice/ });
      await t.rejects(writing(() => job.sleep("inner", 1))("nested"), { message: /cannot be nested/ });
      await t.rejects(
        job.step("cancels", (t) => t.cancel(s.name, "a"), s.undo()),
        { message: /its own job/ },
      );
      job.fail("enough");
    });
    t.strictSame(
      [
        (await s.app.get(s.name)).value,
        (await s.get()).steps?.map(({ name, state, undo }) => [name, state, undo]),
        await s.undone(),
      ],
      [undefined, ["aborts", "throws", "map", "large", "nested"].map((name) => [name, "failed", undefined]), []],
    );
  },

  async "parallel steps run once, and are undone in the reverse order of their starts"(t, s) {
    const names = ["a", "b", "c", "d", "e", "f"];
    const last = deferred();
    let runs = 0;
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(async (job) => {
      const slow = job.call("slow", () => last.promise.then(() => "late"), s.undo());
      const others = Promise.all(
        names.map((name) =>
          job.step(
            name,
            (t) => {
              runs += 1;
              t.add(s.name + name, 1);
            },
            s.undo(),
          ),
        ),
      );
      await Promise.all([
        slow,
        others.then(() => {
          setTimeout(last.resolve, 50);
          job.fail("no");
        }),
      ]);
    });
    const undone = await s.undone();
    t.strictSame(
      undone.map(({ step }) => step),
      ["slow", ...names].reverse(),
    );
    t.equal(runs, names.length, "they have not conflicted");
    t.equal(undone.at(-1)?.result, "late", "the attempt has waited for its running call");
    t.strictSame(
      new Set((await s.app.read(names.map((name) => s.name + name))).map(({ value }) => value)),
      new Set([1]),
    );
  },

  async "a worker that has lost its lease commits no step"(t, s) {
    const [started, taken, refused] = [deferred(), deferred(), deferred<unknown>()];
    const { store, sagas } = jobsIn(s.app);
    const { claimer } = store;
    const { claim } = claimer;
    const claims: ClaimedJob[] = [];
    claimer.claim = async (request) => {
      const answer = await claim.call(claimer, request);
      claims.push(...answer.jobs.filter(({ queue }) => queue === s.name));
      return answer;
    };
    await s.queue.send(null, { id: "a" });
    await using _ = s.queue.work(async (job) => {
      await job.call("first", () => 1);
      started.resolve();
      await taken.promise;
      await job.step("late", (t) => t.put(s.name, 1)).then(refused.resolve, refused.resolve);
    });
    await started.promise;
    // The lease ends as if a rescue had found it expired.
    await sagas.finish(claims.map((job) => ({ kind: "failed", job, error: "expired", retryMs: 3_600_000, keepMs: 0 })));
    taken.resolve();
    t.match(await refused.promise, { code: "declined", message: /no longer holds the lease/ });
    t.strictSame([(await s.app.get(s.name)).value, (await s.get()).steps?.length], [undefined, 1]);
  },

  async "steps expire with their job"(t, s) {
    const counts = { none: 2, brief: 2, long: 30, removed: 2 };
    const keepMs = { none: 0, brief: 300, long: 0, removed: 60_000 };
    for (const id of ["none", "brief", "long", "removed"] as const) {
      await s.queue.send(null, { id });
      await s.queue.notify(id, "never taken");
      const job = await s.get(id);
      const large = "x".repeat(2000);
      const handler = async (job: Job) => {
        for (let index = 0; index < counts[id]; index += 1) await job.step(`${index}`, () => large, s.undo(large));
        t.equal(await s.keysOf(await s.get(id)), 2 + 3 * counts[id]);
      };
      await s.queue.drain(handler, { keepMs: keepMs[id] });
      if (id === "removed") await remove(s.other, s.name, id, "done");
      await until(`the keys of ${id} are gone`, async () => (await s.keysOf(job)) === 0);
    }
    t.match(await s.queue.counts(), { waiting: 0, running: 0, failed: 0 });
  },
};

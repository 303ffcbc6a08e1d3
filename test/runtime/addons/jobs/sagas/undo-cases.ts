/** Compensations: when they begin, their order, and what holds them up. */

import { until } from "../../../../../cli/terminal/polling.js";
import { remove, retry } from "../../../../../runtime/addons/jobs/inspection.js";
import { deferred } from "../../../../../runtime/async/deferred.js";
import type { Job } from "../../../../../runtime/client.js";
import { type Cases, HOUR_MS, type Scene } from "./scene.js";

function twoSteps(s: Scene, end: (job: Job) => unknown) {
  return async (job: Job) => {
    await job.step("reserve", () => "reserved", s.undo({ item: 1 }));
    await job.step("plain", () => 1);
    await job.call("charge", () => "x".repeat(3000), s.undo(Buffer.from([2])));
    await end(job);
  };
}

const sleeps = (job: Job) => job.sleep("long", HOUR_MS);

export const UNDO_CASES: Cases = {
  async "they run newest first, and one that fails holds up the rest"(t, s) {
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(twoSteps(s, (job) => job.fail("not approved")));
    await t.rejects(s.remote.result("a"), { code: "job-failed" });
    t.match(await s.undos.counts(), { waiting: 1 });
    await s.undos.drain((job) => job.fail("the bank is closed"));
    const { steps = [], compensation } = await s.get();
    t.strictSame([compensation, ...steps.map(({ undo }) => undo?.state)], ["blocked", "held", undefined, "failed"]);
    t.match(await s.queue.list(), [{ compensation: "blocked", steps: undefined }]);
    t.strictSame([await s.queue.retry("a"), await retry(s.app, s.name), await s.undone()], [false, 0, []]);
    await t.rejects(retry(s.app, s.name, "a"), { message: /compensation has begun/ });

    const id = steps[2]?.undo?.id ?? "";
    t.match(await s.undos.get(id), { state: "failed", undoing: { step: "charge", queue: s.name, id: "a" } });
    await s.undos.retry(id);
    t.match(await s.undone(), [
      { step: "charge", key: steps[2]?.key, result: "x".repeat(3000), data: Buffer.from([2]) },
      { step: "reserve", result: "reserved", data: { item: 1 } },
    ]);
    const job = await s.get();
    t.match(job, { state: "failed", compensation: "done" });
    t.strictSame([await s.queue.retry("a"), await s.queue.notify("a", "late")], [false, false]);
    await remove(s.other, s.name, "a");
    t.equal(await s.keysOf(job), 0);
  },

  async "every way to give up a job starts them"(t, s) {
    const ways: Record<string, (id: string) => Promise<unknown>> = {
      cancel: (id) => s.remote.cancel(id),
      "t.cancel": (id) => s.other.transaction((t) => t.cancel(s.name, id)),
      remove: (id) => remove(s.other, s.name, id),
      async replace(id) {
        await s.remote.send("new", { id, replace: true });
        await s.queue.drain(() => "returns before any step");
      },
    };
    for (const [id, giveUp] of Object.entries(ways)) {
      await s.queue.send(null, { id });
      await s.queue.drain(twoSteps(s, sleeps));
      t.strictSame(await s.undone(), []);
      await giveUp(id);
      t.strictSame(await s.undoneSteps(), ["charge", "reserve"], id);
    }
    await s.queue.send(null, { id: "exhausted" });
    const throws = twoSteps(s, () => Promise.reject(new Error("again")));
    await s.queue.drain(throws, { maxAttempts: 2, backoffMs: 0 });
    t.strictSame(await s.undoneSteps(), ["charge", "reserve"], "the last attempt");
    t.match(await s.get("cancel"), { state: "cancelled", compensation: "done" });
    t.strictSame((await s.get("replace")).steps, undefined);
  },

  async "a replacement is a new saga with new keys"(t, s) {
    const keys: string[] = [];
    const handler = async (job: Job) => {
      await job.call("charge", ({ key }) => keys.push(key), s.undo(job.data));
      await sleeps(job);
    };
    for (const data of ["old", "new"]) {
      await s.queue.send(data, { id: "a", replace: true });
      await s.queue.drain(handler);
    }
    t.equal(new Set(keys).size, 2);
    t.match(await s.undone(), { length: 1, 0: { data: "old", key: keys[0] } });
    t.match(await s.get(), { compensation: undefined, steps: [{ key: keys[1], undo: { state: "held" } }, Object] });
  },

  async "a failed call is undone, and an unfinished one only after its deadline"(t, s) {
    await s.queue.send(null, { id: "threw" });
    await s.queue.drain((job) => job.call("charge", () => Promise.reject(new Error("500")), s.undo()), {
      maxAttempts: 1,
    });
    t.match((await s.get("threw")).steps, [{ state: "failed", error: "500" }]);
    t.match(await s.undone(), [{ step: "charge", result: undefined }]);

    const [called, aborted] = [deferred<number>(), deferred()];
    await s.queue.send(null, { id: "a" });
    const hang = ({ signal }: { signal: AbortSignal }) => {
      signal.addEventListener("abort", () => aborted.resolve());
      called.resolve(Date.now());
      return new Promise(() => undefined);
    };
    await using _ = s.queue.work((job) => job.call("charge", hang, { ...s.undo(), deadlineMs: 2500 }));
    const calledAt = await called.promise;
    t.equal(await s.remote.cancel("a"), true);
    const undoneAt = deferred<number>();
    await using _undoing = s.undos.work(() => undoneAt.resolve(Date.now()));
    await aborted.promise;
    t.ok((await undoneAt.promise) >= calledAt + 2500);
  },

  async "the deadline of a timed-out attempt outlasts a later attempt that has finished"(t, s) {
    await s.queue.send(null, { id: "a" });
    const handler = async (job: Job) => {
      const isFirst = job.attempt === 1;
      await job.call("charge", () => (isFirst ? new Promise(() => undefined) : 1), { ...s.undo(), deadlineMs: 100 });
      job.fail("no");
    };
    await s.queue.drain(handler, { backoffMs: 0 });
    const { errors, steps: [step] = [] } = await s.get();
    t.match(errors[0]?.error, /call "charge" did not finish/);
    t.match(step, { state: "done", until: Number });
    t.equal((await s.undos.get(step?.undo?.id ?? ""))?.dueAt ?? step?.until, step?.until);
  },

  async "a cancelled compensation is skipped, and one may have steps itself"(t, s) {
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(twoSteps(s, (job) => job.fail("no")));
    const id = (await s.get()).steps?.[2]?.undo?.id ?? "";
    await s.app.transaction((t) => t.cancel(s.queue, id));
    t.match((await s.get()).steps?.[2], { undo: { state: "waiting" } }, "the id means nothing in another queue");
    await s.undos.cancel(id);
    await using _ = s.undos.work(async (job) => {
      await job.sleep("short", 20);
      await job.transaction((t) => t.put(s.name, job.undoing?.step ?? null));
    });
    await until("the saga is undone", async () => (await s.get()).compensation === "done");
    t.equal((await s.app.get(s.name)).value, "reserve");
    t.strictSame(
      (await s.get()).steps?.map(({ undo }) => undo?.state),
      ["done", undefined, "cancelled"],
    );
  },

  async "a saga with nothing to undo can be retried, and continues"(t, s) {
    let runs = 0;
    await s.queue.send(null, { id: "a" });
    await s.queue.drain((job) => job.call("count", () => ++runs).then(() => job.fail("a bug")));
    t.equal(await retry(s.other, s.name), 1);
    await s.queue.drain((job) => job.call("count", () => ++runs));
    t.equal(await s.queue.result("a"), 1);
  },

  async "a cancellation that races with the steps undoes exactly those that committed"(t, s) {
    const ids = Array.from({ length: 12 }, (_, index) => `${index}`);
    const handler = async (job: Job) => {
      for (const name of ["x", "y", "z"]) await job.step(name, (t) => t.add(s.name + job.id, 1), s.undo(job.id));
      await sleeps(job);
    };
    await using _ = s.queue.work(handler);
    await using _undoing = s.undos.work((job) => job.transaction((t) => t.add(s.name + job.data, -1)));
    for (const id of ids) {
      await s.queue.send(null, { id });
      await new Promise((resolve) => setTimeout(resolve, 3 * Number(id)));
      t.equal(await s.remote.cancel(id), true);
    }
    await until("all are undone", async () => (await s.queue.list()).every((job) => job.compensation !== "running"));
    const counts = await s.app.read(ids.map((id) => s.name + id));
    t.strictSame(new Set(counts.map(({ value }) => value ?? 0)), new Set([0]));
  },
};

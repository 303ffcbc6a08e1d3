/** Cancelling, pivots, retries of single steps, children, skipped delays and payloads, which all depend on the engine. */

import type { AyesError, Job } from "../../../../../runtime/client.js";
import { t } from "../../../../tap.js";
import { DATABASES } from "../joined.js";
import { everywhere, type Shared } from "../shops.js";
import "../warnings.js";
import { type Cases, HOUR_MS, Scene, SKIP } from "./scene.js";

const CASES: Cases = {
  async "job.cancel compensates, frees the group, and spares a replacement"(t, s) {
    for (const id of ["a", "replaced"]) await s.queue.send("declined", { id, group: "g" });
    const drained = await s.queue.drain(async (job) => {
      if (job.data === "paid") return;
      if (job.id === "a") await job.step("reserve", () => 1, s.undo());
      else await s.remote.send("paid", { id: job.id, replace: true });
      job.cancel("the card was declined");
    });
    t.same([drained, await s.undoneSteps()], [{ done: 1, failed: 0 }, ["reserve"]]);
    t.match(
      [await s.get(), await s.get("replaced")],
      [{ state: "cancelled", compensation: "done" }, { state: "done" }],
    );
    await t.rejects(s.queue.result("a"), { code: "job-cancelled", message: /card was declined/ });
  },

  async "a pivot drops only the earlier compensations"(t, s) {
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(async (job) => {
      await job.call("charge", () => 1, s.undo());
      await job.step("ship", () => 1, { pivot: true });
      await job.step("voucher", () => 1, s.undo());
      await job.sleep("a week", 168 * HOUR_MS);
    });
    await s.remote.cancel("a");
    t.same(await s.undoneSteps(), ["voucher"]);
    t.match(await s.get(), {
      compensation: "done",
      steps: [{ undo: { state: "dropped" } }, { pivot: true }, { undo: { state: "done" } }, { name: "a week" }],
    });
  },

  async "skipDelays ends delays, backoffs, sleeps and timeouts in the order of their times"(t, s) {
    await s.queue.send(null, { id: "a", delayMs: HOUR_MS });
    await s.queue.send(null, { id: "forever" });
    const handler = async (job: Job) => {
      if (job.id === "forever") await job.waitFor("never");
      if (job.attempt === 1) throw new Error("once");
      const twice = job.sleep("first", 3 * HOUR_MS).then(() => job.sleep("second", 3 * HOUR_MS));
      return Promise.race([twice.then(() => 6), job.waitFor("reply", { timeoutMs: 5 * HOUR_MS }).then(() => 5)]);
    };
    t.same(await s.queue.drain(handler, { skipDelays: true, backoffMs: HOUR_MS }), { done: 1, failed: 1 });
    t.same([await s.queue.result("a"), (await s.get("forever")).state], [5, "waiting"]);
  },

  async "children report their results, failures and cancellations"(t, s) {
    const parts = s.other.queue<number>(`${s.name}.parts`);
    const numbers = Array.from({ length: 14 }, (_, n) => n);
    const text = (n: number) => "x".repeat(100 * n);
    const parent = (job: Job) =>
      Promise.all(
        numbers.map((n) => job.child(`part ${n}`, parts, n, { group: `${n}` }).catch(({ code }: AyesError) => code)),
      );
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(parent);
    const { steps = [], waitingFor } = await s.get();
    const first = steps[0]?.child?.id ?? "";
    t.match(waitingFor, { length: 14, 0: { kind: "child" } });
    t.same((await parts.get(first))?.parent, { queue: s.name, id: "a", step: "part 0" });
    await parts.cancel(first);
    await using _ = s.queue.work(parent);
    const part = (job: Job<number>) => {
      if (job.data === 1) job.fail("no");
      if (job.data === 2) job.cancel("no");
      return job.data % 2 ? job.transaction(() => text(job.data)) : text(job.data);
    };
    t.same(await parts.drain(part, { keepMs: 0 }), { done: 11, failed: 1 });
    t.same(await s.queue.result("a"), ["job-cancelled", "job-failed", "job-cancelled", ...numbers.slice(3).map(text)]);
  },

  async "the end of a parent cancels its children and theirs"(t, s) {
    const parts = s.other.queue(`${s.name}.parts`);
    const parent = (job: Job) => Promise.race([job.child("part", parts, "child"), job.waitFor("stop").then(job.fail)]);
    const ways = {
      cancel: (id: string) => s.remote.cancel(id),
      "t.cancel": (id: string) => s.other.transaction((t) => t.cancel(s.name, id)).then(() => s.queue.drain(parent)),
      fail: (id: string) => s.remote.notify(id, "stop").then(() => s.queue.drain(parent)),
    };
    for (const [id, end] of Object.entries(ways)) {
      await s.queue.send(null, { id });
      await s.queue.drain(parent);
      await parts.drain(async (job) => {
        await job.step("reserve", () => 1, s.undo(job.data));
        await (job.data === "child" ? job.child("inner", parts, "grandchild") : job.waitFor("never"));
      });
      await end(id);
      t.same((await s.undone()).map(({ data }) => data).sort(), ["child", "grandchild"], id);
    }
    t.match(await parts.counts(), { cancelled: 6 });
  },

  async "an event from a transaction does not reach a later replacement"(t, s) {
    for (const id of ["before", "together", "after"]) await s.queue.send(10, { id });
    await s.app.transaction((t) => t.notify(s.name, "before", "approved"));
    await new Promise((resolve) => setTimeout(resolve, 5));
    await s.app.transaction((t) => {
      t.notify(s.name, "together", "approved");
      for (const id of ["before", "together", "after"]) t.send(s.queue, 9000, { id, replace: true });
      t.notify(s.name, "after", "approved");
    });
    await s.queue.drain((job) => job.waitFor("approved"));
    t.same(
      (await s.queue.list({ state: "done" })).map(({ id }) => id),
      ["after"],
    );
  },

  async "a row is the same in every place, in the first run and in a replay"(t, s) {
    const stored = { at: new Date(5), id: 2n ** 70n, total: "9.95", note: "x".repeat(1500) };
    const row = { ...stored, total: { toJSON: () => "9.95" } };
    const queue = s.app.queue<typeof row, typeof row>(s.name);
    const seen: unknown[] = [];
    await queue.send(row, { id: "a" });
    await queue.notify("a", "event", row);
    await queue.drain(async (job) => {
      const total: string = (await job.step("step", () => row)).total;
      seen.push({ ...job.data, total }, await job.call("call", () => row), await job.waitFor("event"));
      await job.sleep("replay", HOUR_MS);
      return row;
    }, SKIP);
    const result: typeof stored = await queue.result("a");
    for (const store of [s.app, s.other]) seen.push(Object(await store.transaction(() => row, { id: s.name })).value);
    t.strictSame([...seen, result, (await queue.get("a"))?.data], Array(10).fill(stored));

    await s.queue.send(null, { id: "b" });
    await s.queue.drain(() => ({ reply: new Map() }));
    t.match(await s.get("b"), { state: "done", result: undefined, resultError: /field reply of the result/ });
    await t.rejects(s.remote.result("b"), { code: "invalid", message: /is done, but .*field reply/ });
  },
};

const allCases: Shared = async (t, programs, share) => {
  t.jobs = 3;
  await Promise.all(
    share(Object.entries(CASES)).map(([title, run]) => t.test(title, (t) => run(t, new Scene(programs)))),
  );
};

everywhere(t, "checkouts", allCases, DATABASES);

/** One retry repairs a tree, and repeats nothing that is done or that the handler has gone on from. */

import { deferred } from "../../../../../runtime/async/deferred.js";
import type { Job } from "../../../../../runtime/client.js";
import { takeWarning } from "../warnings.js";
import { type Cases, HOUR_MS, type Scene } from "./scene.js";

type Handler = (job: Job) => unknown;
const ONCE = { retry: { maxAttempts: 1 } };

/** Runs the three levels of a tree until none has anything left to do. */
async function settle(s: Scene, root: Handler, middle: Handler, leaf: Handler = middle): Promise<void> {
  for (const level of [0, 1, 2, 1, 0]) {
    if (level === 2) await s.leaves.drain(leaf);
    else await (level === 0 ? s.queue.drain(root) : s.parts.drain(middle));
  }
}

export const REPAIR_CASES: Cases = {
  async "a retry reopens the failed and the cancelled descendants, which continue after their steps"(t, s) {
    const ran: string[] = [];
    let isDown = true;
    const root = (job: Job) => Promise.all(["a", "b", "c"].map((name) => job.child(name, s.parts, name)));
    const middle = async (job: Job) => {
      await job.call("prepare", () => ran.push(`${job.data}`));
      return Promise.all([1, 2, 3].map((n) => job.child(`${n}`, s.leaves, `${job.data}${n}`)));
    };
    const leaf = async (job: Job) => {
      await job.call("begin", () => ran.push(`${job.data}`));
      if (isDown && /a[12]|b1/.test(`${job.data}`)) job.fail("down");
      if (isDown && job.data !== "c1") await job.waitFor("never");
      return job.data;
    };
    await s.queue.send(null, { id: "a" });
    await settle(s, root, middle, leaf);
    t.match(await s.leaves.counts(), { done: 1, failed: 3, cancelled: 5 });
    isDown = false;
    t.equal(await s.remote.retry("a"), true);
    await settle(s, root, middle, leaf);
    t.match(await s.get(), { state: "done", result: ["a", "b", "c"].map((name) => [1, 2, 3].map((n) => name + n)) });
    t.same([ran.length, new Set(ran).size], [12, 12]);
  },

  async "children that were retried first keep their results, whatever their keepMs is"(t, s) {
    const root = (job: Job) => Promise.all([1, 2, 3].map((n) => job.child(`${n}`, s.parts, n)));
    await s.queue.send(null, { id: "a" });
    await settle(s, root, (job) => job.fail("down"));
    t.equal(await s.parts.retryAll(), 3);
    t.same(await s.parts.drain((job) => job.data, { keepMs: 0 }), { done: 3, failed: 0 });
    await s.remote.retryAll();
    await s.queue.drain(root);
    t.match(await s.get(), { state: "done", result: [1, 2, 3] });
  },

  async "a failure that the handler has gone on from stays"(t, s) {
    const ran: string[] = [];
    let isDown = true;
    const act = (name: string) => () =>
      ran.push(name) && isDown && name !== "wallet" ? Promise.reject(new Error(name)) : name;
    const root = async (job: Job) => {
      const paid = await job
        .call("card", act("card"), ONCE)
        .catch(() => job.child("voucher", s.parts, null))
        .catch(() => job.call("wallet", act("wallet")));
      const sent = await Promise.allSettled(["mail", "text"].map((name) => job.call(name, act(name), ONCE)));
      return sent.some(({ status }) => status === "rejected") ? job.fail("not all were sent") : paid;
    };
    const voucher = (job: Job) => ran.push("voucher") && job.fail("expired");
    await s.queue.send(null, { id: "a" });
    await settle(s, root, voucher);
    isDown = false;
    await s.remote.retry("a");
    await settle(s, root, voucher);
    t.match(await s.get(), { state: "done", result: "wallet" });
    t.same(ran.sort(), ["card", "mail", "mail", "text", "text", "voucher", "wallet"]);
  },

  async "a child cannot be retried by hand once its parent has gone on from its failure"(t, s) {
    const root = async (job: Job) => {
      const card = job.child("card", s.parts, job.id);
      if (job.id === "unhandled") return card;
      if (job.id === "detached") return job.step("note", () => 1);
      await card.catch(() => job.step("wallet", () => 1));
      if (job.id === "failed") job.fail("not shipped");
      return job.id === "waiting" && job.waitFor("shipped");
    };
    for (const id of ["done", "waiting", "failed", "unhandled", "detached"]) await s.queue.send(null, { id });
    await settle(s, root, (job) => job.fail("declined"));
    t.equal(await s.parts.retry((await s.get("done")).steps?.[0]?.child?.id ?? ""), false);
    t.equal(await s.parts.retryAll(), 2);
    const charged: unknown[] = [];
    await s.parts.drain((job) => charged.push(job.data));
    t.same(charged.sort(), ["detached", "unhandled"]);
  },

  async "nor can the children of such a child"(t, s) {
    const root = (job: Job) => job.child("card", s.parts, null).catch(() => job.step("wallet", () => 1));
    const card = (job: Job) => job.child("charge", s.leaves, null);
    await s.queue.send(null, { id: "a" });
    await settle(s, root, card, (job) => job.fail("down"));
    t.same([(await s.get()).state, await s.leaves.retryAll()], ["done", 0]);
  },

  async "a dead letter that nobody may retry holds up no group, at any depth"(t, s) {
    const root = async (job: Job) => {
      const pay = (by: string) => job.child(by, s.leaves, by, { group: job.id });
      if (job.id === "undone") await job.step("reserve", () => 1, s.undo());
      if (job.id === "deep") return job.child("card", s.parts, job.id).catch(() => pay("wallet"));
      if (job.id === "fallback") return pay("card").catch(() => pay("wallet"));
      if (job.id === "failed") await pay("card").catch(() => job.step("wallet", () => 1));
      if (job.id === "failed") job.fail("not shipped");
      return pay("card").catch((error) => job.id === "ignored" || Promise.reject(error));
    };
    const middle = (job: Job) => job.child("card", s.leaves, "card", { group: `${job.data}` });
    const leaf = (job: Job) => (job.data === "card" ? job.fail("down") : job.data);
    const ids = ["deep", "failed", "fallback", "ignored", "undone", "unhandled"];
    for (const id of ids) await s.queue.send(null, { id });
    for (const _ of [1, 2]) await settle(s, root, middle, leaf);
    t.same([await s.queue.result("deep"), await s.queue.result("fallback")], ["wallet", "wallet"]);
    t.same(
      (await s.leaves.list({ state: "failed" })).map(({ group }) => group),
      ["unhandled"],
    );
  },

  async "a child that was undone starts anew, after its handler and its compensation have ended"(t, s) {
    const keys: string[] = [];
    const [started, mayEnd] = [deferred(), deferred()];
    const root = (job: Job) => Promise.all([job.child("pay", s.parts, null), job.child("ship", s.leaves, null)]);
    const pay = async (job: Job) => {
      await job.call("charge", ({ key }) => keys.push(key), s.undo());
      started.resolve();
      await mayEnd.promise;
    };
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(root);
    const paying = s.parts.drain(pay);
    await started.promise;
    await s.leaves.drain((job) => job.fail("down"));
    await s.queue.drain(root);
    await s.remote.retry("a");
    await s.queue.drain(root);
    mayEnd.resolve();
    await paying;
    await s.queue.drain(root);
    t.match([await s.parts.counts(), await s.leaves.counts()], [{ waiting: 0 }, { failed: 1 }]);
    t.match(await s.undone(), [{ key: keys[0] }]);
    await settle(s, root, pay, () => 1);
    t.same([(await s.get()).state, new Set(keys).size, await s.undone()], ["done", 2, []]);
  },

  async "a saga whose only undo is for a child that has not started is not undone, at any depth"(t, s) {
    let prepared = 0;
    const later = { ...s.undo(), delayMs: HOUR_MS };
    const root = (job: Job) =>
      Promise.all([
        job.child("middle", s.parts, null),
        job.child("own", s.leaves, "own", later),
        job.child("x", s.leaves, "x"),
      ]);
    const middle = async (job: Job) => {
      await job.call("prepare", () => ++prepared);
      await job.child("leaf", s.leaves, "leaf", later);
    };
    await s.queue.send(null, { id: "a" });
    for (const _ of [1, 2]) {
      await settle(s, root, middle, (job) => job.fail("down"));
      t.match(await s.get(), { state: "failed", compensation: undefined });
      t.same([await s.undone(), await s.remote.retry("a")], [[], true]);
    }
    await settle(s, root, middle, () => 1);
    await s.leaves.runAll();
    await settle(s, root, middle, () => 1);
    t.same([(await s.get()).state, prepared, await s.undone()], ["done", 1, []]);
  },

  async "a child that cannot continue after its pivot is not repeated"(t, s) {
    let shipped = 0;
    const root = (job: Job) => job.child("part", s.parts, null);
    const part = async (job: Job) => {
      await job.step("ship", (t) => t.afterCommit(() => (shipped += 1)), { pivot: true });
      await job.step("bill", () => 1, s.undo());
      job.fail("no");
    };
    await s.queue.send(null, { id: "a" });
    await settle(s, root, part);
    await s.undone();
    await s.remote.retry("a");
    await settle(s, root, part);
    t.same([(await s.get()).state, shipped], ["failed", 1]);
    t.match(await takeWarning(`${s.name} keeps the failure`), /child "part", because the child was compensated/);
  },

  async "the steps of a cancelled child are deleted with its parent"(t, s) {
    const root = (job: Job) => job.child("part", s.parts, null).catch(() => job.id === "done" || job.fail("no"));
    for (const id of ["done", "removed"]) await s.queue.send(null, { id });
    await s.queue.drain(root);
    await s.parts.drain((job) => job.waitFor("never"));
    await s.parts.cancelAll();
    t.same(
      (await s.headsOf(s.parts.name)).map(({ state }) => state),
      ["open", "open"],
    );
    await s.queue.drain(root);
    await s.remote.remove("removed");
    t.match(await s.headsOf(s.parts.name), Array(2).fill({ state: "ended", keepMs: Number }));
  },
};

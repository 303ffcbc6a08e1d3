/** A failure that another step has followed is final with `strict`, and is repeated only with a warning without it. */

import type { Job } from "../../../../runtime/client.js";
import { takeWarning } from "../warnings.js";
import type { Cases } from "./scene.js";

const STRICT = { strict: true, skipDelays: true };
const ONCE = { retry: { maxAttempts: 1 } };
const REFUSED = { code: "invalid", message: /"ship".*"refund".*reopen/ };

class ServiceError extends Error {
  readonly status = 503;
}

class Shop {
  down: string[] = ["ship", "card"];
  readonly effects: string[] = [];

  readonly order = (job: Job): Promise<unknown> =>
    this.call(job, "ship").catch((error) => this.call(job, "refund").then(() => Promise.reject(error)));

  act(name: string): void {
    if (this.down.includes(name)) throw new ServiceError(`${name} is down`);
    this.effects.push(name);
  }

  call(job: Job, name: string, options = {}): Promise<unknown> {
    return job.call(name, () => this.act(name), options);
  }
}

export const STRICT_CASES: Cases = {
  async "a refunded order is shipped only with reopen"(t, s) {
    const shop = new Shop();
    await s.queue.send(null, { id: "a" });
    for (const down of [["ship"], []]) {
      t.same(await s.queue.drain(shop.order, STRICT), { done: 0, failed: 1 });
      await t.rejects(s.remote.retry("a"), REFUSED);
      await t.rejects(s.remote.retry("a", { reopen: ["ship", "refund"] }), { message: /no failed step "refund"/ });
      await t.rejects(s.remote.retry("a", { reopen: "ship" as never }), { message: /reopen must be an array/ });
      t.same([await s.remote.retryAll(), await s.remote.retry("a", { reopen: ["ship"] })], [0, true]);
      shop.down = down;
    }
    await s.queue.drain(shop.order, STRICT);
    t.same([(await s.get()).state, shop.effects], ["done", ["refund", "ship"]]);
  },

  async "without strict, each attempt that repeats a followed failure warns"(t, s) {
    const shop = new Shop();
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(shop.order, { skipDelays: true, maxAttempts: 2 });
    t.match(await takeWarning(`${s.name} runs again`), /"ship".*"refund".*strict/);
    shop.down = [];
    t.equal(await s.remote.retryAll(), 1);
    await s.queue.drain(shop.order, STRICT);
    t.same(shop.effects, ["refund", "ship"], "a dead letter keeps the rules under which it has failed");
  },

  async "every run gets the same error from a step that has had its fallback"(t, s) {
    const [shop, caught, reported] = [new Shop(), [] as unknown[], [] as boolean[]];
    const order = async (job: Job): Promise<void> => {
      if (job.attempt > 1) shop.down = [];
      await job
        .step("card", () => shop.act("card"))
        .catch((error) => caught.push([error instanceof ServiceError, error.status]) && shop.call(job, "wallet"));
      await shop.call(job, "ship");
    };
    await s.queue.send(null);
    await s.queue.drain(order, { ...STRICT, backoffMs: (_, error) => reported.push(error instanceof ServiceError) });
    t.same([shop.effects, caught, reported], [["wallet", "ship"], Array(2).fill([false, 503]), [true]]);
  },

  async "a fallback within a call counts, and so does one from before strict was turned on"(t, s) {
    const shop = new Shop();
    const pay = (job: Job) => shop.call(job, "card").catch(() => shop.call(job, "wallet"));
    const order = (job: Job) =>
      job.id === "nested"
        ? job.call("all", () => pay(job).then(() => shop.call(job, "ship")), { retry: { maxAttempts: 2 } })
        : pay(job).then(() => job.waitFor("go"));
    await s.queue.send(null, { id: "earlier" });
    await s.queue.drain(order);
    await s.queue.send(null, { id: "nested" });
    await s.queue.drain(order, STRICT);
    shop.down = [];
    await Promise.all([s.remote.notify("earlier", "go"), s.remote.retry("nested")]);
    t.same(await s.queue.drain(order, STRICT), { done: 2, failed: 0 });
    t.same(shop.effects, ["wallet", "wallet", "ship"]);
  },

  async "a final failure that a call passes on ends the job, and needs reopen"(t, s) {
    const shop = new Shop();
    const order = (job: Job) => job.call("all", () => shop.order(job));
    await s.queue.send(null, { id: "a" });
    t.same(await s.queue.drain(order, STRICT), { done: 0, failed: 1 });
    await t.rejects(s.remote.retry("a"), REFUSED);
    shop.down = [];
    await s.remote.retry("a", { reopen: ["ship"] });
    await s.queue.drain(order, STRICT);
    t.same(shop.effects, ["refund", "ship"]);
  },

  async "a strict retry reopens the failures that no step has followed"(t, s) {
    const shop = new Shop();
    const order = (job: Job) =>
      Promise.all(["card", "ship"].map((name) => shop.call(job, name, ONCE).then(() => shop.call(job, `log ${name}`))));
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(order, STRICT);
    shop.down = [];
    t.equal(await s.remote.retry("a"), true);
    await s.queue.drain(order, STRICT);
    t.same(shop.effects.sort(), ["card", "log card", "log ship", "ship"]);
  },

  async "the retry of a parent does not pass over the final failure of its child"(t, s) {
    const shop = new Shop();
    const runParent = () => s.queue.drain((job) => job.child("order", s.parts, null));
    const settle = () =>
      runParent()
        .then(() => s.parts.drain(shop.order, STRICT))
        .then(runParent);
    await s.queue.send(null, { id: "a" });
    await settle();
    shop.down = [];
    await t.rejects(s.remote.retry("a"), REFUSED);
    await s.remote.retry("a", { reopen: ["order"] });
    await settle();
    t.same([(await s.get()).state, shop.effects], ["done", ["refund", "ship"]]);
  },

  async "a child cannot be retried while its strict parent has yet to see the failure"(t, s) {
    await s.queue.send(null);
    await s.queue.drain((job) => job.child("card", s.parts, null), { strict: true });
    await s.parts.drain((job) => job.fail("down"));
    t.equal(await s.parts.retryAll(), 0);
  },

  async "a child that has failed again cannot be retried next to its fallback"(t, s) {
    const pay = (job: Job, by: string) => job.child(by, s.parts, by);
    const order = (job: Job) =>
      pay(job, "card").catch((first) =>
        pay(job, "wallet").catch((last) => Promise.reject(new AggregateError([first, last]))),
      );
    await s.queue.send(null, { id: "a" });
    for (const round of [1, 2, 3]) {
      if (round === 3) await s.remote.retry("a");
      await s.queue.drain(order);
      await s.parts.drain((job) => job.fail("down"));
      await s.queue.drain(order);
    }
    t.match(await takeWarning(`${s.name} runs again`), /"card".*"wallet"/);
    t.match([await s.parts.retryAll(), await s.parts.list({ state: "waiting" })], [0, [{ data: "wallet" }]]);
  },
};

/** A failure that another step has followed is final. Only a saga that has begun by the old rules repeats it, with a warning. */

import type { Job } from "../../../../../runtime/client.js";
import { takeWarning } from "../warnings.js";
import { byOldRules } from "./old-rules.js";
import type { Cases } from "./scene.js";

const SKIP_DELAYS = { skipDelays: true };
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
      t.same(await s.queue.drain(shop.order, SKIP_DELAYS), { done: 0, failed: 1 });
      await t.rejects(s.remote.retry("a"), REFUSED);
      await t.rejects(s.remote.retry("a", { reopen: ["ship", "refund"] }), { message: /no failed step "refund"/ });
      await t.rejects(s.remote.retry("a", { reopen: "ship" as never }), { message: /reopen must be an array/ });
      t.same([await s.remote.retryAll(), await s.remote.retry("a", { reopen: ["ship"] })], [0, true]);
      shop.down = down;
    }
    await s.queue.drain(shop.order, SKIP_DELAYS);
    t.same([(await s.get()).state, shop.effects], ["done", ["refund", "ship"]]);
  },

  async "by the old rules, each attempt that repeats a followed failure warns"(t, s) {
    const shop = new Shop();
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(byOldRules(shop.order), { skipDelays: true, maxAttempts: 2 });
    t.match(await takeWarning(`${s.name} runs again`), /"ship".*"refund"/);
    shop.down = [];
    t.equal(await s.remote.retryAll(), 1);
    await s.queue.drain(shop.order, SKIP_DELAYS);
    t.same(shop.effects, ["refund", "ship"], "a dead letter keeps the rules under which it has failed");
  },

  async "strict: false is refused"(t, s) {
    await s.queue.send(null, { id: "a" });
    await t.rejects(async () => s.queue.drain(() => 1, { strict: false }), {
      code: "invalid",
      message: /every new saga is strict/,
    });
    t.equal((await s.get()).state, "waiting");
  },

  async "a retry is refused once the last one has changed nothing"(t, s) {
    const shop = new Shop();
    let isBroken = true;
    const order = async (job: Job): Promise<void> => {
      await shop.call(job, "card").catch(() => shop.call(job, "wallet"));
      if (isBroken) job.fail("a defect after the payment");
    };
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(order);
    t.equal(await s.remote.retryAll(), 1, "the cause may have been fixed");
    await s.queue.drain(order);
    await t.rejects(s.remote.retry("a"), {
      code: "invalid",
      message: /changed nothing.*reopen: \["card"\].*reopen: \[\]/s,
    });
    [shop.down, isBroken] = [[], false];
    t.same([await s.remote.retryAll(), await s.remote.retry("a", { reopen: [] })], [0, true]);
    await s.queue.drain(order);
    t.same([(await s.get()).state, shop.effects], ["done", ["wallet"]]);
  },

  async "a saga without a failed step can be retried any number of times"(t, s) {
    await s.queue.send(null, { id: "a" });
    for (let round = 0; round < 3; round += 1) {
      await s.queue.drain((job) => job.call("pay", () => 1).then(() => job.fail("a defect")));
      t.equal(await s.remote.retry("a"), true);
    }
  },

  async "a child whose result cannot be stored rejects in every replay, and does not run again"(t, s) {
    const caught: string[] = [];
    const order = async (job: Job): Promise<void> => {
      await job.child("check", s.parts, null).catch((error) => caught.push(error.message));
      await job.sleep("replay", 60_000);
    };
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(order);
    await s.parts.drain(() => new Set(["stolen card"]));
    await s.queue.drain(order, SKIP_DELAYS);
    t.match(
      [(await s.get()).state, caught.length, caught[1]],
      ["done", 2, /is done, but its result could not be stored/],
    );
    t.match(await s.parts.counts(), { done: 1, waiting: 0, cancelled: 0 });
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
    await s.queue.drain(order, {
      ...SKIP_DELAYS,
      backoffMs: (_, error) => reported.push(error instanceof ServiceError),
    });
    t.same([shop.effects, caught, reported], [["wallet", "ship"], Array(2).fill([false, 503]), [true]]);
  },

  async "a fallback within a call counts"(t, s) {
    const shop = new Shop();
    const pay = (job: Job) => shop.call(job, "card").catch(() => shop.call(job, "wallet"));
    const order = (job: Job) =>
      job.call("all", () => pay(job).then(() => shop.call(job, "ship")), { retry: { maxAttempts: 2 } });
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(order, SKIP_DELAYS);
    shop.down = [];
    await s.remote.retry("a");
    t.same(await s.queue.drain(order, SKIP_DELAYS), { done: 1, failed: 0 });
    t.same(shop.effects, ["wallet", "ship"]);
  },

  async "a saga ends in the mode in which it has begun"(t, s) {
    for (const strict of [false, true]) {
      const [shop, caught, id] = [new Shop(), [] as unknown[], String(strict)];
      const order = async (job: Job): Promise<void> => {
        await shop
          .call(job, "card")
          .catch((error) => caught.push([error instanceof ServiceError, error.status]) && shop.call(job, "wallet"));
        for (const event of ["packed", "sent"]) await job.waitFor(event);
      };
      await s.queue.send(null, { id });
      await s.queue.drain(strict ? order : byOldRules(order), { strict: true });
      for (const event of ["packed", "sent"]) {
        await s.remote.notify(id, event);
        await s.queue.drain(strict ? byOldRules(order) : order);
      }
      t.same([(await s.queue.get(id))?.state, shop.effects], ["done", ["wallet"]]);
      t.same(caught, Array(3).fill([!strict, 503]));
    }
    await takeWarning(`${s.name} runs again`);
  },

  async "a handler that turns to an earlier wait has gone on from the failure"(t, s) {
    const shop = new Shop();
    let isBroken = true;
    const order = async (job: Job): Promise<void> => {
      const transfer = job.waitFor("transfer");
      await shop.call(job, "card").catch(() => transfer);
      if (isBroken) job.fail("a defect after the payment");
    };
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(order);
    shop.down = [];
    await s.remote.notify("a", "transfer");
    await s.queue.drain(order);
    isBroken = false;
    await s.remote.retry("a");
    await s.queue.drain(order);
    t.same([(await s.get()).state, shop.effects], ["done", []]);
  },

  async "a failure during a wait is replayed, and a retry repeats its step"(t, s) {
    const shop = new Shop();
    const order = async (job: Job): Promise<void> => {
      const [card] = await Promise.allSettled([shop.call(job, "card"), job.waitFor("packed")]);
      if (card.status === "rejected") throw card.reason;
    };
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(order);
    shop.down = [];
    await s.remote.notify("a", "packed");
    t.same([await s.queue.drain(order), shop.effects], [{ done: 0, failed: 1 }, []]);
    await s.remote.retry("a");
    await s.queue.drain(order);
    t.same([(await s.get()).state, shop.effects], ["done", ["card"]]);
  },

  async "a final failure that a call passes on ends the job, and needs reopen"(t, s) {
    const shop = new Shop();
    const order = (job: Job) => job.call("all", () => shop.order(job));
    await s.queue.send(null, { id: "a" });
    t.same(await s.queue.drain(order, SKIP_DELAYS), { done: 0, failed: 1 });
    await t.rejects(s.remote.retry("a"), REFUSED);
    shop.down = [];
    await s.remote.retry("a", { reopen: ["ship"] });
    await s.queue.drain(order, SKIP_DELAYS);
    t.same(shop.effects, ["refund", "ship"]);
  },

  async "a strict retry reopens the failures that no step has followed"(t, s) {
    const shop = new Shop();
    const order = (job: Job) =>
      Promise.all(["card", "ship"].map((name) => shop.call(job, name, ONCE).then(() => shop.call(job, `log ${name}`))));
    await s.queue.send(null, { id: "a" });
    await s.queue.drain(order, SKIP_DELAYS);
    shop.down = [];
    t.equal(await s.remote.retry("a"), true);
    await s.queue.drain(order, SKIP_DELAYS);
    t.same(shop.effects.sort(), ["card", "log card", "log ship", "ship"]);
  },

  async "the retry of a parent does not pass over the final failure of its child"(t, s) {
    const shop = new Shop();
    const runParent = () => s.queue.drain((job) => job.child("order", s.parts, null));
    const settle = () =>
      runParent()
        .then(() => s.parts.drain(shop.order, SKIP_DELAYS))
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
    await s.queue.drain((job) => job.child("card", s.parts, null));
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
      await s.queue.drain(byOldRules(order));
      await s.parts.drain((job) => job.fail("down"));
      await s.queue.drain(order);
    }
    t.match(await takeWarning(`${s.name} runs again`), /"card".*"wallet"/);
    t.match([await s.parts.retryAll(), await s.parts.list({ state: "waiting" })], [0, [{ data: "wallet" }]]);
  },
};

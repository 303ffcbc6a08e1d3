/** Ordinary async code in a saga. These cases do not depend on the engine. */

import { setTimeout as sleep } from "node:timers/promises";
import { jobsIn } from "../../../../../runtime/addons/jobs/jobs.js";
import { digest, headKey, runOf, stepKey } from "../../../../../runtime/addons/jobs/sagas/layout.js";
import { deferred } from "../../../../../runtime/async/deferred.js";
import type { Job, ReturningStore } from "../../../../../runtime/client.js";
import { open } from "../../../../fixture.js";
import { type Test, t } from "../../../../tap.js";
import { takeWarning, warningsWith } from "../warnings.js";
import { HOUR_MS, Scene, SKIP } from "./scene.js";

const app = await open({ temporary: true, replicas: 1 });
t.teardown(() => app.close());

function scenario(title: string, play: (t: Test, s: Scene) => Promise<void>): void {
  t.test(title, async (t) => {
    const s = new Scene([app, app]);
    await s.queue.send(null, { id: "a" });
    await play(t, s);
  });
}

scenario("the first event wins, and the handler may then do work that is not a step", async (t, s) => {
  const handler = async (job: Job) => {
    const winner = await Promise.race(["yes", "no", "never"].map(async (name) => await job.waitFor(name)));
    await sleep(100);
    await job.sleep("replay", HOUR_MS);
    await sleep(100);
    return winner;
  };
  await s.queue.drain(handler);
  for (const name of ["no", "yes"]) await s.queue.notify("a", name, name);
  t.same(await s.queue.drain(handler, SKIP), { done: 1, failed: 0 });
  t.same([await s.queue.result("a"), warningsWith(`${s.name} was suspended`)], ["no", []]);
});

scenario("a replay waits for a winner that other work delays", async (t, s) => {
  const decided = deferred();
  await s.queue.drain(async (job) => {
    const winner = await Promise.race([
      job.call("rail", () => decided.promise),
      sleep(100).then(() => job.call("road", () => "road")),
    ]);
    decided.resolve();
    await job.sleep("replay", HOUR_MS);
    return winner;
  }, SKIP);
  t.equal(await s.queue.result("a"), "road");
});

scenario("a job that was suspended too early waits longer in its next run", async (t, s) => {
  const ask = (job: Job) => job.call("ask", () => s.queue.notify("a", "reply", "yes"));
  await using _ = s.queue.work((job) => Promise.all([job.waitFor("reply"), sleep(300).then(() => ask(job))]));
  t.same(await s.queue.result("a"), ["yes", true]);
});

scenario("a failure behind a wait is retried, or reported if it is final", async (t, s) => {
  const handler = async (job: Job) => {
    const retry = job.attempt === 1 ? undefined : { maxAttempts: 1 };
    const asking = job.call("ask", () => Promise.reject(new Error("busy")), { retry });
    await job.waitFor("signed");
    await asking;
  };
  t.same(await s.queue.drain(handler, { backoffMs: 0 }), { done: 0, failed: 1 });
  t.match(await takeWarning(`${s.name} is suspended`), /busy/);
});

scenario("job.fail counts only in the last run of a transaction function", async (t, s) => {
  const [read, restocked] = [deferred(), deferred()];
  void read.promise.then(() => app.put(s.name, 5)).then(() => restocked.resolve());
  await s.queue.drain(async (job) => {
    await job.step("ship", async (t) => {
      const { value } = await t.get(s.name);
      read.resolve();
      await restocked.promise;
      if (!value) job.fail("out of stock");
    });
    await t.rejects(
      job.transaction((t) => t.cancel(s.name, "a")),
      { message: /its own job/ },
    );
    await job.step("last", () => job.fail("for good")).catch(() => undefined);
  });
  t.match(await s.get(), { state: "failed", error: "for good", steps: { length: 1, 0: { state: "done" } } });
});

scenario("a step is retried by itself, and its final failure is the same in every replay", async (t, s) => {
  const [ran, errors]: [string[], unknown[]] = [[], []];
  const retry = { maxAttempts: 3, backoffMs: HOUR_MS };
  const card = () => {
    ran.push("card");
    throw Object.assign(new TypeError("declined"), { status: 402, apiKey: "secret" });
  };
  await s.queue.drain(async (job) => {
    await job
      .call("card", card, { retry })
      .catch((error) => errors.push([error instanceof TypeError, error.message, error.status, error.apiKey]));
    await t.rejects(
      job.step("wallet", (t) => ran.push("wallet") && t.abort("empty"), { retry }),
      { code: "declined", message: "empty" },
    );
    await job.sleep("replay", HOUR_MS);
  }, SKIP);
  t.strictSame([ran, errors], [["card", "card", "card", "wallet"], Array(2).fill([true, "declined", 402, undefined])]);
  t.match(await s.get(), { state: "done", attempt: 1, steps: [{ failures: 3 }, { failures: 1 }, { name: "replay" }] });
});

scenario("an uncaught final failure dead-letters the job, and a retry by hand repeats the step", async (t, s) => {
  let tries = 0;
  const flaky = () => (++tries < 4 ? Promise.reject(new Error("down")) : tries);
  const handler = async (job: Job) => [
    await job.call("flaky", flaky, { retry: { maxAttempts: 2, backoffMs: 0 } }),
    await job.child("part", s.undos, null),
  ];
  await s.queue.drain(handler);
  t.equal(await s.queue.retry("a"), true);
  await s.queue.drain(handler);
  await s.undos.drain((job) => job.fail("a bug"));
  await s.queue.drain(handler);
  await s.undos.retry((await s.get()).steps?.[1]?.child?.id ?? "");
  await s.undos.drain(() => "fixed");
  t.equal(await s.queue.retry("a"), true);
  await s.queue.drain(handler);
  t.same(await s.queue.result("a"), [4, "fixed"]);
});

scenario("a call whose value cannot be stored acts once", async (t, s) => {
  let calls = 0;
  const work = () => ({ number: ++calls, reply: new Response() });
  await s.queue.drain((job) => job.call("text", work, { retry: {} }).catch(() => undefined), { skipDelays: true });
  t.match([calls, await s.get()], [1, { state: "failed", error: /field reply of the value of call "text"/ }]);
});

scenario("a child that is never awaited is sent, and outlives its parent", async (t, s) => {
  const job = await s.get();
  const handler = (job: Job<unknown, typeof app.transaction>) => {
    void job.child("mail", s.undos, null);
    return job.transaction(() => 1);
  };
  await app.queue(s.name).drain(handler, { keepMs: 0 });
  t.same([await s.undos.drain(() => "x".repeat(2000)), await s.keysOf(job)], [{ done: 1, failed: 0 }, 0]);
});

scenario("a parent finds a child that has ended without reporting to it", async (t, s) => {
  const { store, sagas } = jobsIn(app);
  const handler = (job: Job) => job.child("part", s.undos, null);
  await s.queue.drain(handler);
  const { jobs } = await store.claimer.claim({
    queue: s.undos.name,
    limit: 1,
    leaseMs: HOUR_MS,
    isRenewed: false,
    allowsSuspects: true,
  });
  await store.writer.finish(jobs.map((job) => ({ kind: "done", job, keepMs: HOUR_MS, result: "7" })));
  await sagas.operations.wake(s.name, "a");
  await s.queue.drain(handler);
  t.equal(await s.queue.result("a"), 7);
});

t.test("idempotency keys include the installation, except for the sagas of an earlier release", async (t) => {
  await using upgraded = await open({ temporary: true, replicas: 1 });
  const hasOldKey = async (store: ReturningStore, id: string, hasBegun: boolean): Promise<boolean> => {
    const s = new Scene([store, store]);
    await s.queue.send(null, { id });
    await s.queue.drain((job) => job.retryAfter(HOUR_MS));
    const job = await s.get(id);
    const run = runOf(job);
    await store.transaction((t) => {
      if (!hasBegun) return;
      t.put(headKey(job), { run, sentAt: job.sentAt, state: "open" });
      t.put(stepKey({ run, order: 1 }), {
        name: "first",
        kind: "step",
        order: 1,
        state: "done",
        startedAt: 1,
        finishedAt: 2,
      });
    });
    await s.queue.drain((job) => job.call("charge", ({ key }) => key), SKIP);
    return (await s.queue.result(id)) === digest(run, "charge");
  };
  t.same([await hasOldKey(app, "new", false), await hasOldKey(app, "begun", true)], [false, true]);
  t.same(
    [await hasOldKey(upgraded, "begun", true), await hasOldKey(upgraded, "during the deploy", false)],
    [true, true],
  );
});

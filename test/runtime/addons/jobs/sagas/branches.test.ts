/** Handlers with parallel branches: open work, limiters, promises that are awaited late, slow replays, and the compensation of children. */

import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { until } from "../../../../../cli/terminal/polling.js";
import { statusOf } from "../../../../../runtime/addons/jobs/job-status.js";
import { jobsIn } from "../../../../../runtime/addons/jobs/jobs.js";
import { runOf, type StepRow, stepKey } from "../../../../../runtime/addons/jobs/sagas/layout.js";
import { deferred } from "../../../../../runtime/async/deferred.js";
import { Semaphore } from "../../../../../runtime/async/semaphore.js";
import type { Job } from "../../../../../runtime/client.js";
import { open } from "../../../../fixture.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { type Test, t } from "../../../../tap.js";
import { takeWarning } from "../warnings.js";
import { HOUR_MS, Scene } from "./scene.js";

const SKIP_DELAYS = { skipDelays: true };
/** On a busy machine, many attempts can miss a short deadline. */
const PERSISTENT = { maxAttempts: 1000, backoffMs: 0 };
/** Longer than a replay waits for a step after the code has changed. */
const SLOW_MS = 3500;

const app = await open({ temporary: true, replicas: 1 });
t.teardown(() => app.close());
t.jobs = 6;

function scenario(title: string, play: (t: Test, s: Scene) => Promise<void>): void {
  t.test(title, async (t) => {
    const s = new Scene([app, app]);
    await s.queue.send(null, { id: "a" });
    await play(t, s);
  });
}

/** A service whose first request for `bob` fails. Its other answers come only after the handler has received that failure. */
class Mailer {
  readonly sent: string[] = [];
  readonly #failed = deferred();
  #hasFailed = false;

  mail(job: Job, to: string): Promise<unknown> {
    const send = async (): Promise<void> => {
      if (to === "bob" && !this.#hasFailed) {
        this.#hasFailed = true;
        throw new Error("status 503");
      }
      await this.#failed.promise;
      this.sent.push(to);
    };
    return job.call(to, send).finally(this.#failed.resolve);
  }
}

async function throwFirst(branches: Promise<unknown>[]): Promise<void> {
  for (const end of await Promise.allSettled(branches)) if (end.status === "rejected") throw end.reason;
}

function limited(count: number, mail: (to: string) => Promise<unknown>): Promise<unknown>[] {
  const limiter = new Semaphore(count);
  return ["bob", "ann", "cy"].map((to) => limiter.run(() => mail(to)));
}

async function decide(job: Job, read: () => unknown): Promise<string> {
  const approval = Promise.resolve(read()).then(() => job.waitFor("approval"));
  const winner = await Promise.race([approval, job.sleep("timeout", HOUR_MS).then(() => "timeout")]);
  await job.sleep("delivery", 2 * HOUR_MS);
  await job.waitFor("rating");
  return String(winner);
}

/** Leaves the saga waiting for its rating, after the approval has won and the timeout has passed. */
async function approve(s: Scene, handler: (job: Job) => unknown): Promise<void> {
  await s.queue.notify("a", "approval", "approved");
  await s.queue.drain(handler, SKIP_DELAYS);
  await s.queue.notify("a", "rating");
}

scenario("a slow replay has the same winner", async (t, s) => {
  let readMs = 0;
  const handler = (job: Job) => decide(job, () => readMs && sleep(readMs));
  await approve(s, handler);
  readMs = SLOW_MS;
  await s.queue.drain(handler);
  t.equal(await s.queue.result("a"), "approved");
});

scenario("a replay that is slower than its deadline fails, and its step does not count as removed", async (t, s) => {
  let read: Promise<void> | undefined;
  const handler = (job: Job) => decide(job, () => read);
  await approve(s, handler);
  const key = stepKey({ run: runOf(await s.get()), order: 2 });
  const isMissed = async () => "missedAt" in Object((await jobsIn(app).keys.read([key]))[0]?.value);
  const answer = deferred();
  read = answer.promise;
  await using worker = s.queue.work(handler, { ...PERSISTENT, deadlineMs: 1500 });
  t.match(await takeWarning(`job a of queue ${s.name} has waited`), /finished step "approval"/);
  await until("the wait is stored", isMissed);
  await until("the attempt has timed out", async () => (await s.get()).attempt > 1);
  await worker.close({ deadlineMs: 0 });
  answer.resolve();
  await until("the handler has reached the step", async () => !(await isMissed()));
  await s.queue.drain(handler, SKIP_DELAYS);
  t.equal(await s.queue.result("a"), "approved");
});

scenario("a deployment removes a parallel step from the handler", async (t, s) => {
  await approve(s, (job) => Promise.all([job.waitFor("approval"), job.sleep("nap", HOUR_MS), job.waitFor("rating")]));
  t.same(await s.queue.drain((job) => job.sleep("nap", HOUR_MS)), { done: 1, failed: 0 });
});

scenario("a deployment removes a parallel step from a function that the handler calls", async (t, s) => {
  let names = ["approval", "rating"];
  const handler = (job: Job) => Promise.all(names.map((name) => job.waitFor(name)));
  await approve(s, handler);
  names = ["rating"];
  const key = stepKey({ run: runOf(await s.get()), order: 1 });
  // An attempt has waited for the step an hour ago.
  await jobsIn(app).keys.transaction(async (t) => {
    t.put(key, { ...(await t.get<StepRow>(key)).value, missedAt: Date.now() - HOUR_MS });
  });
  await using _ = s.queue.work(handler, { ...PERSISTENT, deadlineMs: 2000 });
  t.same(await s.queue.result("a"), [null]);
});

scenario("a job whose other work never ends runs again after its deadline", async (t, s) => {
  await s.queue.drain((job) => Promise.race([job.waitFor("stop"), new Promise(() => undefined)]));
  const { dueAt = 0, startedAt = 0, attempt } = await s.get();
  t.same([Math.round((dueAt - startedAt) / 600_000), attempt], [1, 0], "that is ten minutes by default");
  await s.queue.cancel("a");
  await s.queue.send(null, { id: "b" });
  let runs = 0;
  const build = () => (++runs < 3 ? new Promise(() => undefined) : "report");
  const handler = (job: Job) => Promise.race([job.waitFor("stop"), build()]);
  await using _ = s.queue.work(handler, { ...PERSISTENT, deadlineMs: 1000 });
  t.equal(await s.queue.result("b", { deadlineMs: 120_000 }), "report", "also if that happens twice");
});

scenario("a sleeping job shows the end of its sleep, and not its next replay", async (t, s) => {
  await s.queue.drain((job) => job.sleep("nap", HOUR_MS));
  const job = await s.get();
  t.equal(statusOf(job, Date.now(), String).detail, `until ${job.waitingFor?.[0]?.until}`);
});

const WITHOUT_FALLBACK: Record<string, (mail: (to: string) => Promise<unknown>) => Promise<unknown>> = {
  "a limiter of one": (mail) => Promise.all(limited(1, mail)),
  "a limiter of two, with allSettled": (mail) => throwFirst(limited(2, mail)),
  "a limiter of two, with a finally block": (mail) => Promise.all(limited(2, mail)).finally(() => sleep(20)),
  "a step after another step's success": (mail) => throwFirst([mail("bob"), mail("ann").then(() => mail("cy"))]),
  async "a promise that is awaited late"(mail) {
    const all = Promise.all([mail("bob")]);
    await mail("ann");
    await mail("cy");
    await all;
  },
  async "a promise that is never awaited"(mail) {
    void Promise.any([mail("bob")]);
    await mail("ann");
    await mail("cy");
  },
};
for (const [title, shape] of Object.entries(WITHOUT_FALLBACK)) {
  scenario(`a failure is retried: ${title}`, async (t, s) => {
    const mailer = new Mailer();
    await s.queue.drain((job) => shape((to) => mailer.mail(job, to)), SKIP_DELAYS);
    t.match(await s.get(), { state: "done", attempt: 2 });
    t.same(mailer.sent.sort(), ["ann", "bob", "cy"]);
  });
}

scenario("steps that run again do not wait for the steps behind them in a limiter", async (t, s) => {
  const handler = async (job: Job) => {
    const [limiter, names] = [new Semaphore(2), ["a", "b", "c", "d"]];
    const call = () => sleep(20).then(() => job.attempt > 1 || Promise.reject(new Error("status 503")));
    await throwFirst(names.map((name) => limiter.run(() => job.call(name, call))));
  };
  await s.queue.drain(handler, SKIP_DELAYS);
  t.match(await s.get(), { state: "done" });
});

scenario("a handler that skips a finished step needs no further attempt", async (t, s) => {
  const handler = async (job: Job) => {
    if (job.attempt === 1) await job.call("greet", () => undefined);
    await sleep(5);
    await job.call("charge", () => job.attempt > 1 || Promise.reject(new Error("status 503")));
  };
  await s.queue.drain(handler, { ...SKIP_DELAYS, deadlineMs: 12_000 });
  t.match(await s.get(), { state: "done", attempt: 2 });
});

scenario("a branch that is awaited late can cancel its job", async (t, s) => {
  await s.queue.drain(async (job) => {
    const checked = deferred();
    const check = job
      .call("fraud", () => undefined)
      .then(() => {
        checked.resolve();
        job.cancel("fraud");
      });
    await checked.promise.then(() => sleep(20));
    await check;
  });
  t.match(await s.get(), { state: "cancelled" });
});

scenario("a fallback that follows another step's success makes the failure final", async (t, s) => {
  const mailer = new Mailer();
  let held = 0;
  const handler = async (job: Job) => {
    held += 1;
    try {
      await throwFirst([mailer.mail(job, "bob"), mailer.mail(job, "ann")]);
    } catch (error) {
      await mailer.mail(job, "refund");
      throw error;
    } finally {
      held -= 1;
    }
  };
  await s.queue.drain(handler, SKIP_DELAYS);
  const error = /^Error: status 503 \(the failure of step "bob" is final, because step "refund" has followed it\)$/m;
  t.match(await s.get(), { state: "failed", attempt: 1, error });
  t.same([mailer.sent, held], [["ann", "refund"], 0]);
});

scenario("a fallback that checks a flag after a sleep makes the failure final", async (t, s) => {
  const payments: string[] = [];
  const pay = (job: Job, means: string) =>
    job.call(means, () =>
      means === "card" && job.attempt === 1 ? Promise.reject(new Error("status 503")) : payments.push(means),
    );
  const handler = async (job: Job) => {
    let isPaid = false;
    const card = pay(job, "card").then(() => (isPaid = true));
    card.catch(() => undefined);
    await job.sleep("grace", HOUR_MS);
    if (!isPaid) await pay(job, "wallet");
    await card;
  };
  await s.queue.drain(handler, SKIP_DELAYS);
  t.same([payments, (await s.get()).state], [["wallet"], "failed"]);
});

t.test("only the application's own rejection ends the process", async (t) => {
  const program = `
    import { open } from ${JSON.stringify(import.meta.resolve("../../../../../runtime/client.js"))};
    import { setTimeout as sleep } from "node:timers/promises";
    const app = await open({ data: process.argv[1], replicas: 1, log() {} });
    const queue = app.queue("rollouts");
    await queue.send(null);
    await queue.drain(async (job) => {
      const reports = Promise.all([job.waitFor("")]);
      await sleep(20);
      await reports.catch(() => console.log("caught"));
      void job.waitFor("").catch(() => Promise.reject(new Error("my own")));
      await sleep(60_000);
    });`;
  const run = promisify(execFile)(process.execPath, ["--input-type=module", "-e", program, temporaryFolder(t)]);
  const { stdout, stderr } = await run.catch((error) => error);
  t.match([stdout, stderr], ["caught\n", /Error: my own/]);
  t.notMatch(stderr, /RejectionHandled/);
});

scenario("undoOnlyIfDone undoes each child that has had an effect once", async (t, s) => {
  const children = ["done", "fails early", "fails late"];
  const parent = async (job: Job) => {
    const send = (name: string) => job.child(name, s.parts, name, { ...s.undo(name), undoOnlyIfDone: true });
    await Promise.allSettled((job.id === "a" ? children : ["fails early"]).map(send));
    await t.rejects(job.child("alone", s.parts, null, { undoOnlyIfDone: true }), {
      message: /requires the option undo/,
    });
    job.fail("sold out");
  };
  await s.queue.send(null, { id: "b" });
  await s.queue.drain(parent);
  await s.parts.drain(async (job) => {
    if (job.data !== "fails early") await job.step("reserve", () => undefined, s.undo(job.data));
    if (job.data !== "done") job.fail("no stock");
  });
  await s.queue.drain(parent);
  t.same((await s.undone()).map(({ data }) => data).sort(), ["done", "fails late"]);
  t.equal(await s.queue.retry("b", { reopen: ["fails early"] }), true, "a parent with nothing to undo can be retried");
});

/** The scenarios that run jobs: the ways in which a handler ends, cancellation, limits and graceful shutdown. */

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { deferred } from "../../../runtime/async/deferred.js";
import type { Job } from "../../../runtime/client.js";
import { LIMITS } from "../play.js";
import { SOLD_OUT } from "../scenarios.js";
import { locksJobs, refusalOfFunction } from "./model.js";
import { HOUR_MS, OWN_ERROR, type QueueScenario, type Scene, TEA } from "./scene.js";

const ID = "order 🧾";
const LEASE_LOST = /^aborted with declined: .*no longer holds the lease/;
const RATE = { max: 3, perMs: 200 };

async function abortCodeOf({ signal }: Pick<Job, "signal">): Promise<unknown> {
  if (!signal.aborted) await once(signal as AbortSignal, "abort");
  return Object(signal.reason).code;
}

async function playEndings(s: Scene): Promise<void> {
  for (const id of ["returns", "throws", "fails", "waits", "unwanted"]) await s.send(TEA, { id });
  const changed = [await s.call((queue) => queue.cancel("unwanted")), await s.queue.cancel("unwanted")];
  const handler = async (job: Job) => {
    await s.exhaustPool();
    if (job.id === "throws") throw s.error;
    if (job.id === "fails") job.fail("no address 📭");
    if (job.id === "waits") job.retryAfter(HOUR_MS);
    return { brewed: job.data };
  };
  s.expect("drain", await s.call((queue) => queue.drain(handler, { backoffMs: HOUR_MS })), { done: 1, failed: 2 });
  await s.expectCounts({ waiting: 2, delayed: 1, retrying: 1, failed: 1, done: 1, cancelled: 1 });
  await s.expectJob("throws", { state: "waiting", attempt: 1, error: new RegExp(SOLD_OUT) });
  const listed = (await s.call((queue) => queue.list())).map(
    ({ id, state, attempt, data }) => `${id} ${state} ${attempt} ${data}`,
  );
  const expected = ["fails failed 1", "returns done 1", "throws waiting 1", "unwanted cancelled 0", "waits waiting 0"];
  s.expect(
    "list",
    listed.sort(),
    expected.map((line) => `${line} ${TEA}`),
  );
  s.expect("the result", await s.call((queue) => queue.result("returns")), { brewed: TEA });
  const rejections = {
    fails: /^threw job-failed: .*no address 📭/,
    unwanted: /^threw job-cancelled/,
    unknown: /^threw not-found/,
  };
  for (const [id, rejection] of Object.entries(rejections))
    s.expect(`the result of ${id}`, await s.answerOf(() => s.queue.result(id)), rejection);
  changed.push(await s.call((queue) => queue.retry("fails")), await s.queue.retry("returns"));
  s.expect("cancel and retry", changed, [true, false, true, false]);
  await s.queue.drain(({ attempt }) => attempt);
  await s.expectJob("fails", { state: "done", result: 1 });
}

async function playTransaction(s: Scene): Promise<void> {
  const refusal = refusalOfFunction(s.configuration);
  const answers: string[] = [];
  await s.send(TEA, { id: ID });
  await s.queue.drain(
    async (job) => {
      const run = answers.length;
      await s.exhaustPool();
      const completing = job.transaction(async (t) => {
        await s.insertRows(t, `run ${run}`);
        if (run === 0) throw s.error;
        if (run === 1) job.retryAfter(0);
        return `billed 💶 in run ${run}`;
      }, LIMITS);
      answers.push(await s.answerOf(() => completing));
    },
    { maxAttempts: 2, backoffMs: 0 },
  );
  s.expect("the last job.transaction", answers.at(-1), refusal ?? "committed");
  await s.expectRows(refusal ? undefined : "run 2");
  await s.expectJob(ID, refusal ? { state: "failed" } : { state: "done", attempt: 2, result: "billed 💶 in run 2" });
  if (!refusal) s.expect("the first job.transaction", answers[0], OWN_ERROR);
}

/** The other instance cancels the job as late as it can: after the function has written its rows, and so has its snapshot. */
async function playCancelledTransaction(s: Scene): Promise<void> {
  let cancelling: Promise<unknown> | undefined;
  const cancel = () => {
    cancelling ??= s.outside(() => s.observed.cancel(ID));
    return cancelling;
  };
  await s.send(TEA, { id: ID });
  const counts = await s.queue.drain(async (job) => {
    const completing = job.transaction(async (t) => {
      if (locksJobs(s.configuration)) await cancel();
      await s.insertRows(t, "cancelled");
      await cancel();
    }, LIMITS);
    s.expect("job.transaction", await s.answerOf(() => completing), LEASE_LOST);
  });
  s.expect("cancel and drain", [await cancelling, counts], [true, { done: 0, failed: 0 }]);
  await s.expectRows(undefined);
  await s.expectJob(ID, { state: "cancelled", errors: [] });
}

async function playCancelledHandler(s: Scene): Promise<void> {
  await s.send(TEA, { id: ID });
  await s.queue.drain(async (job) => {
    s.expect("cancel", await s.call((queue) => queue.cancel(ID)), true);
    s.expect("the signal", await abortCodeOf(job), "job-cancelled");
    throw s.error;
  });
  await s.expectCounts({ cancelled: 1 });
}

/** Five jobs take six claims, because one of them throws once. */
async function playLimits(s: Scene): Promise<void> {
  for (let number = 0; number < 5; number += 1) await s.send(number);
  const running = { now: 0, most: 0 };
  const starts: number[] = [];
  const began = performance.now();
  const handler = async ({ data, attempt }: Job) => {
    starts.push(performance.now() - began);
    running.now += 1;
    running.most = Math.max(running.most, running.now);
    await Promise.all([sleep(30), s.exhaustPool()]);
    running.now -= 1;
    if (data === 0 && attempt === 1) throw s.error;
  };
  const options = { globalConcurrency: 2, rateLimit: RATE, backoffMs: 0 };
  await Promise.all([s.queue.drain(handler, options), s.observed.drain(handler, options)]);
  s.expect("the most jobs at a time", running.most, 2);
  const early = starts.filter((ms, index) => ms < (RATE.perMs - 2) * Math.floor(index / RATE.max));
  s.expect("the claims, and the early ones", [starts.length, early], [6, []]);
  await s.expectCounts({ done: 5 });
}

/** At the deadline, one handler never ends, and the other one holds a connection to each database in its `job.transaction`. */
async function playClose(s: Scene, closesShop: boolean): Promise<void> {
  const [holding, answer] = [deferred(), deferred<string>()];
  await s.send(TEA, { id: "stuck" });
  await s.send(TEA, { id: ID });
  const stuck = deferred();
  const worker = s.queue.work(async (job) => {
    if (job.id === "stuck") return new Promise(() => stuck.resolve());
    await stuck.promise;
    const completing = job.transaction(async (t) => {
      await s.insertRows(t, "late");
      holding.resolve();
      s.expect("the signal", await abortCodeOf(job), "closed");
    }, LIMITS);
    return answer.resolve(s.answerOf(() => completing));
  });
  await Promise.race([holding.promise, answer.promise]);
  await (closesShop ? s.application.shop : worker).close({ deadlineMs: 10 });
  s.expect("job.transaction", await answer.promise, closesShop ? /^(aborted|threw closed)/ : LEASE_LOST);
  await s.expectRows(undefined);
  // The observer of a cluster that the application has opened has lost its server.
  if (closesShop && s.configuration.entry === "open") return;
  const jobs = (await s.observed.list()).map(({ state, attempt, errors }) => `${state} ${attempt} ${errors.length}`);
  s.expect("the state, attempts and errors", jobs, ["waiting 0 0", "waiting 0 0"]);
}

const canBeStaged: QueueScenario["canBeStaged"] = (configuration) => !refusalOfFunction(configuration);

export const WORKING: readonly QueueScenario[] = [
  { title: "the endings of a handler", play: playEndings },
  { title: "the result of job.transaction", writesRows: true, play: playTransaction },
  { title: "cancel during job.transaction", writesRows: true, canBeStaged, play: playCancelledTransaction },
  { title: "cancel of a running job", waits: true, play: playCancelledHandler },
  { title: "globalConcurrency and rateLimit", waits: true, play: playLimits },
  { title: "close of a worker", canBeStaged, play: (s) => playClose(s, false) },
  {
    title: "close of the application",
    closesShop: true,
    canBeStaged,
    play: (s) => playClose(s, true),
  },
];

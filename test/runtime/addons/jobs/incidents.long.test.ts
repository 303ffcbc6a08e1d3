/** Filters, bulk actions and the reports on failures, in every engine. */

import { BulkRun } from "../../../../runtime/addons/jobs/bulk-actions.js";
import { listing } from "../../../../runtime/addons/jobs/inspection.js";
import { jobsIn } from "../../../../runtime/addons/jobs/jobs.js";
import { countOf } from "../../../../runtime/addons/jobs/key-requests.js";
import { activityOf, causesOf } from "../../../../runtime/addons/jobs/observability/failures.js";
import { overviewOf } from "../../../../runtime/addons/jobs/overview.js";
import { causeIn } from "../../../../runtime/addons/jobs/selection/cause.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import type { JobFilter, JobQuery, ReturningStore } from "../../../../runtime/client.js";
import { hiddenKey } from "../../../../runtime/encoding/hidden-keys.js";
import type { ReturningQueue } from "../../../fixture.js";
import { contains, type Test, t } from "../../../tap.js";
import { DATABASES } from "./joined.js";
import { everywhere } from "./shops.js";
import "./warnings.js";

const LONG_MS = 3_600_000;

async function deadLetter(queue: ReturningQueue, errors: Record<string, string>): Promise<void> {
  for (const [id, error] of Object.entries(errors)) await queue.send(error, { id, group: id });
  await queue.drain((job) => job.fail(String(job.data)));
}

async function idsOf(queue: ReturningQueue, query: JobQuery = {}): Promise<string[]> {
  return (await queue.list(query)).map(({ id }) => id).sort();
}

const CASES: Record<string, (t: Test, queue: ReturningQueue, app: ReturningStore) => Promise<void>> = {
  async "a filter matches exactly"(t, queue) {
    await deadLetter(queue, { a: "100% full", b: "1000 Full", c: "nul \0 é 😀", d: `${"x".repeat(900)} it's \\u0000` });
    const expected: [JobFilter, string[]][] = [
      [{ error: "0%" }, ["a"]],
      [{ error: "Full" }, ["b"]],
      [{ error: "\0 é 😀" }, ["c"]],
      [{ error: "\\u0000" }, ["d"]],
      [{ error: "ull", group: "b" }, ["b"]],
      [{ error: "ull", state: "waiting" }, []],
      [{ group: "A" }, []],
    ];
    for (const [filter, ids] of expected) t.strictSame(await idsOf(queue, filter), ids, JSON.stringify(filter));
    for (const filter of [
      { eror: "x" },
      { group: undefined },
      { error: "" },
      { state: "faild" },
      null,
      "a",
      Promise.resolve({}),
    ]) {
      await t.rejects(queue.removeAll(filter as never), { code: "invalid" });
    }
    await t.rejects(queue.retryAll({ state: "done" }), { code: "invalid" });
    t.equal(await queue.retryAll({ error: "Full" }), 1);
    t.equal(await queue.cancelAll({ group: "a" }), 1);
    t.strictSame([await queue.remove("c"), await queue.remove("c")], [true, false]);
    t.match(await queue.counts(), { ready: 1, cancelled: 1, failed: 1 });
    await queue.drain(() => 1);
    t.strictSame([await queue.removeAll(), await idsOf(queue)], [3, []]);
  },

  async "a removal frees the id and deletes the progress"(t, queue, app) {
    const options = { id: "a", group: "removed" };
    const stored = () => countOf(jobsIn(app).keys, hiddenKey(["progress", queue.name]));
    await queue.send(0, { id: "a2" });
    await queue.drain((job) => job.progress("kept"));
    for (const remove of [() => queue.remove("a"), () => queue.removeAll({ group: "removed" })]) {
      await queue.send(1, options);
      await queue.drain((job) => job.progress("first").then(() => job.fail("no paper")));
      await queue.retry("a");
      await queue.drain((job) => job.progress("second"));
      await remove();
      t.equal(await stored(), 1, "a done job with two attempts");

      await queue.send(2, options);
      t.match(await queue.get("a"), { state: "waiting", data: 2 });
      await queue.drain((job) => job.progress("failing").then(() => job.fail("no paper")));
      await remove();
      t.equal(await stored(), 1, "a failed job");

      await queue.send(3, options);
      await queue.drain((job) => remove().then(() => job.progress("late")));
      t.equal(await stored(), 1, "a running job");
    }
    t.match(await queue.get("a2"), { progress: "kept" });
    await queue.remove("a2");
  },

  async "an action covers several pages, and goes on after an interruption"(t, queue, app) {
    for (let priority = 0; priority < 7; priority += 1) {
      await Promise.all(Array.from({ length: 30 }, () => queue.send(null, { priority, delayMs: LONG_MS })));
    }
    const bulk = new BulkRun(jobsIn(app), queue.name, "run");
    t.equal(await bulk.count(), 210);
    t.equal(await bulk.run(() => bulk.changed > 0), false);
    t.equal(bulk.changed + (await queue.runAll()), 210);
    await queue.drain((job) => job.fail("down"), { concurrency: 50 });
    const page = { state: "failed", offset: 95, limit: 110 } as const;
    t.strictSame(await queue.list({ ...page, error: "down" }), await queue.list(page));
    t.equal(await queue.retryAll(), 210);
    t.equal(await queue.cancelAll({ state: "ready" }), 210);
    t.equal(await queue.removeAll({ state: "cancelled" }), 210);
    t.strictSame(await idsOf(queue), []);
  },

  async "a job that has changed since it was selected or counted is left alone"(t, queue, app) {
    const { store, sagas } = jobsIn(app);
    for (const id of ["plain", "saga"]) await queue.send(null, { id });
    const failAll = () =>
      queue.drain(async (job) => {
        if (job.id === "saga") await job.step("one", () => 1);
        job.fail("down");
      });
    await failAll();
    const confirmed = new BulkRun(jobsIn(app), queue.name, "remove", { state: "failed" });
    t.equal(await confirmed.count(), 2);
    const { value } = await store.reader.scan(queue.name, "failed", {})[Symbol.asyncIterator]().next();
    await queue.retryAll();
    await failAll();
    t.equal(await sagas.operations.changeMany({ action: "remove", queue: queue.name, jobs: value.jobs, keepMs: 0 }), 0);
    await confirmed.run();
    t.strictSame(await idsOf(queue), ["plain", "saga"]);
  },

  async "an action changes the counted jobs, and none that has come to match since"(t, queue, app) {
    const fail = () => queue.drain(() => Promise.reject(new Error("down")), { backoffMs: LONG_MS });
    await queue.send(null, { id: "retrying" });
    await fail();
    await queue.send(null, { id: "ready" });
    await queue.send(null, { id: "later", delayMs: LONG_MS });
    const removal = new BulkRun(jobsIn(app), queue.name, "remove", { state: "ready" });
    const cancellation = new BulkRun(jobsIn(app), queue.name, "cancel", { state: "retrying" });
    t.strictSame([await removal.count(), await cancellation.count()], [1, 1]);
    await queue.runAll();
    await removal.run();
    t.strictSame(await idsOf(queue), ["later", "retrying"]);
    await fail();
    await cancellation.run();
    t.strictSame(await idsOf(queue, { state: "cancelled" }), ["retrying"]);
  },

  async "an error filter ignores stack frames"(t, queue) {
    await deadLetter(queue, { a: "status 400\n    at send (mail.js:7:1)", b: "down\n    at run (worker.js:400:9)" });
    t.strictSame(await idsOf(queue, { error: "400" }), ["a"]);
  },

  async "a saga names the steps whose compensations were skipped"(t, queue, app) {
    const refunds = app.queue(`${queue.name}-refunds`);
    await queue.send(null, { id: "saga" });
    await queue.drain(async (job) => {
      await job.step("charge", () => 1, { undo: { queue: refunds.name } });
      job.fail("declined");
    });
    await refunds.drain((job) => job.fail("down"));
    t.equal(await refunds.removeAll(), 1);
    t.match(await listing(app, queue.name, {}), [{ compensation: "done", notUndone: ["charge"] }]);
  },

  async "a dead child says that its parent is being undone"(t, queue, app) {
    const [pages, refunds] = [app.queue(`${queue.name}-pages`), `${queue.name}-undo`];
    const parents = () =>
      queue.drain(async (job) => {
        if (job.data) await job.step("charge", () => 1, { undo: { queue: refunds } });
        await job.child("page", pages, job.id);
      });
    for (const [id, hasUndo] of Object.entries({ undone: true, plain: false })) await queue.send(hasUndo, { id });
    await parents();
    await pages.drain((job) => job.fail("torn"));
    await parents();
    const dead = await pages.list({ state: "failed" });
    t.strictSame(Object.fromEntries(dead.map((job) => [job.data, job.isParentUndone])), {
      undone: true,
      plain: undefined,
    });
  },

  async "sagas are compensated, and their compensations are spared"(t, queue) {
    for (const id of ["cancelled", "removed", "failed"]) await queue.send(null, { id, group: id });
    const undone: string[] = [];
    const drain = () =>
      queue.drain(async (job) => {
        if (job.data !== null) return void undone.push(String(job.data));
        await job.step("charge", () => 1, { undo: { queue: queue.name, data: job.id } });
        if (job.id === "failed") job.fail("declined");
        await job.waitFor("review");
      });
    await drain();
    t.equal(await queue.retryAll(), 0);
    t.equal(await queue.removeAll({ group: "removed" }), 1);
    await drain();
    t.equal(await queue.cancelAll(), 2);
    await drain();
    t.strictSame(undone, ["failed", "removed", "cancelled"]);
    t.equal(await queue.removeAll(), 5);
  },

  async "cancelling a group aborts its running job, and starts no other"(t, queue) {
    for (const id of ["a", "b", "c"]) await queue.send(null, { id, group: "g" });
    const [started, aborted] = [deferred(), deferred()];
    const ran: string[] = [];
    const worker = queue.work(({ id, signal }) => {
      ran.push(id);
      signal.addEventListener("abort", () => aborted.resolve());
      started.resolve();
      return aborted.promise;
    });
    await started.promise;
    t.equal(await queue.cancelAll({ group: "g" }), 3);
    await aborted.promise;
    await worker.close();
    t.strictSame(ran, ["a"]);
  },

  async "the reports name causes, blocked jobs and a pause"(t, queue, app) {
    const { name } = queue;
    const { reader } = jobsIn(app).store;
    await deadLetter(queue, { a: "no user 17", b: "no user 4711", c: "no user 5 in the cache" });
    for (const id of ["fine", "flaky"]) await queue.send("x".repeat(5000), { id });
    await queue.drain(({ id }) => id === "fine" || Promise.reject(new Error('status 503 {"at":1}')), {
      backoffMs: LONG_MS,
    });
    for (const id of ["a2", "a3"]) await queue.send(new Uint8Array(3), { id, group: "a" });
    await queue.pause();
    const { causes } = await causesOf(reader, name);
    t.match(causes[0], { cause: /status 503/, state: "waiting", count: 1 });
    t.match(await activityOf(reader, name), {
      recent: { done: 1, failures: 4 },
      commonest: { cause: /503/, since: (await queue.get("flaky"))?.errors[0]?.at },
    });
    t.match(
      (await overviewOf(app)).find((one) => one.queue === name),
      { blocked: { count: 2, groups: 1, by: "a" }, pausedAt: Number, recent: { donePerMinute: 0.2 } },
    );
    t.match(await app.metrics(), contains(`ayes_jobs_blocked{queue="${name}"} 2`));
    t.match(
      await listing(app, name, { state: "ready", isBrief: true }),
      ["a2", "a3"].map((id) => ({ id, blockedBy: "a", preview: "3 bytes" })),
    );
    t.match(await listing(app, name, { state: "done", isBrief: true }), [{ preview: /^"x{199}$/, data: undefined }]);
    t.equal(await queue.removeAll({ cause: causes.find(({ count }) => count === 2)?.cause ?? "" }), 2);
    t.strictSame(await idsOf(queue, { state: "failed" }), ["c"]);
    t.equal((await queue.get("a2"))?.blockedBy, undefined);
  },
};

everywhere(
  t,
  "incidents",
  async (t, [app, other], share) => {
    for (const [index, [title, run]] of share(Object.entries(CASES)).entries()) {
      await t.test(title, (t) => run(t, other.queue(`incident-${index}`), app));
    }
  },
  DATABASES,
);

t.test("a cause keeps status codes, and drops what differs between jobs", async (t) => {
  const causes = {
    "Error: status 503 for order 503\n    at main": "Error: status 503 for order …",
    "Error: 429 Too Many Requests": "Error: 429 Too Many Requests",
    "no mailbox ann.lee@example.com.": "no mailbox ….",
    "connect ECONNREFUSED 127.0.0.1:5432": "connect ECONNREFUSED …",
    "GET /users/3f2a9c1e-abcd-4eee-8fff-0123456789ab/cart at 2030-01-31T09:00:00.000Z": "GET /users/…/cart at …",
    "": "(no message)",
  };
  t.strictSame(Object.keys(causes).map(causeIn), Object.values(causes));
  const prefix = `Error: the handler returned, but its job.transaction() did not commit: database "shop" refused: new row for relation "orders" violates check constraint`;
  t.not(causeIn(`${prefix} "total"`), causeIn(`${prefix} "quantity"`));
});

/** The migration runs next to processes of 0.11.0 whose role could not create the job table, and which therefore store jobs as keys. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../../cli/terminal/polling.js";
import { deferred } from "../../../../../runtime/async/deferred.js";
import { type Job, postgres, type ReturningStore } from "../../../../../runtime/client.js";
import { numbers } from "../../../../contract/jobs/scene.js";
import { generous, join } from "../../../../fixture.js";
import { gateSample } from "../../../../sample.js";
import { NO_POSTGRES } from "../../../../servers/postgres-server.js";
import { type Test, t } from "../../../../tap.js";
import { NO_HISTORY, released } from "../../../released.js";
import { startDatabases } from "../../databases/postgres/layout/databases.js";

t.test("PostgreSQL", { skip: NO_POSTGRES || NO_HISTORY }, async (t) => {
  const [newDatabase, release] = [await startDatabases(t), await released()];
  const restricted = async (t: Test) => {
    const database = await newDatabase(t);
    await using owner = await generous(release.join)({ db: release.postgres(database.poolOf()) });
    await owner.put("first", 1);
    await database.query(`drop table ayes_jobs, ayes_job_leases, ayes_job_queues, ayes_migrations cascade;
      grant all on all tables in schema public to clerk; grant all on all sequences in schema public to clerk`);
    const pool = () => database.poolOf({ user: "clerk" });
    return {
      database,
      joinOld: () => generous(release.join)({ db: release.postgres(pool()) }, { log: () => undefined }),
      joinNew: () => join({ db: postgres(pool()) }),
    };
  };
  const commits = async (app: ReturningStore) =>
    (await app.scan({ prefix: "ran/", limit: 1000 })).entries.map(({ value }) => value);

  await t.test("a job that 0.11.0 is running ends there, before the next jobs of its group", async (t) => {
    const { database, joinOld, joinNew } = await restricted(t);
    await using old = await joinOld();
    const [gate, seen] = [deferred<void>(), [] as unknown[]];
    for (const id of ["first", "second"]) await old.send("mails", id, { id, group: "g" });
    await old.send("mails", "later", { id: "later", delayMs: 3_600_000 });
    const worker = old.work("mails", ({ data }) => seen.push(data) && gate.promise.then(() => "by 0.11.0"));
    await until("the first job runs", () => seen.length === 1);
    await t.rejects(joinNew(), { code: "invalid", message: /could not create them.*ayes migrate --url URL --grant/ });

    const migrated = await database.ayes("migrate --grant clerk");
    t.match(migrated, { code: 0, out: /moved 1 job from keys/, err: /still running 1 job from keys/ });
    await using app = await joinNew();
    const mails = app.queue("mails");
    await mails.send("third", { id: "third", group: "g" });
    await using _ = mails.work(({ data }) => void seen.push(data));
    await sleep(1500);
    t.same(seen, ["first"]);
    const closing = worker.close();
    gate.resolve();
    await closing;
    await mails.result("third");
    t.same(seen, ["first", "second", "third"]);
    t.match(await mails.get("first"), { state: "done", attempt: 1, result: "by 0.11.0" });
    await mails.send("duplicate", { id: "first" });
    t.match(await mails.counts(), { waiting: 1, delayed: 1, running: 0, done: 3 });
  });

  /** A worker of 0.11.0 runs a call of the saga `id` from keys until `gate` resolves. The job table exists by then. */
  const heldInCall = async (
    t: Test,
    queue: string,
    options: { id?: string },
    next = async (_job: Job) => 7 as unknown,
  ) => {
    const { database, joinOld, joinNew } = await restricted(t);
    const old = await joinOld();
    const [began, gate] = [deferred<string>(), deferred<void>()];
    const handler = async (job: Job) => {
      await job.call("slow", () => began.resolve(job.id) ?? gate.promise, { deadlineMs: 100_000 });
      return next(job);
    };
    if (queue === "sagas") await old.send(queue, null, options);
    const worker = old.work(queue, handler);
    const migrated = async () => {
      const id = await began.promise;
      t.match(await database.ayes("migrate --grant clerk"), { code: 0, err: /still running 1 job from keys/ });
      return { id, app: await joinNew() };
    };
    return { old, worker, handler, gate, migrated, [Symbol.asyncDispose]: () => gate.resolve() ?? old.close() };
  };

  for (const ending of gateSample(["notify", "cancel"] as const))
    await t.test(`after ${ending}, a parent in the table takes a child that runs from keys into account`, async (t) => {
      await using held = await heldInCall(t, "children", {});
      const parent = async (job: Job) => {
        await job.step("book", () => 1, { undo: { queue: "undo" } });
        return Promise.all([job.child("child", "children", null), job.waitFor("go")]);
      };
      await held.old.send("parents", null, { id: "parent" });
      const first = held.old.work("parents", parent);
      const isSuspended = async () => (await held.old.queue("parents").get("parent"))?.waitingFor?.length === 2;
      await until("the parent is suspended", isSuspended);
      await first.close();
      await using app = (await held.migrated()).app;
      const parents = app.queue("parents");
      parents.work(parent);
      app.work("children", held.handler);
      if (ending === "cancel") {
        await parents.cancel("parent");
        await until("the parent is undone", async () => (await app.queue("undo").counts()).waiting === 1);
        return t.match(await held.old.queue("children").counts(), { running: 0, cancelled: 1 });
      }
      await parents.notify("parent", "go", "yes");
      await sleep(1500);
      held.gate.resolve();
      t.same(await parents.result("parent"), [7, "yes"]);
    });

  for (const options of gateSample([{ id: "named" }, {}]))
    await t.test(`an event wakes a saga that has suspended in keys: ${JSON.stringify(options)}`, async (t) => {
      await using held = await heldInCall(t, "sagas", options, (job) => job.waitFor("go"));
      const { id, app } = await held.migrated();
      await using _ = app;
      const sagas = app.queue("sagas");
      t.match(await sagas.get(id), { state: "running" });
      await t.rejects(sagas.cancel(id), { code: "conflict", message: /still stored as keys/ });
      const closing = held.worker.close();
      held.gate.resolve();
      await closing;
      t.equal(await sagas.notify(id, "go", "yes"), true);
      sagas.work(held.handler);
      t.equal(await sagas.result(id, { deadlineMs: 20_000 }), "yes");
    });

  await t.test("jobs that 0.11.0 stores as keys after the migration run, with a worker and with drain", async (t) => {
    const { database, joinOld, joinNew } = await restricted(t);
    await using old = await joinOld();
    await old.send("idle", "learns that there is no table");
    // After its next check, a process without workers checks again only when it sends.
    await sleep(5500);
    t.match(await database.ayes("migrate --grant clerk"), { code: 0 });
    await using app = await joinNew();
    await using _ = app.work<string>("worked", (job) => job.transaction((t) => t.add(job.data, 1)));
    await old.transaction((t) => {
      for (const queue of ["worked", "drained"]) t.send(queue, `ran/${queue}`);
    });
    t.same(await database.query("select id from ayes_jobs where queue = 'drained'"), [], "the job is a key");
    t.match(await app.queue<string>("drained").drain((job) => job.transaction((t) => t.add(job.data, 1))), { done: 1 });
    await old.send("worked", "ran/late");
    await old.close();
    await until("the worker has run its jobs", async () => (await commits(app)).length === 3);
    t.same(await commits(app), [1, 1, 1]);
  });

  await t.test("each job commits once while 0.11.0 sends and runs jobs throughout the migration", async (t) => {
    const { database, joinOld, joinNew } = await restricted(t);
    await using old = await joinOld();
    const work = (app: ReturningStore) =>
      app.work<string>("mails", (job) => job.transaction((t) => t.add(job.data, 1)));
    let [sent, isSending] = [0, true];
    const send = async (): Promise<void> => {
      const options = [{}, { id: `job ${sent}` }, { group: "g" }, { delayMs: 20 }][sent % 4];
      t.match(await old.send("mails", `ran/${sent++}`, options), { outcome: "committed" });
    };
    for (const _ of numbers(100)) await send();
    const oldWorker = work(old);
    const sending = (async () => {
      while (isSending && sent < 900) await send().then(() => sleep(20));
    })();
    t.match(await database.ayes("migrate --grant clerk"), { code: 0 });
    await using app = await joinNew();
    await using _ = work(app);
    await sleep(1000);
    await oldWorker.close();
    isSending = false;
    await sending;
    await until("the table has all jobs as done", async () => (await app.queue("mails").counts()).done === sent);
    t.same(await commits(app), Array(sent).fill(1));
    t.match(await app.queue("mails").counts(), { waiting: 0, running: 0, failed: 0 });
  });
});

/** The migration runs next to processes of 0.11.0 whose role could not create the job table, and which therefore store jobs as keys. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { postgres, type Store } from "../../../../runtime/client.js";
import { numbers } from "../../../contract/jobs/scene.js";
import { generous, join } from "../../../fixture.js";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";
import { type Test, t } from "../../../tap.js";
import { startDatabases } from "../../participants/postgres/layout/databases.js";
import { NO_HISTORY, released } from "../../released.js";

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
  const commits = async (app: Store) =>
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
    const work = (app: Store) => app.work<string>("mails", (job) => job.transaction((t) => t.add(job.data, 1)));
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

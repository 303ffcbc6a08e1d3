/** The migration of jobs from keys into the job table, and a role that cannot create that table. */

import type { Pool } from "pg";
import { until } from "../../../../../cli/terminal/polling.js";
import type { KeyAccess } from "../../../../../runtime/addons/jobs/job-store.js";
import { KeyJobStore } from "../../../../../runtime/addons/jobs/keys/key-job-store.js";
import { signKey } from "../../../../../runtime/addons/jobs/keys/layout.js";
import type { LeasedJob } from "../../../../../runtime/addons/jobs/keys/rows.js";
import { KeysToTable } from "../../../../../runtime/addons/jobs/migrations/keys-to-table.js";
import { checkNewJob } from "../../../../../runtime/addons/jobs/validation.js";
import { openSqlEngine } from "../../../../../runtime/addons/sql/engine.js";
import { postgres } from "../../../../../runtime/client.js";
import { Outages } from "../../../../../runtime/diagnostics/outages.js";
import { hiddenKey } from "../../../../../runtime/encoding/hidden-keys.js";
import { EngineStore } from "../../../../../runtime/transactions/store.js";
import { flatStore } from "../../../../contract/jobs/flat-store.js";
import { numbers, Processes, Scene } from "../../../../contract/jobs/scene.js";
import { GENEROUS, join } from "../../../../fixture.js";
import { NO_POSTGRES } from "../../../../servers/postgres-server.js";
import { contains, t } from "../../../../tap.js";
import { startDatabases } from "../../databases/postgres/layout/databases.js";
import { takeWarning } from "../warnings.js";

const JOB_TABLES = "ayes_jobs, ayes_job_leases, ayes_job_queues, ayes_migrations";

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const create = await startDatabases(t);
  const newDatabase: typeof create = async (t) => {
    const database = await create(t);
    await database.beginInPublic();
    return database;
  };

  const withKeys = async (pool: Pool, store: (scene: Scene) => Promise<void>): Promise<string> => {
    const engine = await openSqlEngine({ db: postgres(pool) }, {});
    const processes = new Processes([engine, engine], true);
    const scene = new Scene(processes);
    await store(scene).finally(() => processes.close());
    return scene.queue;
  };

  await t.test("a role that cannot create the table can use keys, and jobs after ayes migrate", async (t) => {
    const database = await newDatabase(t);
    await using owner = await join({ db: postgres(database.poolOf()) });
    await owner.put("first", 1);
    await database.query(`drop table if exists ${JOB_TABLES}; create table orders (id integer);
      grant all on all tables in schema public to clerk; grant all on all sequences in schema public to clerk`);
    await using app = await join({ db: postgres(database.poolOf({ user: "clerk" })) }, { aborts: "throw" });
    await app.put("second", 2);
    const order = () =>
      app.transaction(async (t) => {
        await (await t.join("db")).query("insert into orders values (1)");
        t.send("mails", "in a function");
      });
    const refusal = {
      code: "invalid",
      message: /no tables for jobs.*permission denied.*ayes migrate --url URL --grant/,
    };
    await t.rejects(order(), refusal);
    await t.rejects(app.send("mails", "alone"), refusal);
    t.strictSame(await database.query("select id from orders"), []);

    t.match(await database.ayes("migrate --grant clerk"), { code: 0 });
    await order();
    t.strictSame(await database.query("select id from orders"), [{ id: 1 }]);
    t.match(await app.queue("mails").list(), [{ data: "in a function" }]);
  });

  await t.test("a command moves no job, and does not hide the jobs that are keys", async (t) => {
    const database = await newDatabase(t);
    const queue = await withKeys(database.poolOf(), async (s) => void (await s.send("waits")));
    const refusal = { code: 2, out: "", err: /still stored as keys.*ayes migrate/s };
    for (const command of ["jobs", `jobs list ${queue}`]) t.match(await database.ayes(command), refusal, command);
    t.match(await database.ayes("export"), { code: 0, out: /waits/, err: /^(?!warning)/ });
    await database.query(`drop table ${JOB_TABLES} cascade`);
    t.match(await database.ayes("jobs"), { code: 2, err: /still stored as keys.*ayes migrate/s });
    t.match(await database.ayes("export"), { code: 0, out: /waits/ });
    t.match(await database.ayes("migrate"), { code: 0, out: /moved 1 job from keys/, err: "" });
    t.match(await database.ayes("jobs"), { code: 0, out: contains(queue), err: "" });
  });

  await t.test("a command finds a job that is stored as keys by its id", async (t) => {
    const database = await newDatabase(t);
    await withKeys(database.poolOf(), async ({ keys }) => void (await keys.send("mails", "waits", { id: "ann" })));
    t.match(await database.ayes("jobs get mails ann"), { code: 0, out: /waits/, err: /^$/ });
    await database.query("grant select on all tables in schema public to clerk");
    const asReader = await database.ayes("jobs get mails ann", { AYES_URL: database.url.replace("owner@", "clerk@") });
    t.match(asReader, { code: 2, err: /still stored as keys/ }, "a reader does not say that the job is missing");
    t.match(await database.ayes("jobs cancel mails ann"), { code: 0, err: /^$/ });
  });

  await t.test("a role that may not read the job table can use keys, and gets no empty list of jobs", async (t) => {
    const database = await newDatabase(t);
    await (await database.join()).send("mails", "waits");
    await database.query(`grant all on all tables in schema public to clerk;
      grant all on all sequences in schema public to clerk; revoke all on ayes_jobs from clerk`);
    const app = await database.join(undefined, { user: "clerk" });
    await app.put("a", 1);
    const message = /may not read the table ayes_jobs/;
    await t.rejects(app.queue("mails").list(), { code: "invalid", message });
    await t.rejects(app.queue("mails").counts(), { code: "invalid", message });
    const asClerk = (command: string) => database.ayes(command, { AYES_URL: database.url.replace("owner@", "clerk@") });
    for (const command of ["jobs", "export"]) t.match(await asClerk(command), { code: 2, err: message }, command);
    t.match(await asClerk("get a"), { code: 0, out: "1\n", err: /^$/ });
    await database.query("grant select on ayes_jobs to clerk");
    t.match(await asClerk("export"), { code: 0, out: /waits/ });
    t.match(await app.queue("mails").list(), [{ data: "waits" }]);
  });

  await t.test(
    "finished jobs move with their results, and the jobs of a dead worker with their attempts",
    async (t) => {
      const database = await newDatabase(t);
      const large = "x".repeat(5000);
      await withKeys(database.poolOf(), async ({ keys }) => {
        const queue = keys.queue("mails");
        for (const result of ["older", large]) {
          await queue.send(large, { id: "done", replace: true });
          await queue.drain(() => result);
        }
        for (const id of ["once", "cancelled", "replaced"]) await queue.send(id, { id, group: id, maxAttempts: 1 });
        const lease = { queue: "mails", limit: 3, leaseMs: 600_000, isRenewed: true, allowsSuspects: true };
        const [job] = (await flatStore(keys.jobs).claim(lease)).jobs;
        await queue.send("follower", { group: "cancelled" });
        await queue.cancel("cancelled");
        await queue.send("replacement", { id: "replaced", replace: true });
        await keys.del(signKey((job as LeasedJob).row.program ?? ""));
      });
      await using app = await join({ db: postgres(database.poolOf()) }, { aborts: "throw" });
      const queue = app.queue("mails");
      t.match(await queue.get("done"), { state: "done", data: large, result: large });
      await queue.send("duplicate", { id: "done" });
      t.match(await queue.counts(), { done: 2, cancelled: 2, running: 1, waiting: 2 });
      const seen: unknown[] = [];
      await using _ = queue.work(({ data }) => void seen.push(data));
      await t.rejects(queue.result("once"), { code: "job-failed" }, "a job with one attempt does not run again");
      await takeWarning("job once of queue mails");
      await until("the other jobs have run", () => seen.length === 2);
      t.same(seen.sort(), ["follower", "replacement"]);
      await queue.remove("cancelled");
      t.equal(await queue.trySend("again", { id: "cancelled" }), "cancelled", "a removal frees the id");
      await queue.remove("done");
      t.equal(await queue.trySend("again", { id: "done" }), "done", "also that of a done job");
    },
  );

  await t.test("after a start that has timed out, a read within a transaction function migrates", async (t) => {
    const database = await newDatabase(t);
    const queue = await withKeys(database.poolOf(), async (s) => void (await s.send("waits", { id: "a" })));
    await using app = new EngineStore(await openSqlEngine({ db: postgres(database.poolOf()) }, {}));
    t.match(await app.transaction(() => app.queue(queue).get("a"), GENEROUS), { value: { data: "waits" } });
  });

  await t.test("a job that the table refuses is reported and kept, and other queues move", async (t) => {
    const database = await newDatabase(t);
    await withKeys(database.poolOf(), async (s) => {
      for (const queue of ["bad", "good"]) await s.send(queue, { queue });
    });
    await database.query("alter table ayes_jobs add constraint picky check (queue <> 'bad')");
    await using app = await join({ db: postgres(database.poolOf()) });
    t.match(await takeWarning("picky"), /^jobs that are stored as keys cannot be moved/);
    t.match(await app.queue("good").drain(() => undefined), { done: 1 });
    t.match(await database.ayes("migrate"), { code: 2, err: /picky/ });
    await database.query("alter table ayes_jobs drop constraint picky");
    t.match(await database.ayes("migrate"), { code: 0 });
    t.match(await app.queue("bad").list(), [{ data: "bad" }]);
  });

  await t.test("two processes move a backlog at once, and its groups keep their order", async (t) => {
    const database = await newDatabase(t);
    const queue = await withKeys(database.poolOf(), async (s) => {
      const ids = await Promise.all(numbers(250).map((number) => s.send(number, { group: "long" })));
      await s.store.cancel(s.queue, ids[100] ?? "", 0);
      await Promise.all(numbers(450).map((number) => s.send(1000 + number, { priority: number % 3 })));
      for (const number of numbers(12)) await s.send(["x".repeat(1_000_000), number]);
      await s.send("not worked", { queue: "other" });
    });

    const joining = numbers(2).map(() => join({ db: postgres(database.poolOf()) }, { aborts: "throw" }));
    await using first = await (joining[0] as (typeof joining)[0]);
    await using second = await (joining[1] as (typeof joining)[0]);
    await first.send(queue, 250, { group: "long" });
    const seen: unknown[] = [];
    const handler = ({ data }: { data: unknown }): void => void seen.push(Array.isArray(data) ? 2000 + data[1] : data);
    for (const app of [first, second]) app.work(queue, handler);
    await until("all jobs have run", () => seen.length >= 712);
    t.equal(new Set(seen).size, 712);
    t.strictSame(
      seen.filter((number) => Number(number) < 1000),
      numbers(251).filter((number) => number !== 100),
    );
    for (const kind of ["waiting", "data", "line", "group", "job"]) {
      t.strictSame((await first.scan({ prefix: hiddenKey([kind, queue]) })).entries, [], kind);
    }
    t.match(await database.query("select state from ayes_jobs where queue = 'other'"), [{ state: "waiting" }]);
  });

  await t.test("a sender of key jobs that never pauses does not keep the migration from ending", async (t) => {
    const database = await newDatabase(t);
    await using store = new EngineStore(await openSqlEngine({ db: postgres(database.poolOf()) }, {}));
    const outages = Outages.inLog(undefined);
    const sender = new KeyJobStore(store, outages);
    const snapshot: typeof store.snapshot = async (query) => {
      await sender.send(checkNewJob("mails", null, { group: "g" }));
      return store.snapshot(query);
    };
    await store.jobs.store.adopt?.("mails");
    const access = { snapshot, transaction: (work) => store.transaction(work) } as KeyAccess;
    t.ok((await new KeysToTable(access, outages).run()).moved > 0);
  });

  await t.test("reads create no table, and many cancellations need no key", async (t) => {
    const database = await create(t);
    await using reader = new EngineStore(await openSqlEngine({ db: postgres(database.poolOf()) }, { isLazy: true }));
    const store = flatStore(reader.jobs);
    const page = { limit: 1, offset: 0 };
    t.strictSame(
      [await store.get("mails", ["a"]), await store.list("mails", "waiting", page), await store.queues()],
      [[undefined], [], []],
    );
    t.match(await store.counts("mails"), { waiting: 0 });
    t.strictSame([await store.cancel("mails", "a", 0), await store.retry("mails")], [false, 0]);
    t.strictSame(await database.schemas(), []);

    await using app = await join({ db: postgres(database.poolOf({ max: 1 })) }, { aborts: "throw" });
    const ids = await app.transaction((t) => numbers(300).map((number) => t.send("mails", number)));
    await app.transaction(async (t) => {
      await t.join("db");
      for (const id of ids) t.cancel("mails", id);
    });
    t.match(await store.counts("mails"), { waiting: 0, cancelled: 300 });
  });
});

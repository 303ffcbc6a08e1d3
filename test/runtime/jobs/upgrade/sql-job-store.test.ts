/** `join()` with jobs in keys and in the table: a role that cannot create the table, and the adoption of a backlog. */

import { until } from "../../../../cli/terminal/polling.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { postgres } from "../../../../runtime/client.js";
import { Outages } from "../../../../runtime/diagnostics/outages.js";
import { hiddenKey } from "../../../../runtime/encoding/hidden-keys.js";
import { openSqlEngine } from "../../../../runtime/engines/sql/engine.js";
import { queuesOf } from "../../../../runtime/jobs/inspection.js";
import type { KeyAccess } from "../../../../runtime/jobs/job-store.js";
import { KeyJobStore } from "../../../../runtime/jobs/keys/key-job-store.js";
import { Adoption } from "../../../../runtime/jobs/upgrade/adoption.js";
import { checkNewJob } from "../../../../runtime/jobs/validation.js";
import { EngineStore } from "../../../../runtime/transactions/store.js";
import { flatStore } from "../../../contract/jobs/flat-store.js";
import { numbers, Processes, Scene } from "../../../contract/jobs/scene.js";
import { join } from "../../../fixture.js";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";
import { t } from "../../../tap.js";
import { startDatabases } from "../../participants/postgres/layout/databases.js";

const JOB_TABLES = "ayes_jobs, ayes_job_leases, ayes_job_queues, ayes_migrations";

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const newDatabase = await startDatabases(t);

  await t.test("a role that cannot create the table keeps jobs as keys, until ayes migrate has run", async (t) => {
    const database = await newDatabase(t);
    await using owner = await join({ db: postgres(database.poolOf()) });
    await owner.put("first", 1);
    await database.query(`drop table if exists ${JOB_TABLES}; create table orders (id integer);
      grant all on all tables in schema public to clerk; grant all on all sequences in schema public to clerk`);
    const pool = database.poolOf({ user: "clerk" });
    const events: string[] = [];
    await using app = await join({ db: postgres(pool) }, { aborts: "throw", log: ({ event }) => events.push(event) });
    const first = await app.transaction(async (t) => {
      await (await t.join("db")).query("insert into orders values (1)");
      return t.send("mails", "slow");
    });
    await using other = await join({ db: postgres(database.poolOf({ user: "clerk" })) }, { aborts: "throw" });
    await other.send("mails", "delayed", { id: "delayed", delayMs: 3_600_000 });
    const mails = app.queue<string>("mails");
    const sendInTransaction = async (): Promise<string> => {
      const client = await pool.connect();
      await client.query("begin");
      return mails
        .send("in a transaction", { transaction: client })
        .finally(() => client.query("commit").then(() => client.release()));
    };
    await t.rejects(sendInTransaction(), { code: "invalid", message: /ayes migrate/ });
    const gate = deferred<void>();
    await using _ = mails.work(async (job) => {
      if (job.data === "slow") await gate.promise;
      await job.transaction(() => job.data);
    });
    t.equal(await mails.result(await mails.send("as a key")), "as a key");
    t.notOk((await database.tablesIn("public")).includes("ayes_jobs"));
    t.equal(events.filter((event) => event === "jobs-as-keys").length, 1);

    t.match(await database.ayes("migrate --grant clerk"), { code: 0 });
    const rows = async () => await database.query("select id, state from ayes_jobs order by number");
    await until("the running worker has adopted the waiting job", async () => (await rows()).length > 0);
    t.strictSame(await rows(), [{ id: "delayed", state: "waiting" }]);
    t.equal(await mails.result(await sendInTransaction()), "in a transaction");
    t.match(await mails.counts(), { running: 1, delayed: 1, done: 2 });
    gate.resolve();
    t.equal(await mails.result(first), "slow", "a job that ran during the change completes as a key");
    t.strictSame((await mails.list({ state: "done" })).map(({ data }) => data).sort(), [
      "as a key",
      "in a transaction",
      "slow",
    ]);
    t.strictSame(await database.query("select id from orders"), [{ id: 1 }]);
  });

  await t.test("two workers adopt a backlog before newer jobs of its groups, and only for their queue", async (t) => {
    const database = await newDatabase(t);
    const engine = await openSqlEngine({ db: postgres(database.poolOf()) }, {});
    const processes = new Processes([engine, engine], true);
    const s = new Scene(processes);
    const ids = await Promise.all(numbers(250).map((number) => s.send(number, { group: "long" })));
    await s.store.cancel(s.queue, ids[100] ?? "", 0);
    await Promise.all(numbers(450).map((number) => s.send(1000 + number, { priority: number % 3 })));
    for (const number of numbers(12)) await s.send(["x".repeat(1_000_000), number]);
    await s.send("not worked", { queue: "other" });
    await processes.close();

    await using first = await join({ db: postgres(database.poolOf()) }, { aborts: "throw" });
    await using second = await join({ db: postgres(database.poolOf()) }, { aborts: "throw" });
    await first.send(s.queue, 250, { group: "long" });
    const seen: unknown[] = [];
    const handler = ({ data }: { data: unknown }): void => void seen.push(Array.isArray(data) ? 2000 + data[1] : data);
    for (const app of [first, second]) app.work(s.queue, handler);
    await until("all jobs have run", () => seen.length >= 712);
    t.equal(new Set(seen).size, 712);
    t.strictSame(
      seen.filter((number) => Number(number) < 1000),
      numbers(251).filter((number) => number !== 100),
    );
    for (const kind of ["waiting", "data", "line", "group", "job"]) {
      t.strictSame((await first.scan({ prefix: hiddenKey([kind, s.queue]) })).entries, [], kind);
    }
    t.strictSame(await database.query("select id from ayes_jobs where queue = 'other'"), []);
    t.match(
      (await queuesOf(first as never)).find(({ queue }) => queue === "other"),
      { waiting: 1 },
    );
  });

  await t.test("a sender of key jobs that never pauses does not keep a worker from claiming", async (t) => {
    const database = await newDatabase(t);
    await using store = new EngineStore(await openSqlEngine({ db: postgres(database.poolOf()) }, {}));
    const outages = Outages.inLog(undefined);
    const sender = new KeyJobStore(store, outages);
    const snapshot: typeof store.snapshot = async (query) => {
      await sender.send(checkNewJob("mails"));
      return store.snapshot(query);
    };
    const adoption = new Adoption({ snapshot, transaction: (work) => store.transaction(work) } as KeyAccess, outages);
    await adoption.step("mails");
    t.ok(await adoption.step("mails"));
  });

  await t.test("reads create no table, and many cancellations need no key", async (t) => {
    const database = await newDatabase(t);
    await using reader = new EngineStore(await openSqlEngine({ db: postgres(database.poolOf()) }, { isLazy: true }));
    const store = flatStore(reader.jobs);
    const page = { limit: 1, offset: 0 };
    t.strictSame(
      [await store.get("mails", ["a"]), await store.list("mails", "waiting", page), await store.queues()],
      [[undefined], [], []],
    );
    t.match(await store.counts("mails"), { waiting: 0 });
    t.strictSame([await store.cancel("mails", "a", 0), await store.retry("mails")], [false, 0]);
    t.strictSame(await database.tablesIn("public"), []);

    await using app = await join({ db: postgres(database.poolOf({ max: 1 })) }, { aborts: "throw" });
    const ids = await app.transaction((t) => numbers(300).map((number) => t.send("mails", number)));
    await app.transaction(async (t) => {
      await t.join("db");
      for (const id of ids) t.cancel("mails", id);
    });
    t.match(await store.counts("mails"), { waiting: 0, cancelled: 300 });
  });
});

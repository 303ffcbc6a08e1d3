/** Jobs in the tables of each SQL server: next to open transactions, under each isolation level, and after the tables have changed. */

import { setTimeout as sleep } from "node:timers/promises";
import { PATIENCE_MS, until } from "../../../../../cli/terminal/polling.js";
import type { DecidingAdapter } from "../../../../../runtime/addons/databases/adapter.js";
import { JOB_TABLES } from "../../../../../runtime/addons/databases/jobs/layout.js";
import { sqlOf } from "../../../../../runtime/addons/databases/jobs/sql.js";
import { Poll } from "../../../../../runtime/addons/jobs/tables/wake-ups/poll.js";
import { deferred } from "../../../../../runtime/async/deferred.js";
import type { CustomParticipant } from "../../../../../runtime/client.js";
import { q } from "../../../../../runtime/participants/sql-branch/fragment.js";
import { defaultDeadlines } from "../../../../fixture.js";
import {
  type Handle,
  type Kind,
  SKIP,
  type SqlServer,
  sampledKinds,
  startSqlServer,
} from "../../../../servers/sql-servers.js";
import { type Test, t } from "../../../../tap.js";
// Workers warn while their tables are missing.
import "../warnings.js";
import { gateSample } from "../../../../sample.js";
import { appOn, begin, claim, complete, drained, numbers, storeOf } from "./scene.js";

const CASES: Record<string, (t: Test, server: SqlServer, kind: Kind) => Promise<void>> = {
  async "close hands a job back although its handler holds the whole pool"(t, server, kind) {
    const database = await server.database();
    const app = await appOn(t, database, kind === "PostgreSQL" ? { max: 1 } : { connectionLimit: 1 });
    const [holding, released] = [deferred(), deferred()];
    await app.send("q", 1);
    const hold = () =>
      app.transaction(
        async (t) => {
          await t.join("db");
          holding.resolve();
          await released.promise;
        },
        { deadlineMs: 120_000 },
      );
    const worker = app.work("q", hold);
    await holding.promise;
    const closing = worker.close({ deadlineMs: 0 });
    const row = async () => (await database.query("select state, attempt from ayes_jobs"))[0];
    await until("the job waits again", async () => (await row())?.state === "waiting");
    t.match(await row(), { attempt: 0 });
    released.resolve();
    await closing;
  },

  async "a job exists exactly if the application's transaction commits"(t, server) {
    const database = await server.database();
    const queue = (await appOn(t, database)).queue("q");
    await drained(queue);
    for (const end of ["rollback", "commit"]) {
      const transaction = await begin(t, database, "repeatable read");
      await transaction.query("select * from ayes_decisions");
      const sends = [
        {},
        { id: "a" },
        { id: "a" },
        { id: "b" },
        { id: "b", replace: true },
        { group: "g" },
        { priority: -(2 ** 31) },
      ];
      for (const [index, options] of sends.entries()) await queue.send(`${end} ${index}`, { ...options, transaction });
      await queue.send(Buffer.from([1]), { priority: 1, transaction });
      t.strictSame(await drained(queue), []);
      await transaction.query(end);
    }
    t.strictSame(await drained(queue), [Buffer.from([1]), ...[0, 1, 4, 5, 6].map((index) => `commit ${index}`)]);
  },

  async "transactions that replace different jobs commit, or get the library's error for a deadlock"(t, server, kind) {
    const database = await server.database();
    const queue = (await appOn(t, database)).queue("q");
    await drained(queue);
    for (const cart of numbers(8)) await queue.send(0, { id: `cart-${cart}`, delayMs: 3_600_000 });
    const debounce = async (cart: number): Promise<void> => {
      const transaction = await begin(t, database, "repeatable read");
      for (let round = 0; round < 50;) {
        try {
          await queue.send(round, { id: `cart-${cart}`, replace: true, delayMs: 3_600_000, transaction });
          await queue.send(round, { transaction });
          round += 1;
        } catch (error) {
          // InnoDB locks the gaps next to an existing id. It has rolled the transaction back.
          if (kind === "PostgreSQL" || Object(error).code !== "ER_LOCK_DEADLOCK") throw error;
        }
        await transaction.query("commit and chain");
      }
      await transaction.query("commit");
    };
    await Promise.all(numbers(8).map(debounce));
    t.match(await queue.counts(), { delayed: 8, ready: 400 });
    t.match(await queue.get("cart-0"), { data: 49 });
  },

  async "a transaction that is older than the tables can send, or is asked to retry"(t, server, kind) {
    const database = await server.database();
    const app = await appOn(t, database);
    const transaction = await begin(t, database, "repeatable read");
    await transaction.query("select * from ayes_decisions");
    await drained(app.queue("q"));
    const sending = app.send("q", 1, { id: "a", replace: true, transaction });
    const refusal = await sending.then(
      () => undefined,
      (error: Error) => error,
    );
    if (refusal && kind !== "PostgreSQL") t.match(refusal, { code: "conflict", message: /retry the transaction/i });
    else t.error(refusal);
    await transaction.query("commit");
    t.strictSame(await drained(app.queue("q")), refusal ? [] : [1]);
  },

  async "a transaction on another server is refused, and a new scope of the own database is followed"(t, server, kind) {
    const [database, other] = [await server.database(), await (await startSqlServer(t, kind)).database()];
    const queue = (await appOn(t, database)).queue("q");
    await queue.send(0);
    const refusal = { code: "invalid", message: /belongs to .*database.*This call has written nothing/ };
    await t.rejects(queue.send(1, { transaction: await begin(t, other) }), refusal);
    if (kind === "PostgreSQL") await (await appOn(t, other)).send("q", 0);
    for (const options of [{}, { id: "a", replace: true }]) {
      await t.rejects(queue.send(1, { ...options, transaction: await begin(t, other) }), refusal);
    }
    await database.query("update ayes_decisions set said = 'replaced' where txn = 'scope'");
    const transaction = await begin(t, database);
    await queue.send(2, { transaction });
    await transaction.query("commit");
    t.strictSame(await drained(queue), [0, 2]);
  },

  async "open transactions hold up neither other sends nor other jobs"(t, server) {
    const database = await server.database();
    const app = await appOn(t, database);
    const queue = app.queue("q");
    for (const id of ["locked", "free"]) await queue.send(id, { id });
    const [one, other] = [await begin(t, database), await begin(t, database, "repeatable read")];
    for (const [id, transaction] of [
      ["m1", one],
      ["m2", other],
      ["m3", one],
      ["m0", other],
    ] as const) {
      await queue.send(id, { id, group: "g", transaction });
    }
    await queue.send("own", { group: "g" });
    const jobs = await claim(app, "q");
    await queue.send("replacement", { id: "locked", replace: true, transaction: one });
    const completing = complete(app, jobs);
    await until("the other jobs are done", async () => (await queue.counts()).done === 2);
    for (const transaction of [one, other]) await transaction.query("commit");
    t.strictSame(await completing, [true, true, true]);
    const rest = await drained(queue);
    t.strictSame(
      rest.filter((data) => data !== "replacement"),
      ["m1", "m2", "m3", "m0"],
    );
    t.equal(rest.length, 5);
  },

  async "the next job of a group starts once a transaction has released its row"(t, server) {
    const database = await server.database();
    const app = await appOn(t, database);
    for (const id of ["a", "b", "c"]) await app.send("q", id, { id, group: "g" });
    const first = await claim(app, "q");
    const transaction = await begin(t, database);
    await app.queue("q").send("new b", { id: "b", replace: true, transaction });
    await complete(app, first);
    await app.send("q", "plain");
    t.match(await claim(app, "q"), { length: 1, 0: { data: '"plain"' } });
    await transaction.query("rollback");
    t.strictSame(await drained(app.queue("q")), ["b", "c"]);
  },

  async "job.transaction commits under repeatable read, although heartbeats and sends came after its snapshot"(
    t,
    server,
  ) {
    const database = await server.database();
    const app = await appOn(t, database);
    const queue = app.queue<string>("q");
    const seen: string[] = [];
    await queue.send("first", { group: "g" });
    const handler: Parameters<typeof queue.drain>[0] = async (job) => {
      const [began, sent] = [deferred(), deferred()];
      const committing = job.transaction(async (tx) => {
        await (await tx.join("db", { isolation: "repeatable read" })).query("select * from ayes_jobs");
        seen.push(job.data);
        began.resolve();
        await sent.promise;
      });
      await began.promise;
      if (job.data === "first") await Promise.all([queue.send("second", { group: "g" }), sleep(1200)]);
      sent.resolve();
      await committing;
    };
    await queue.drain(handler, { leaseMs: 1000 });
    t.strictSame(seen, ["first", "second"]);
    t.not((await database.query("select * from ayes_job_leases")).length, 0);
  },

  async "groups and limits hold among three workers when the default isolation is serializable"(t, server, kind) {
    const database = await server.database();
    const set = (level: string) => database.query(`set global transaction isolation level ${level}`);
    if (kind !== "PostgreSQL") await set("serializable");
    const pool = kind === "PostgreSQL" ? { options: "-c default_transaction_isolation=serializable" } : {};
    const apps = [await appOn(t, database, pool), await appOn(t, database, pool), await appOn(t, database, pool)];
    const orders = new Map<string, number[]>();
    const running = new Set<string>();
    let [count, mostRunning, overlaps] = [0, 0, 0];
    const workers = apps.flatMap((app) => [
      app.work("plain", () => void count++),
      app.queue<[string, number]>("q").work(
        async ({ data: [group, number] }) => {
          overlaps += running.has(group) ? 1 : 0;
          mostRunning = Math.max(mostRunning, running.add(group).size);
          orders.set(group, [...(orders.get(group) ?? []), number]);
          await sleep(2);
          running.delete(group);
          count++;
        },
        { globalConcurrency: 4 },
      ),
    ]);
    const sending = numbers(9).map(async (index) => {
      const app = apps[index % 3] as (typeof apps)[number];
      for (const number of numbers(15)) {
        await Promise.all([app.send("q", [`g${index}`, number], { group: `g${index}` }), app.send("plain", number)]);
      }
    });
    await Promise.all(sending);
    await until("all jobs have run", () => count >= 270);
    await Promise.all(workers.map((worker) => worker.close()));
    if (kind !== "PostgreSQL") await set("repeatable read");
    t.strictSame(
      [...orders.values()],
      numbers(9).map(() => numbers(15)),
    );
    t.match({ count, overlaps, isLimited: mostRunning <= 4 }, { count: 270, overlaps: 0, isLimited: true });
  },

  async "a function commits 1,001 sends with ids and groups, and is retried at most once for the first tables"(
    t,
    server,
    kind,
  ) {
    const app = await appOn(t, await server.database(), kind === "PostgreSQL" ? { max: 1 } : { connectionLimit: 1 });
    let attempts = 0;
    const sending = app.transaction(
      async (tx) => {
        attempts += 1;
        await tx.join("db");
        for (const number of numbers(1001)) tx.send("q", number, { id: `id ${number}`, group: `group ${number}` });
      },
      { deadlineMs: 60_000 },
    );
    await sending;
    t.equal(attempts, 2);
    t.strictSame(await app.queue("q").drain(() => undefined, { concurrency: 500 }), { done: 1001, failed: 0 });
    const fresh = await appOn(t, await server.database());
    await fresh.transaction((tx) => tx.send("q", ++attempts));
    t.equal(attempts, 3, "a function without a connection waits");
  },

  async "the jobs can be in a database that votes"(t, server, kind) {
    const [database, deciding] = [await server.database(), await server.database()];
    await (await appOn(t, database, {}, false)).send("q", "first");
    const app = await defaultDeadlines.join(
      { jobs: database.store(), other: deciding.store({}, true) },
      { aborts: "throw" },
    );
    t.teardown(() => app.close());
    await deciding.query(`create table rows_of (id varchar(99))${kind === "PostgreSQL" ? "" : " engine = innodb"}`);
    const queue = app.queue<string>("q");
    await queue.drain(async (job) => {
      if (job.data === "second") await queue.cancel(job.id);
      await job.transaction(async (tx) => {
        await (await tx.join("other")).query(`insert into rows_of values ('${job.data}')`);
        tx.send(queue, "second", { group: "g" });
      });
    });
    t.same(await deciding.query("select id from rows_of"), [{ id: "first" }]);
    t.match(await queue.counts(), { done: 1, cancelled: 1, waiting: 0, running: 0 });
  },

  async "the clean-up deletes finished jobs, and only the data of a job whose id still deduplicates"(t, server) {
    const database = await server.database();
    const app = await appOn(t, database);
    const queue = app.queue("q");
    await app.transaction((tx) => numbers(2500).map((number) => tx.send(queue, number)).length);
    await queue.send("secret", { id: "named" });
    await queue.drain(() => "result", { keepMs: 0, concurrency: 500 });
    const rows = () => database.query("select state, data, result from ayes_jobs");
    await until(
      "only the id is left",
      async () => JSON.stringify(await rows()) === '[{"state":"done","data":null,"result":null}]',
      // After a slow round, the clean-up rests for up to a minute.
      3 * PATIENCE_MS,
    );
    await queue.send("duplicate", { id: "named" });
    t.strictSame(await drained(queue), []);
    await database.query("update ayes_jobs set deduplicates_until = 1");
    await queue.send("a day later", { id: "named" });
    t.strictSame(await drained(queue), ["a day later"]);
  },

  async "the clean-up also deletes a job that has ended during a round"(t, server) {
    const database = await server.database();
    const queue = (await appOn(t, database)).queue("q");
    await queue.send("first");
    // The lock on a dependent row holds the round after it has selected the first job.
    await database.query(
      "create table notes (job bigint, foreign key (job) references ayes_jobs (number) on delete cascade)",
    );
    await database.query("insert into notes select number from ayes_jobs");
    const holder = await begin(t, database, "read committed");
    await holder.query("select * from notes for update");
    await queue.drain(() => undefined, { keepMs: 0 });
    await sleep(200);
    await queue.send("second");
    await queue.drain(() => undefined, { keepMs: 0 });
    await holder.query("commit");
    const isEmpty = async () => (await database.query("select 1 from ayes_jobs")).length === 0;
    await t.resolves(until("both jobs are deleted", isEmpty, 3 * PATIENCE_MS));
  },

  async "a worker continues after the tables were emptied, and after they were dropped and created again"(t, server) {
    const database = await server.database();
    const app = await appOn(t, database);
    const queue = app.queue<number>("q");
    const worker = queue.work(({ data }) => data, { rateLimit: { max: 100, perMs: 1000 } });
    const run = async (number: number) => t.equal(await queue.result(await queue.send(number, { group: "g" })), number);
    await run(1);
    for (const table of JOB_TABLES) await database.query(`truncate table ${table}`);
    await run(2);
    for (const table of JOB_TABLES) await database.query(`drop table ${table}`);
    await (await appOn(t, database)).send("other", 0);
    await run(3);
    await worker.close();
  },

  async "a poll finds work, also when slow polls have made it partial"(t, server) {
    const database = await server.database();
    const app = await appOn(t, database);
    await app.send("old", 0, { priority: 1 });
    const { keys, jobs } = database.store({}, true) as CustomParticipant<Handle> &
      Pick<DecidingAdapter<Handle>, "keys" | "jobs">;
    const sql = sqlOf(keys.dialect, jobs.dialect, await keys.make());
    const run = async (poll = new Poll(), tookMs = 0) => {
      const slow = { ...sql, clock: q`${sql.now} + ${tookMs}` };
      const states = await poll.run(slow, ["old", "q"], (query) => keys.ask([query]));
      return { old: states[0], q: states[1] };
    };
    const idle = { hasReady: false, hasExpired: false, needsCleanup: false, hasKeyJobs: false };
    const schedules = new Set([(await run()).q?.schedules]);
    for (const [pattern, name] of [["0 0 1 1 *"], ["0 0 1 1 *", "a"], ["0 0 2 1 *", "a"]] as const) {
      await app.queue("q").schedule(pattern, name ? { name } : {});
      const { old, q } = await run();
      t.match({ old, q }, { old: { hasReady: true }, q: idle });
      schedules.add(q?.schedules);
    }
    t.equal(schedules.size, 4, "each change of a schedule shows");
    for (const number of numbers(2)) await app.send("q", number);
    const [job] = await claim(app, "q", { limit: 1, leaseMs: 1 });
    await database.query("update ayes_jobs set sort_at = 1 where lease is not null");
    const poll = new Poll();
    for (const _ of numbers(2)) await run(poll, 1000);
    await storeOf(app).renew(job ? [job] : []);
    await app.send("q", 2);
    await sleep(5);
    t.match(await run(poll), { old: idle, q: { hasReady: true, hasExpired: true } });
  },

  async "after an outage, a live worker has time for a heartbeat"(t, server) {
    const database = await server.database();
    const [holder, other] = [await appOn(t, database), await appOn(t, database)];
    await holder.send("q", 1);
    const jobs = await claim(holder, "q", { leaseMs: 3000 });
    const expired = () => storeOf(other).expired("q", () => false);
    const ignore = () => undefined;
    t.teardown(storeOf(other).subscribe("q", { ready: ignore, leases: ignore, cancelled: ignore, schedules: ignore }));
    await expired();
    // PostgreSQL's sessions can still answer for a moment after their parent has died.
    await server.process.killAll();
    await t.rejects(expired(), { code: "store-away" });
    // The lease must end during the outage, because the grace period starts with the first poll after the restart.
    await sleep(3000);
    await server.process.restart();
    t.strictSame((await expired()).jobs, []);
    await until("the grace period has passed", async () => (await expired()).jobs.length === jobs.length);
  },
};

for (const kind of sampledKinds("MySQL").filter((kind) => new RegExp(process.env.AYES_JOB_STORES ?? "").test(kind))) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const server = await startSqlServer(t, kind);
    const cases = gateSample(Object.entries(CASES), { first: kind === "PostgreSQL" ? 0 : 1 });
    for (const [name, run] of cases) await t.test(name, (t) => run(t, server, kind));
  });
}

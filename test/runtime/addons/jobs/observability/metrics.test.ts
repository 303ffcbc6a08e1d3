/** `metrics()` in every engine, and while a database is unavailable. */

import { Pool } from "pg";
import { jobsIn } from "../../../../../runtime/addons/jobs/jobs.js";
import { runningKey } from "../../../../../runtime/addons/jobs/keys/layout.js";
import { recentOf } from "../../../../../runtime/addons/jobs/queue-status.js";
import { deferred } from "../../../../../runtime/async/deferred.js";
import { type Job, postgres, type Store } from "../../../../../runtime/client.js";
import { flatStore } from "../../../../contract/jobs/flat-store.js";
import { join, open } from "../../../../fixture.js";
import { gateSample } from "../../../../sample.js";
import { NO_POSTGRES, PostgresServer } from "../../../../servers/postgres-server.js";
import { t } from "../../../../tap.js";
import { readExposition, sumOf } from "../../../cluster/exposed.js";
import { DATABASES, SAMPLED_DATABASES } from "../joined.js";
import { everywhere, type Tried } from "../shops.js";
import { takeWarning } from "../warnings.js";

const HOUR_MS = 3_600_000;

async function read(app: Pick<Store, "metrics">): Promise<(name: string, ...labels: string[]) => number> {
  const exposed = readExposition(await app.metrics());
  return (name, ...labels) => sumOf(exposed, name, ...labels);
}

const jobsAndCommits: Tried = async (t, [app, other]) => {
  const queue = app.queue("mails");
  for (const id of ["done", "retry", "dead", "later", "cancelled"]) await queue.send(null, { id });
  await queue.drain(
    async (job) => {
      if (job.id === "retry") throw new Error("it broke");
      if (job.id === "dead") job.fail("it broke");
      if (job.id === "later") job.retryAfter(HOUR_MS);
      if (job.id === "cancelled") await other.queue("mails").cancel(job.id);
    },
    { backoffMs: HOUR_MS },
  );
  for (const id of ["retry", "dead"]) await takeWarning(`job ${id} of queue mails`);
  await queue.send(null);
  await other.queue("bills").drain(() => undefined);
  const [own, remote] = [await read(app), await read(other)];
  const states = ["ready", "delayed", "retrying", "waiting", "running", "failed"];
  t.strictSame(
    states.map((state) => remote(`ayes_jobs_${state}`, 'queue="mails"')),
    [1, 1, 1, 3, 0, 1],
    "another process reports the depth",
  );
  t.ok(remote("ayes_jobs_recent_done_per_second") > 0);
  for (const outcome of ["done", "retry", "dead-letter", "postponed", "discarded"])
    t.equal(own("ayes_job_attempts_total", 'queue="mails"', `outcome="${outcome}"`), 1, outcome);
  t.strictSame([own("ayes_job_duration_seconds_count"), own("ayes_job_wait_seconds_count")], [5, 5]);
  t.equal(remote("ayes_job_attempts_total"), 0, "attempts count only where they ran");

  const [hasRead, hasWritten] = [deferred(), deferred()];
  const losing = app.transaction(async (t) => {
    await t.get("stock");
    hasRead.resolve();
    await hasWritten.promise;
    t.put("stock", 2);
  });
  await hasRead.promise;
  await app.put("stock", 1);
  hasWritten.resolve();
  t.match(await losing, { outcome: "committed", attempts: 2 });
  const after = await read(app);
  const added = (label: string) => after("ayes_transactions_total", label) - own("ayes_transactions_total", label);
  t.equal(added('outcome="committed"'), 2);
  t.equal(added('reason="conflict"') + added('reason="check-failed"'), 1);
  t.equal(after("ayes_scrape_success", 'part="jobs"'), 1);
  t.match(await app.metrics(), /^ayes_transactions_in_doubt \d+$/m);
  t.equal(after("ayes_info"), 1);
};

everywhere(t, "queue depth, attempts, commits and conflicts", jobsAndCommits, {
  PostgreSQL: DATABASES.PostgreSQL,
  SQLite: DATABASES.SQLite,
});

t.test("lost and expired leases are counted", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });
  await app.send("mails", null, { id: "abandoned" });
  const store = flatStore(jobsIn(app));
  await store.claim({ queue: "mails", limit: 1, leaseMs: 1, isRenewed: false, allowsSuspects: true });
  await using _ = app.work("mails", () => undefined, { backoffMs: 0 });
  await app.queue("mails").result("abandoned");
  await takeWarning("job abandoned of queue mails");
  await app.send("bills", null, { id: "lost" });
  const losing = async ({ signal }: Job): Promise<void> => {
    await app.del(runningKey("bills", "lost"));
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
  };
  await app.queue("bills").drain(losing, { leaseMs: 500 });
  await takeWarning("lost its lease on job lost");
  const metric = await read(app);
  t.equal(metric("ayes_job_leases_expired_total", 'queue="mails"'), 1);
  t.equal(metric("ayes_job_leases_lost_total", 'queue="bills"'), 1);
});

t.test("keys beyond the rows that are examined count as delayed", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });
  await app.send("mails", null, { at: 1 });
  await Promise.all(Array.from({ length: 5100 }, () => app.send("mails", null, { delayMs: HOUR_MS })));
  t.match(await jobsIn(app).stats.read(), [{ queue: "mails", waiting: 5101, ready: 1, delayed: 5100, retrying: 0 }]);
});

t.test("a job that was done long ago is no throughput", async (t) => {
  t.strictSame(recentOf([{ ageMs: HOUR_MS / 2, keepMs: HOUR_MS, waitMs: 1, runMs: 1 }]), { donePerMinute: 0 });
});

const burst: Tried = async (t, [app]) => {
  const queue = app.queue("mails");
  // One transaction of etcd has room for only some dozen jobs.
  for (let sent = 0; sent < 1050; sent += 25) await queue.sendMany(Array.from({ length: 25 }, (_, data) => ({ data })));
  await queue.drain(() => undefined, { concurrency: 200 });
  t.match(await jobsIn(app).stats.read(), [{ recent: { donePerMinute: 210 } }]);
};

everywhere(
  t,
  "the throughput is that of five minutes, also for more jobs than the sample holds",
  burst,
  Object.fromEntries(gateSample(Object.entries(SAMPLED_DATABASES), { first: 1, outerStride: 2 })),
);

t.test("with join", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start({ max_prepared_transactions: 0 });
  const pool = new Pool(server.options).on("error", () => undefined);
  const app = await join({ db: postgres(pool) }, { log: () => undefined });
  t.teardown(() => pool.end());
  t.equal((await read(app))("ayes_scrape_success"), 2);
  t.match(
    (await pool.query("select to_regclass('ayes_keys') as found")).rows,
    [{ found: null }],
    "no table is created",
  );

  await app.send("mails", null);
  await pool.query(`insert into ayes_jobs (queue, id, state, attempt, priority, sent_at, due_at, stage, sort_rank, sort_at)
      select 'mails', n, 'waiting', 0, -1, 5, 5, 1, 1, 5 from generate_series(1, 49999) n`);
  const stats = await jobsIn(app).stats.read();
  t.match(stats, [{ ready: 50_000 }]);
  t.ok((stats[0]?.oldestMs ?? 0) > HOUR_MS, "the oldest job has a low priority");
  t.equal(await jobsIn(app).stats.read(), stats, "the counts of a long queue are reused");

  await server.stop();
  const metric = await read(app);
  t.equal(metric("ayes_scrape_success", 'part="in-doubt"'), 0, "a database that is down is reported");
  t.equal(metric("ayes_transactions_total", 'outcome="committed"'), 1, "the counters are still there");
  await app.close();
  await t.rejects(app.metrics(), { code: "closed" });
});

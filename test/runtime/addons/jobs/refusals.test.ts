/** Workers on a PostgreSQL that refuses their requests, and workers of many queues on one pool. */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import { until } from "../../../../cli/terminal/polling.js";
import { jobsOf, queuesOf } from "../../../../runtime/addons/jobs/inspection.js";
import { openSqlEngine } from "../../../../runtime/addons/sql/engine.js";
import { postgres, type ReturningStore } from "../../../../runtime/client.js";
import { EngineStore } from "../../../../runtime/transactions/store.js";
import { generous, join } from "../../../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { contains, type Test, t } from "../../../tap.js";
import { takeWarning, warningsWith } from "./warnings.js";

const server = NO_POSTGRES ? undefined : await PostgresServer.start();
t.teardown(() => server?.stop());

type Scene = { shop: ReturningStore; pool: Pool; admin: Pool };
let databases = 0;

/**
 * Joins a new database as a role that owns it and is no superuser.
 * Unless it `hasTable`, it uses the job store of clusters and etcd, whose requests only a database can refuse one by one.
 */
async function start(t: Test, hasTable = false): Promise<Scene> {
  databases += 1;
  const name = `shop${databases}`;
  const root = new Pool(server?.options);
  await root.query(`create role ${name} login`);
  await root.query(`create database ${name} owner ${name}`);
  await root.end();
  const admin = new Pool({ ...server?.options, database: name });
  const pool = new Pool({ ...server?.options, database: name, user: name });
  await join({ db: postgres(pool) }).then((first) => first.put("first", 1).then(() => first.close()));
  await admin.query("revoke create on schema public from pg_database_owner");
  const shop = await (hasTable ? join({ db: postgres(pool) }) : generous(withKeyJobs)(pool));
  t.teardown(async () => {
    await shop.close();
    await Promise.all([pool.end(), admin.end()]);
  });
  return { shop, pool, admin };
}

async function withKeyJobs(pool: Pool): Promise<ReturningStore> {
  const engine = await openSqlEngine({ db: postgres(pool) }, {});
  delete engine.capabilities.jobStore;
  return new EngineStore(engine);
}

/** Makes the database refuse the rows of `ayes_keys` whose text, with key and value, matches a pattern. */
async function refuseRows(
  admin: Pool,
  event: "insert or update" | "delete",
  pattern: string,
  message: string,
): Promise<void> {
  const row = event === "delete" ? "old" : "new";
  await admin.query(`
    create function refuse() returns trigger language plpgsql set bytea_output = 'escape' as $$ begin
      if ${row}::text ~ '${pattern}' then raise exception '${message}' using errcode = 'check_violation'; end if;
      return ${row};
    end $$;
    create trigger refuse before ${event} on ayes_keys for each row execute function refuse()`);
}

t.test("claims that are refused cause one warning, and back off", { skip: NO_POSTGRES }, async (t) => {
  const { shop, pool, admin } = await start(t);
  const queues = ["mails", "bills", "reports"];
  for (const queue of queues) await shop.send(queue, 1);
  await admin.query(`revoke insert, update, delete on ayes_keys from shop${databases}`);
  let done = 0;
  for (const queue of queues) shop.work(queue, () => (done += 1));
  await until("the refusal is reported", () => warningsWith("permission denied").length > 0);
  let requests = 0;
  pool.on("acquire", () => (requests += 1));
  const startedAt = performance.now();
  await sleep(2000);
  t.ok(requests / (performance.now() - startedAt) < 0.05, `${requests} requests are fewer than 50 a second`);
  t.match(warningsWith("permission denied"), { length: 1, 0: /^jobs of queue \w+ cannot be claimed: .*ayes_keys/ });
  await admin.query(`grant all on ayes_keys to shop${databases}`);
  await until("the workers recover", () => done === queues.length);
});

t.test("in the job table, refused claims and heartbeats are reported", { skip: NO_POSTGRES }, async (t) => {
  const { shop, admin } = await start(t, true);
  const role = `shop${databases}`;
  await shop.send("invoices", 1, { id: "a" });
  await admin.query(`revoke update on ayes_jobs from ${role}; revoke insert on ayes_job_leases from ${role}`);
  const invoices = shop.queue("invoices");
  await t.rejects(
    invoices.drain(() => undefined),
    { message: /permission denied for table ayes_jobs/ },
  );
  t.match(await takeWarning("denied for table ayes_jobs"), /^jobs of queue invoices cannot be claimed/);
  await admin.query(`grant update on ayes_jobs to ${role}`);
  await invoices.drain(() => takeWarning("denied for table ayes_job_leases"));
  t.match(await invoices.result("a"), /^the heartbeat of this process cannot be written/);
});

t.test("a dropped table is reported", { skip: NO_POSTGRES }, async (t) => {
  const { shop, admin } = await start(t);
  await admin.query("alter table ayes_keys rename to elsewhere");
  shop.work("mails", () => undefined);
  t.match(await takeWarning("ayes_keys"), /keeps retrying/);
});

t.test("a heartbeat that is refused is reported", { skip: NO_POSTGRES }, async (t) => {
  const { shop, admin } = await start(t);
  await shop.send("mails", 1);
  // The claim writes the first heartbeat, so the refusals begin after it.
  shop.work("mails", async () => {
    await refuseRows(admin, "insert or update", "^[^{]*program", "no heartbeats");
    await until("the refusal is reported", () => warningsWith("no heartbeats").length > 0);
  });
  await until("the refusal is reported", () => warningsWith("no heartbeats").length > 0);
  t.match(warningsWith("no heartbeats")[0], /^the heartbeat of this process cannot be written/);
});

t.test("a completion that is refused is reported and retried", { skip: NO_POSTGRES }, async (t) => {
  const { shop, admin } = await start(t);
  await refuseRows(admin, "delete", "running", "no completions");
  await shop.send("mails", 1);
  let runs = 0;
  shop.work("mails", () => (runs += 1));
  t.match(await takeWarning("no completions"), /^the result of a job of queue mails cannot be recorded/);
  await admin.query("drop trigger refuse on ayes_keys");
  await until("the job is done", async () => (await queuesOf(shop)).length === 0);
  t.equal(runs, 1);
});

t.test("a failure is recorded although the database refuses its text", { skip: NO_POSTGRES }, async (t) => {
  const { shop, admin } = await start(t);
  // The second alternative is the same text as bytes.
  await refuseRows(admin, "insert or update", "price in (€|.{1,4}342)|forbidden", "no such text");
  const cases = [
    { queue: "euro", thrown: "price in €", stored: /^price in \\u20ac$/ },
    { queue: "word", thrown: "forbidden word", stored: /refused to store the text/ },
  ];
  for (const { queue, thrown, stored } of cases) {
    shop.work(queue, () => Promise.reject(thrown), { maxAttempts: 1 });
    await shop.send(queue, 1);
    t.match(await takeWarning(`of queue ${queue} failed`), contains(thrown), "the warning has the original text");
    t.match(await jobsOf(shop, queue, 1), [{ state: "failed", error: stored }]);
  }
});

t.test("many queues do not flood the pool", { skip: NO_POSTGRES }, async (t) => {
  const { shop, pool } = await start(t, true);
  const queues = Array.from({ length: 150 }, (_, index) => `tenant-${index}`);
  await shop.transaction((t) => queues.map((queue) => t.send(queue, 1)));
  let mostWaiting = 0;
  pool.on("acquire", () => {
    mostWaiting = Math.max(mostWaiting, pool.waitingCount);
  });
  t.equal((await queuesOf(shop)).length, queues.length);
  let started = 0;
  // All jobs end at the same moment, so their completions compete too.
  const handler = async (): Promise<void> => {
    started += 1;
    await until("all jobs are running", () => started >= queues.length);
  };
  const workers = queues.map((queue) => shop.work(queue, handler));
  await until("all jobs are running", () => started >= queues.length);
  await Promise.all(workers.map((worker) => worker.close()));
  t.same(await queuesOf(shop), []);
  t.ok(mostWaiting < 50, `at most ${mostWaiting} requests waited for a connection`);
});

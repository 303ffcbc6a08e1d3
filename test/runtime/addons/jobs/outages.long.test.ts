/** A living worker loses no attempt and no result when answers are lost, a table is locked, or the database is down for long. */

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, Pool } from "pg";
import { until } from "../../../../cli/terminal/polling.js";
import { postgres } from "../../../../runtime/client.js";
import { freePorts } from "../../../contract/ports.js";
import { defaultDeadlines, GENEROUS } from "../../../fixture.js";
import { timeLimit } from "../../../limits.js";
import { BreakpointProxy } from "../../../servers/breakpoint-proxy.js";
import { EtcdProxy } from "../../../servers/etcd-proxy.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { type Test, t } from "../../../tap.js";
import "./warnings.js";

async function joined(t: Test, options: object) {
  const pool = new Pool(options);
  const app = await defaultDeadlines.join({ db: postgres(pool) }, { aborts: "throw" });
  t.teardown(() => app.close({ deadlineMs: 0 }).then(() => pool.end()));
  return { pool, queue: app.queue<number>("mails") };
}

/** Two instances, the first of them behind a proxy. */
async function twoInstances(t: Test) {
  const server = await PostgresServer.start({ max_prepared_transactions: 0 });
  const proxy = await BreakpointProxy.to(server.socketPath);
  t.teardown(() => server.stop().then(() => proxy.close()));
  const { queue: direct } = await joined(t, server.options);
  const { queue: proxied } = await joined(t, { ...server.options, ...proxy.options });
  return { proxy, direct, proxied };
}

for (const fault of ["cut", "stall"] as const) {
  t.test(
    `the answer to a claim is lost (${fault}), while another worker checks the leases`,
    { skip: NO_POSTGRES },
    async (t) => {
      const { proxy, direct, proxied } = await twoInstances(t);
      const id = await direct.send(1);
      proxy.sequence = [
        { statement: /_ayes_claim_|ayes_claim_\w+\(\$/, moment: "after", action: (connection) => connection[fault]() },
      ];
      proxied.work((job) => job.attempt, { maxAttempts: 1, leaseMs: 5000 });
      await until("the claim has committed", async () => (await direct.get(id))?.startedAt !== undefined);
      direct.work((job) => job.attempt, { maxAttempts: 1 });
      t.equal(await direct.result(id, GENEROUS), 1);
      t.same(proxy.sequence, []);
    },
  );
}

t.test("the answer to a claim is lost in etcd, which then stays unreachable", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  const { proxy, url } = await EtcdProxy.before(server.url());
  t.teardown(() => server.stop().then(() => proxy.close()));
  const app = await defaultDeadlines.connect(url, { aborts: "throw" });
  t.teardown(() => app.close());
  const queue = app.queue("mails");
  const id = await queue.send(1);
  let isLost = false;
  proxy.fault = ({ steps }) => {
    if (isLost) return { trouble: "cut", isLate: false };
    isLost = steps.some((step) => step.startsWith("remove") && step.includes(id));
    return isLost ? { trouble: "cut", isLate: true } : undefined;
  };
  queue.work((job) => job.attempt, { maxAttempts: 1 });
  await until("the claim has committed", () => isLost);
  await sleep(15_000);
  proxy.fault = () => undefined;
  t.equal(await queue.result(id, GENEROUS), 1);
});

t.test("a result outlasts a long outage", { skip: NO_POSTGRES }, async (t) => {
  const { proxy, direct, proxied } = await twoInstances(t);
  const { rule } = proxy;
  const id = await direct.send(1);
  const worker = proxied.work(
    () => {
      proxy.rule = ({ cut }) => ({ request: cut });
      proxy.cut();
      return "kept";
    },
    { maxAttempts: 1 },
  );
  await sleep(35_000);
  t.match(worker.health(), { ok: false, why: /cannot claim jobs/ });
  proxy.rule = rule;
  t.equal(await direct.result(id, GENEROUS), "kept");
  await until("the worker is healthy again", () => worker.health().ok);
});

t.test("a drain takes over from a worker that has stopped", { skip: NO_POSTGRES }, async (t) => {
  const { proxy, direct, proxied } = await twoInstances(t);
  const { rule } = proxy;
  const options = { globalConcurrency: 1, backoffMs: 0, leaseMs: 3000 };
  await Promise.all([1, 2].map((n) => direct.send(n)));
  proxied.work((job) => once(job.signal, "abort"), options);
  await until("a job runs", async () => (await direct.counts()).running === 1);
  proxy.rule = ({ cut }) => ({ request: cut });
  proxy.cut();
  t.same(await direct.drain(() => undefined, options), { done: 2, failed: 0 });
  proxy.rule = rule;
});

t.test("a session that waits for a locked table is ended before it is replaced", { skip: NO_POSTGRES }, async (t) => {
  const [port = 0] = await freePorts(1);
  const server = await PostgresServer.start({ listen_addresses: "127.0.0.1", port });
  const options = { ...server.options, host: "127.0.0.1", port };
  const admin = new Client(options);
  await admin.connect();
  t.teardown(() => admin.end().then(() => server.stop()));
  const { pool, queue } = await joined(t, { ...options, max: 2 });
  queue.work((job) => job.data);
  await queue.result(await queue.send(1));
  await admin.query("begin; lock table ayes_jobs");
  const seen = new Set<number>();
  let most = 0;
  const inTime = timeLimit("five sessions have waited for the table");
  while (seen.size < 5 && inTime()) {
    const { rows } = await admin.query("select pid from pg_locks where not granted");
    for (const { pid } of rows) seen.add(pid);
    most = Math.max(most, rows.length);
    await sleep(200);
  }
  t.ok(most <= 3, `at most the pool and the reserved connection wait, and ${most} did`);
  t.equal((await pool.query("select 1")).rowCount, 1, "the application can use its pool");
  await admin.query("commit");
  t.equal(await queue.result(await queue.send(2), GENEROUS), 2);
});

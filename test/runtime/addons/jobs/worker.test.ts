/** Workers on the job table: claims ahead, and endings that cannot be written at once because a transaction has locked the row. */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import { poll, until } from "../../../../cli/terminal/polling.js";
import { jobsIn } from "../../../../runtime/addons/jobs/jobs.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { postgres } from "../../../../runtime/client.js";
import { flatStore } from "../../../contract/jobs/flat-store.js";
import { join } from "../../../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { t } from "../../../tap.js";
import { takeWarning } from "./warnings.js";

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const pool = new Pool(server.options);
  const app = await join({ db: postgres(pool) });
  const client = await pool.connect();
  t.teardown(async () => {
    client.release(true);
    await app.close();
    await pool.end();
    await server.stop();
  });
  const lock = (id: string) => client.query(`begin; select from ayes_jobs where id = '${id}' for update`);

  await t.test("jobs that were claimed ahead go back when the handlers become slow", async (t) => {
    const queue = app.queue("ahead");
    await app.transaction((t) => Array.from({ length: 2000 }, (_, number) => t.send(queue, number)));
    const gate = deferred();
    const attempts: number[] = [];
    const running = { now: 0, most: 0 };
    const handler = async ({ attempt }: { attempt: number }) => {
      running.now += 1;
      running.most = Math.max(running.most, running.now);
      await (attempts.push(attempt) > 1500 ? gate.promise : undefined);
      running.now -= 1;
    };
    const draining = queue.drain(handler, { concurrency: 4 });
    await until("the slow jobs have started", () => attempts.length === 1504);
    const counts = await poll(
      () => queue.counts(),
      ({ running }) => running === 4,
    );
    t.match(counts, { running: 4, done: 1500, ready: 496 });
    gate.resolve();
    t.same(await draining, { done: 2000, failed: 0 });
    t.same([attempts.length, new Set(attempts).size, running.most], [2000, 1, 4]);
    const { rows } = await pool.query(
      "select count(*) as size from ayes_jobs where queue = 'ahead' group by started_at order by 1 desc",
    );
    t.ok(Number(rows[0].size) >= 12, "a claim has taken more jobs than the worker has slots");
  });

  await t.test("close stops waiting soon after its deadline", async (t) => {
    const started = deferred();
    await app.send("stuck", 1, { id: "stuck" });
    const worker = app.work("stuck", () => new Promise(() => started.resolve()));
    await started.promise;
    await lock("stuck");
    await worker.close({ deadlineMs: 0 });
    t.match(await takeWarning("queue stuck"), /close\(\) stopped waiting.*1 left/);
    await client.query("rollback");
  });

  await t.test("a suspect starts only when the end of the previous suspect is recorded", async (t) => {
    const queue = app.queue("suspects");
    const store = flatStore(jobsIn(app));
    for (const id of ["first", "second"]) await queue.send(null, { id });
    const request = { queue: queue.name, limit: 2, leaseMs: 8000, isRenewed: false, allowsSuspects: true };
    const crash = { kind: "failed", keepMs: 0, error: "crash", retryMs: 0, crash: { isSuspect: true } } as const;
    await store.finish((await store.claim(request)).jobs.map((job) => ({ ...crash, job })));
    let unlocked: Promise<unknown> | undefined;
    const seen = deferred<number>();
    await using _ = queue.work(
      async ({ id }) => {
        if (unlocked) return seen.resolve((await queue.counts()).done);
        await lock(id);
        unlocked = sleep(1500).then(() => client.query("rollback"));
      },
      { concurrency: 1 },
    );
    t.equal(await seen.promise, 1);
    await unlocked;
  });
});

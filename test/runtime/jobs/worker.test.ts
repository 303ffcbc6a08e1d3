/** A worker whose endings cannot be written at once, because a transaction has locked the job's row. */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import t from "tap";
import { deferred } from "../../../runtime/async/deferred.js";
import { join, postgres } from "../../../runtime/client.js";
import { jobsIn } from "../../../runtime/jobs/jobs.js";
import { NO_POSTGRES, PostgresServer } from "../../servers/postgres-server.js";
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
    const { store } = jobsIn(app);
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

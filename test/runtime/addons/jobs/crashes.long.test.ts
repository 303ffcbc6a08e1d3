/** Workers that die or freeze: their jobs move on, both sides say so, and a job that kills its process fails alone. */

import { Pool } from "pg";
import { until } from "../../../../cli/terminal/polling.js";
import { postgres, type ReturningStore } from "../../../../runtime/client.js";
import { Child } from "../../../crash/kill-loop.js";
import { join } from "../../../fixture.js";
import { gateSample, sample } from "../../../sample.js";
import { NO_ETCD } from "../../../servers/etcd-server.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { type Test, t } from "../../../tap.js";
import { inCluster, inEtcd } from "./shops.js";
import { takeWarning } from "./warnings.js";

const WORKER = new URL("./crashing-worker.js", import.meta.url);
const LEASE_MS = "1500";

async function poison(t: Test, app: ReturningStore, url: string): Promise<void> {
  const queue = app.queue("pictures");
  await app.transaction((t) => ["a", "b", "poison", "c"].map((id) => t.send(queue, id, { id })));
  let [child, isOver] = [new Child(WORKER, [url, queue.name, LEASE_MS]), false];
  const restarting = (async () => {
    for (await child.exited; !isOver; await child.exited) child = new Child(WORKER, [url, queue.name, LEASE_MS]);
  })();
  await until("all jobs have ended", async () => {
    const { done, failed } = await queue.counts();
    return done + failed === 4;
  });
  isOver = true;
  await Promise.all([child.kill(), restarting]);
  t.match(await queue.list({ state: "failed" }), { length: 1, 0: { id: "poison", attempt: 2, error: /lease/ } });
}

async function frozen(t: Test, app: ReturningStore, url: string): Promise<void> {
  const queue = app.queue("reports");
  await queue.send("frozen", { id: "report" });
  const child = new Child<string>(WORKER, [url, queue.name, LEASE_MS]);
  await until("the job has started", () => child.lines.includes("started"));
  child.signal("SIGSTOP");
  await using _ = queue.work((job) => job.attempt, { backoffMs: 0 });
  t.equal(await queue.result("report"), 2);
  t.match(await takeWarning("job report of queue reports"), /lease on the job expired/);
  child.signal("SIGCONT");
  await until("the first worker has noticed", () => child.lines.includes("aborted abandoned"));
  t.ok((await child.kill()).lines.includes("job-lease-lost"));
}

async function inPostgres() {
  const server = await PostgresServer.start();
  const pool = new Pool(server.options);
  const app = await join({ db: postgres(pool) });
  const close = async () => {
    await app.close();
    await pool.end();
    await server.stop();
  };
  return { programs: [app] as const, url: JSON.stringify(server.options), close };
}

const ENGINES = [
  ["a cluster", inCluster, false],
  ["etcd", inEtcd, NO_ETCD],
  ["PostgreSQL", inPostgres, NO_POSTGRES],
] as const;

t.jobs = ENGINES.length;
for (const [name, start, skip] of gateSample([...sample(ENGINES.slice(0, 2)), ENGINES[2]], { outerStride: 2 })) {
  t.test(`in ${name}`, { skip }, async (t) => {
    const { programs, url, close } = await start();
    t.teardown(close);
    await t.test("a job that kills its process", (t) => poison(t, programs[0], url));
    await t.test("a frozen worker", (t) => frozen(t, programs[0], url));
  });
}

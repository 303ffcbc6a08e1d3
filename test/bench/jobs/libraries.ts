/**
 * The job queues that are compared, behind one interface. pg-boss and Graphile Worker are installed in `test/examples/projects`, and
 * are tuned for throughput as their manuals advise.
 */

import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Pool, type PoolClient, type PoolConfig } from "pg";
import { connect, join, postgres, type Store } from "../../../runtime/client.js";
import { compact } from "../../../runtime/support/defined-properties.js";
import { EMPTY, inBulks, queuesOf, type Workload } from "./workloads.js";

export const PROJECTS = fileURLToPath(new URL("../../../../test/examples/projects/", import.meta.url));
export const requirePeer = createRequire(`${PROJECTS}package.json`);
export const INSERT_ORDER = "insert into orders (number) values ($1)";
export const [QUEUE = ""] = queuesOf(EMPTY);
/** About as many jobs as a worker of Ayes claims ahead. */
const LOCAL_QUEUE = 500;

export type Library = {
  /** Adds a backlog. */
  fill(workload: Workload): Promise<void>;
  /** Commits an order together with its job. */
  order(): Promise<unknown>;
  /** Sends a job in a commit of its own. */
  send(): Promise<unknown>;
  /** Starts a worker, and resolves with the function that stops it. */
  work(handler: () => void, workload: Workload): Promise<() => Promise<unknown>>;
  close(): Promise<unknown>;
};

export type LibraryName = keyof typeof LIBRARIES;
export const LIBRARIES = { Ayes: ayes, "pg-boss": pgBoss, "Graphile Worker": graphileWorker, cluster };

export async function inTransaction(pool: Pool, work: (client: PoolClient) => Promise<unknown>): Promise<void> {
  const client = await pool.connect();
  await client.query("begin");
  await client.query(INSERT_ORDER, [7]);
  await work(client);
  await client.query("commit");
  client.release();
}

function ofAyes(app: Store): Library {
  return {
    fill: (workload) =>
      inBulks(workload, (jobs) =>
        app.transaction((t) => jobs.map(({ queue, data, ...options }) => t.send(queue, data, options))),
      ),
    order: () => app.send(QUEUE, { order: 7 }),
    send: () => app.send(QUEUE, { order: 7 }),
    async work(handler, workload) {
      const { concurrency, globalConcurrency, keepMs } = workload;
      const options = compact({ concurrency, globalConcurrency, keepMs });
      const workers = queuesOf(workload).map((queue) => app.work(queue, handler, options));
      return () => Promise.all(workers.map((worker) => worker.close()));
    },
    close: () => app.close(),
  };
}

async function cluster({ host = "" }: PoolConfig): Promise<Library> {
  return ofAyes(await connect(host, { aborts: "throw" }));
}

async function ayes(options: PoolConfig): Promise<Library> {
  const pool = new Pool(options);
  const app = await join({ db: postgres(pool, { schema: "ayes" }) }, { aborts: "throw" });
  return {
    ...ofAyes(app),
    async work(handler, workload) {
      if (!workload.writesRow) return ofAyes(app).work(handler, workload);
      return app.work(
        String(queuesOf(workload)),
        (job) => job.transaction(async (t) => void (await (await t.join("db")).query(INSERT_ORDER, [7]))).then(handler),
        { concurrency: workload.concurrency },
      ).close;
    },
    order: () =>
      app.transaction(async (t) => {
        await (await t.join("db")).query(INSERT_ORDER, [7]);
        t.send(QUEUE, { order: 7 });
      }),
    close: () => app.close().then(() => pool.end()),
  };
}

async function pgBoss(options: PoolConfig): Promise<Library> {
  const pool = new Pool(options);
  const boss = new (requirePeer("pg-boss").PgBoss)({
    ...options,
    useListenNotify: true,
    supervise: false,
    schedule: false,
  });
  boss.on("error", console.error);
  await boss.start();
  return {
    async fill(workload) {
      // An id deduplicates only under a policy.
      const policy = workload.groups ? "key_strict_fifo" : workload.hasIds ? "exclusive" : "standard";
      const shared = workload.globalConcurrency && { group: { id: "all" } };
      for (const queue of queuesOf(workload)) await boss.createQueue(queue, { notify: true, policy });
      await inBulks(workload, (jobs, queue) =>
        boss.insert(
          queue,
          jobs.map(({ data, id, group }) => ({ data, singletonKey: id ?? group, ...shared })),
        ),
      );
    },
    order: () => inTransaction(pool, (client) => boss.send(QUEUE, { order: 7 }, within(client))),
    send: () => boss.send(QUEUE, { order: 7 }),
    async work(handler, workload) {
      if (workload.writesRow || workload.groups || workload.globalConcurrency)
        return fetchInLoop(boss, pool, handler, workload);
      const tuning = { batchSize: workload.concurrency, burstWhenBatchFull: true, pollingIntervalSeconds: 0.5 };
      for (const queue of queuesOf(workload))
        await boss.work(queue, tuning, async (jobs: unknown[]) => void jobs.map(handler));
      return () => Promise.all(queuesOf(workload).map((queue) => boss.offWork(queue, { wait: true })));
    },
    close: () => boss.stop({ graceful: false }).then(() => pool.end()),
  };
}

function within(client: PoolClient): object {
  return { db: { executeSql: (text: string, values: unknown[]) => client.query(text, values) } };
}

type Boss = Record<"fetch" | "complete", (...given: unknown[]) => Promise<{ id: string }[]>>;

/** The worker of pg-boss would wait for its next poll after a batch that is not full. */
function fetchInLoop(boss: Boss, pool: Pool, handler: () => void, workload: Workload): () => Promise<void> {
  const [queue] = queuesOf(workload);
  const options = compact({ batchSize: workload.concurrency, groupConcurrency: workload.globalConcurrency });
  const withRow = (id: string) =>
    inTransaction(pool, (client) => boss.complete(queue, id, null, within(client))).then(handler);
  let isStopped = false;
  const looping = (async () => {
    while (!isStopped) {
      const ids = (await boss.fetch(queue, options)).map(({ id }) => id);
      if (ids.length === 0) await sleep(1);
      else if (workload.writesRow) await Promise.all(ids.map(withRow));
      else await boss.complete(queue, ids).then(() => ids.map(handler));
    }
  })();
  return () => {
    isStopped = true;
    return looping;
  };
}

async function graphileWorker(options: PoolConfig): Promise<Library> {
  const { Logger, makeWorkerUtils, run } = requirePeer("graphile-worker");
  const pgPool = new Pool(options)
    .on("error", console.error)
    .on("connect", (client) => client.on("error", console.error));
  const shared = { pgPool, logger: new Logger(() => () => undefined) };
  const utils = await makeWorkerUtils(shared);
  await utils.migrate();
  return {
    fill: (workload) =>
      inBulks(workload, (jobs) =>
        utils.addJobs(jobs.map(({ queue, data, id }) => ({ identifier: queue, payload: data, jobKey: id }))),
      ),
    order: () =>
      inTransaction(pgPool, (client) =>
        client.query("select graphile_worker.add_job($1, $2)", [QUEUE, '{"order": 7}']),
      ),
    send: () => utils.addJob(QUEUE, { order: 7 }),
    async work(handler, workload) {
      const worker = { localQueue: { size: LOCAL_QUEUE }, completeJobBatchDelay: 0, failJobBatchDelay: 0 };
      const taskList = Object.fromEntries(queuesOf(workload).map((queue) => [queue, async () => handler()]));
      const runner = await run({
        ...shared,
        concurrency: workload.concurrency * (workload.queues ?? 1),
        noHandleSignals: true,
        preset: { worker },
        taskList,
      });
      return () => runner.stop();
    },
    close: () => Promise.resolve(utils.release()).then(() => pgPool.end()),
  };
}

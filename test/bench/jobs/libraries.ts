/**
 * The job queues that are compared, behind one interface. pg-boss and Graphile Worker are installed in `test/examples/projects`, need
 * Node 22.18 or newer, and are tuned for throughput as their manuals advise.
 */

import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";
import { Pool, type PoolClient, type PoolConfig } from "pg";
import { connect, join, postgres, type ThrowingStore } from "../../../runtime/client.js";

export const PROJECTS = fileURLToPath(new URL("../../../../test/examples/projects/", import.meta.url));
export const requirePeer = createRequire(`${PROJECTS}package.json`);
export const CONCURRENCY = 32;
export const INSERT_ORDER = "insert into orders (number) values ($1)";
const QUEUE = "mails";
/** The number of jobs that one call inserts while a backlog is built. */
const BULK = 2000;

export type Library = {
  /** Adds a backlog. */
  fill(count: number): Promise<void>;
  /** Commits an order together with its job. */
  order(): Promise<unknown>;
  /** Starts a worker, and resolves with the function that stops it. */
  work(handler: () => void, queue?: string): Promise<() => Promise<unknown>>;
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

async function inBulks(count: number, insert: (orders: { order: number }[]) => Promise<unknown>): Promise<void> {
  for (let done = 0; done < count; done += BULK) {
    await insert(Array.from({ length: Math.min(BULK, count - done) }, (_, index) => ({ order: done + index })));
  }
}

function ofAyes(app: ThrowingStore): Library {
  return {
    fill: (count) => inBulks(count, (orders) => app.transaction((t) => orders.map((data) => t.send(QUEUE, data)))),
    order: () => app.send(QUEUE, { order: 7 }),
    work: async (handler, queue = QUEUE) => app.work(queue, handler, { concurrency: CONCURRENCY }).close,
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
  await boss.createQueue(QUEUE, { notify: true });
  return {
    fill: (count) =>
      inBulks(count, (orders) =>
        boss.insert(
          QUEUE,
          orders.map((data) => ({ data })),
        ),
      ),
    order: () =>
      inTransaction(pool, (client) => {
        const db = { executeSql: (text: string, values: unknown[]) => client.query(text, values) };
        return boss.send(QUEUE, { order: 7 }, { db });
      }),
    async work(handler) {
      const tuning = { batchSize: CONCURRENCY, burstWhenBatchFull: true, pollingIntervalSeconds: 0.5 };
      await boss.work(QUEUE, tuning, async (jobs: unknown[]) => {
        for (const _ of jobs) handler();
      });
      return () => boss.offWork(QUEUE, { wait: true });
    },
    close: () => boss.stop({ graceful: false }).then(() => pool.end()),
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
    fill: (count) =>
      inBulks(count, (orders) => utils.addJobs(orders.map((payload) => ({ identifier: QUEUE, payload })))),
    order: () =>
      inTransaction(pgPool, (client) =>
        client.query("select graphile_worker.add_job($1, $2)", [QUEUE, '{"order": 7}']),
      ),
    async work(handler) {
      const worker = { localQueue: { size: CONCURRENCY + 1 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 };
      const taskList = { [QUEUE]: async () => handler() };
      const runner = await run({
        ...shared,
        concurrency: CONCURRENCY,
        noHandleSignals: true,
        preset: { worker },
        taskList,
      });
      return () => runner.stop();
    },
    close: () => Promise.resolve(utils.release()).then(() => pgPool.end()),
  };
}

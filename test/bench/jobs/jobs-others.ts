/**
 * Libraries for jobs, each tuned for throughput: those of `test/examples/projects`, where `npm ci` installs them. Their newest
 * versions that run on Node 20.
 */

import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Pool, PoolClient, PoolConfig } from "pg";
import type { RedisServer } from "../../servers/redis-server.js";

const PROJECTS = fileURLToPath(new URL("../../../../test/examples/projects/package.json", import.meta.url));
const AT_ONCE = 64;

/** Sends jobs, and tells of each that was worked. */
export type Jobs = { send(order: number): Promise<unknown>; close(): Promise<unknown> };

/** Undefined where the libraries are not installed. */
export function others() {
  const require = createRequire(PROJECTS);
  try {
    return {
      PgBoss: require("pg-boss") as new (options: object) => Boss,
      graphile: require("graphile-worker") as { run(options: object): Promise<{ stop(): Promise<void> }> },
      bull: require("bullmq") as { Queue: new (name: string, options: object) => Bull; Worker: BullWorker },
    };
  } catch {
    console.error(`jobs are not measured beside those of others: npm ci --prefix ${join(PROJECTS, "..")}`);
    return undefined;
  }
}

export type Others = NonNullable<ReturnType<typeof others>>;

type Boss = {
  on(event: "error", hear: (error: Error) => void): void;
  start(): Promise<unknown>;
  stop(options: object): Promise<unknown>;
  createQueue(name: string): Promise<unknown>;
  send(name: string, data: object, options: object): Promise<unknown>;
  work(name: string, options: object, handler: (jobs: readonly unknown[]) => Promise<void>): Promise<string>;
  notifyWorker(id: string): void;
};
type Bull = { add(name: string, data: object, options: object): Promise<unknown>; close(): Promise<unknown> };
type BullWorker = new (
  name: string,
  work: () => Promise<void>,
  options: object,
) => { waitUntilReady(): Promise<unknown>; close(): Promise<unknown> };

async function order(pool: Pool, insert: string, number: number, send: (client: PoolClient) => Promise<unknown>) {
  const client = await pool.connect();
  await client.query("begin");
  await client.query(insert, [number]);
  await send(client);
  await client.query("commit");
  client.release();
}

/** It hears of no job by itself: so whoever sends one tells its worker. */
export async function pgBoss(
  { PgBoss }: Others,
  { pool, options, insert }: { pool: Pool; options: PoolConfig; insert: string },
  done: () => void,
): Promise<Jobs> {
  const boss = new PgBoss({ ...options, max: 10, supervise: false, schedule: false });
  boss.on("error", console.error);
  await boss.start();
  await boss.createQueue("mails");
  const worker: string = await boss.work("mails", { batchSize: AT_ONCE, pollingIntervalSeconds: 0.5 }, async (jobs) => {
    for (const _ of jobs) done();
    boss.notifyWorker(worker);
  });
  return {
    async send(number) {
      await order(pool, insert, number, (client) => {
        const db = { executeSql: (text: string, values: unknown[]) => client.query(text, values) };
        return boss.send("mails", { order: number }, { db });
      });
      boss.notifyWorker(worker);
    },
    close: () => boss.stop({ graceful: false }),
  };
}

export async function graphileWorker(
  { graphile }: Others,
  { pool, insert }: { pool: Pool; insert: string },
  done: () => void,
): Promise<Jobs> {
  const silent = () => () => undefined;
  const { Logger } = createRequire(PROJECTS)("graphile-worker") as { Logger: new (make: () => () => void) => object };
  const runner = await graphile.run({
    pgPool: pool,
    concurrency: AT_ONCE,
    noHandleSignals: true,
    logger: new Logger(silent),
    taskList: { mails: async () => done() },
  });
  return {
    send: (number) =>
      order(pool, insert, number, (client) => {
        return client.query("select graphile_worker.add_job('mails', $1)", [JSON.stringify({ order: number })]);
      }),
    close: () => runner.stop(),
  };
}

export async function bullMq(
  { bull: { Queue, Worker } }: Others,
  { port }: RedisServer,
  done: () => void,
): Promise<Jobs> {
  const connection = { host: "127.0.0.1", port, maxRetriesPerRequest: null };
  const queue = new Queue("mails", { connection });
  const worker = new Worker("mails", async () => done(), { connection, concurrency: AT_ONCE });
  await worker.waitUntilReady();
  return {
    send: (number) => queue.add("mail", { order: number }, { removeOnComplete: true }),
    async close() {
      await worker.close();
      await queue.close();
    },
  };
}

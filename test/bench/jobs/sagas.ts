/** Sagas of three steps on one PostgreSQL: in turn with the same three transactions in DBOS, and next to 100,000 sleeping jobs. */

import { Pool, type PoolConfig } from "pg";
import { eachOf } from "../../../runtime/async/each-of.js";
import { join, postgres } from "../../../runtime/client.js";
import { NO_POSTGRES } from "../../servers/postgres-server.js";
import { type Row, ratio } from "../applications.js";
import { median } from "../median.js";
import { startServer } from "./jobs.js";
import { INSERT_ORDER, requirePeer } from "./libraries.js";

const STEPS = ["reserve", "charge", "ship"];
const SAGAS = 500;
const WARM_UP_TURNS = 6;
const CONCURRENCY = 10;
const SLEEPERS = 100_000;
const BULK = 1000;

/** `run` starts these sagas, and resolves when all have ended. */
type Runner = { run(orders: number[]): Promise<unknown>; close(): Promise<unknown> };

function numbers(count: number): number[] {
  return Array.from({ length: count }, (_, number) => number);
}

/** Each saga is sent in a commit of its own, and each step stores a compensation. */
async function ayes(options: PoolConfig, sleepers = 0): Promise<Runner> {
  const pool = new Pool(options);
  const app = await join({ db: postgres(pool, { schema: "ayes" }) }, { aborts: "throw" });
  const checkout = app.queue<number>("checkout");
  for (let sent = 0; sent < sleepers; sent += BULK) {
    await app.transaction((t) => void numbers(BULK).map((order) => t.send(checkout, order)));
    await checkout.drain((job) => job.sleep("a day", 86_400_000), { concurrency: 2 * CONCURRENCY });
  }
  const run = async (orders: number[]) => {
    await eachOf(orders, CONCURRENCY, (order) => checkout.send(order));
    const { done } = await checkout.drain(
      async ({ data, step }) => {
        for (const name of STEPS) {
          const undo = { queue: "undo", data };
          await step(name, async (t) => void (await (await t.join("db")).query(INSERT_ORDER, [data])), { undo });
        }
      },
      { concurrency: CONCURRENCY },
    );
    if (done !== orders.length) throw new Error(`only ${done} of ${orders.length} sagas are done`);
  };
  return { run, close: () => app.close().then(() => pool.end()) };
}

/** Workflows are called directly, which is faster in DBOS than its queues. */
async function dbos(options: PoolConfig): Promise<Runner> {
  const { DBOS } = requirePeer("@dbos-inc/dbos-sdk");
  const { PostgresDataSource } = requirePeer("@dbos-inc/postgres-datasource");
  const { host = "", user, database } = options;
  await PostgresDataSource.initializeDBOSSchema({ host, user, database });
  const source = new PostgresDataSource("db", { host, user, database });
  const workflow = DBOS.registerWorkflow(
    async (order: number) => {
      for (const name of STEPS) {
        await source.runTransaction(
          async () => void (await source.client`insert into orders (number) values (${order})`),
          { name },
        );
      }
    },
    { name: "checkout" },
  );
  const systemDatabaseUrl = `postgres://${user}@${encodeURIComponent(host)}/${database}`;
  DBOS.setConfig({ name: "shop", systemDatabaseUrl, logLevel: "error", runAdminServer: false });
  await DBOS.launch();
  return { run: (orders) => eachOf(orders, CONCURRENCY, workflow), close: () => DBOS.shutdown() };
}

/** The median sagas per second of each runner. The first turns compile the code. */
async function ratesOf(runners: readonly Runner[], rounds: number): Promise<number[]> {
  const rates = runners.map((): number[] => []);
  for (let round = 1 - WARM_UP_TURNS; round <= 2 * rounds; round += 1) {
    for (const [index, { run }] of runners.entries()) {
      const startedAt = performance.now();
      await run(numbers(SAGAS));
      if (round > 0) rates[index]?.push((1000 * SAGAS) / (performance.now() - startedAt));
    }
  }
  for (const { close } of runners) await close();
  return rates.map(median);
}

export async function sagaRows(rounds: number): Promise<Row[]> {
  if (NO_POSTGRES) return [];
  const server = await startServer();
  const [ours = 0, theirs = 0] = await ratesOf([await ayes(server.options), await dbos(server.options)], rounds);
  await server.stop();
  return [ratio("a saga of three steps / the same in DBOS", ours, theirs, 0.8)];
}

/** Putting the jobs to sleep takes some minutes. */
export async function sleepingRows(rounds: number): Promise<Row[]> {
  if (NO_POSTGRES) return [];
  const [crowded, empty] = [await startServer(), await startServer()];
  const [many = 0, none = 0] = await ratesOf(
    [await ayes(crowded.options, SLEEPERS), await ayes(empty.options)],
    rounds,
  );
  await Promise.all([crowded.stop(), empty.stop()]);
  return [ratio("sagas while 100,000 sleep in their queue / none", many, none, 0.62)];
}

/** An application that shares its pool with Ayes. A connection outside of the pool judges what is stored. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cli/terminal/polling.js";
import type { LogEntry } from "../../../runtime/client.js";
import { join } from "../../fixture.js";
import { BreakpointProxy } from "../../servers/breakpoint-proxy.js";
import type { Test } from "../../tap.js";
import { createDatabase } from "../provisioning.js";
import { Servers } from "../servers.js";
import { NO_LIMIT_MS, type ROWS, type Untyped } from "./shared-pools.js";

export const servers = new Servers();
export const insert = (id: string) => `insert into orders values ('${id}', 'tea')`;
export const ignore = () => undefined;

export async function start(t: Test, row: (typeof ROWS)[number], max: number) {
  const owner = await createDatabase(servers, { side: "first", database: row.server, role: "prepares" });
  const { host, port = 5432, socketPath, user, database } = owner.address;
  const proxy = await BreakpointProxy.to(socketPath ?? `${host}/.s.PGSQL.${port}`);
  const limit = { ms: NO_LIMIT_MS };
  const pool = await row.open({ ...proxy.options, user, database }, max, limit);
  const warnings: string[] = [];
  const log = ({ event, says }: LogEntry) => void (event === "store-open-transaction" && warnings.push(says));
  const app: Untyped = await join({ db: pool.adapter }, { aborts: "throw", log });
  t.teardown(async () => {
    await app.close();
    await Promise.race([pool.close(), sleep(1000)]).catch(ignore);
    proxy.close();
    await owner.close();
  });
  await Promise.all([app.send("others", 0), app.put("other", 0), owner.query(insert("locked"))]);
  const orders = async () =>
    (await owner.query("select id from orders where id <> 'locked' order by id")).map(({ id }) => id);
  return { app, pool, owner, proxy, limit, warnings, orders, row };
}

export type Scene = Awaited<ReturnType<typeof start>>;

/** Sends, puts and joins. */
export async function useAyes(t: Test, { app, pool, owner, orders }: Scene): Promise<void> {
  const ids = ["a", "b", "c"];
  const states = async () =>
    (await owner.query("select state from ayes_jobs where queue = 'mails'")).map(({ state }) => state);
  for (const id of ids) {
    await app.send("mails", id);
    await app.put(id, id);
    await app.transaction(async (tx: Untyped) => void (await pool.run(await tx.join("db"), insert(id))));
    t.equal((await app.get(id)).value, id);
  }
  t.same(await orders(), ids);
  t.equal((await owner.query("select 1 from ayes_keys where name in ('a', 'b', 'c')")).length, 3);
  t.equal((await states()).length, 3, "the jobs are stored");
}

export async function runWorker(t: Test, { app, owner }: Scene, queue: string, count: number): Promise<void> {
  const [ran, completed]: unknown[][] = [[], []];
  const worker = app.work(queue, (job: Untyped) => void ran?.push(job.data), { concurrency: 1 });
  worker.on("completed", (job: Untyped) => completed?.push(job.data));
  await until("the worker has completed the jobs", () => completed?.length === count);
  const done = await owner.query(`select 1 from ayes_jobs where queue = '${queue}' and state = 'done'`);
  t.same([done.length, ran], [count, completed], "each completed job has run once, and is stored as done");
  await worker.close();
}

/** Takes several connections at once. With `ending`, the application first ends the transaction that it finds on each. */
export async function usePool(
  t: Test,
  { pool, orders }: Scene,
  count: number,
  ending: string | undefined,
): Promise<void> {
  const ids = Array.from({ length: count }, (_, index) => `z${index}`);
  const nested = ([id, ...rest]: readonly string[]): Promise<unknown> =>
    pool.borrow(async (query) => {
      if (ending) await query(ending);
      await query(insert(String(id)));
      if (rest.length > 0) await nested(rest);
    });
  await nested(ids);
  t.same((await orders()).slice(-count), ids, "the pool still serves the application");
}

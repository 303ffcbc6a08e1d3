/** Applications on one database of a server, and transactions that the application begins there by itself. */

import { createConnection } from "mysql2/promise";
import { Client } from "pg";
import type { ClaimedJob, ClaimRequest } from "../../../../../runtime/addons/jobs/job-store.js";
import { jobsIn } from "../../../../../runtime/addons/jobs/jobs.js";
import { type FlatStore, flatStore } from "../../../../contract/jobs/flat-store.js";
import { join } from "../../../../fixture.js";
import type { Database } from "../../../../servers/sql-servers.js";
import type { Test } from "../../../../tap.js";

export type App = Awaited<ReturnType<typeof appOn>>;
type Drainable = { drain(handler: (job: { data: unknown }) => void, options: object): Promise<unknown> };
export type Session = { query(text: string): Promise<unknown> };

/** `pool` has the options of the driver's pool. The tables for jobs are not created yet. */
export async function appOn(t: Test, database: Database, pool: object = {}, decides = true) {
  const app = await join({ db: database.store(pool, decides) }, { aborts: "throw", log: () => undefined });
  t.teardown(() => app.close());
  return app;
}

/** A connection with an open transaction. */
export async function begin(t: Test, { url }: Database, isolation = "read committed"): Promise<Session> {
  if (url.startsWith("mysql")) {
    const connection = await createConnection(url);
    t.teardown(() => connection.destroy());
    await connection.query(`set session transaction isolation level ${isolation}`);
    await connection.query("begin");
    return connection;
  }
  const client = new Client({ connectionString: url }).on("error", () => undefined);
  await client.connect();
  t.teardown(() => client.end());
  await client.query(`begin isolation level ${isolation}`);
  return client;
}

export function storeOf(app: object): FlatStore {
  return flatStore(jobsIn(app as Parameters<typeof jobsIn>[0]));
}

export async function claim(app: App, queue: string, options: Partial<ClaimRequest> = {}): Promise<ClaimedJob[]> {
  const request = { queue, limit: 10, leaseMs: 60_000, isRenewed: true, allowsSuspects: true, ...options };
  return (await storeOf(app).claim(request)).jobs;
}

export function complete(app: App, jobs: readonly ClaimedJob[]): Promise<boolean[]> {
  return storeOf(app).finish(jobs.map((job) => ({ kind: "done", job, result: undefined, keepMs: 60_000 })));
}

/** Runs the jobs that are due, one at a time, and resolves with their data. */
export async function drained(queue: Drainable): Promise<unknown[]> {
  const all: unknown[] = [];
  await queue.drain(({ data }) => void all.push(data), { concurrency: 1 });
  return all;
}

export function numbers(count: number): number[] {
  return Array.from({ length: count }, (_, number) => number);
}

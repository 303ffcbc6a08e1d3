/** New databases on one PostgreSQL server, for tests of where the tables of Ayes are. */

import { Pool, type PoolConfig } from "pg";
import { decisionTableIn } from "../../../../../../runtime/addons/databases/postgres/schema.js";
import type { Log } from "../../../../../../runtime/api/log.js";
import { postgres } from "../../../../../../runtime/client.js";
import { runAyes } from "../../../../../cli/ayes.js";
import { join } from "../../../../../fixture.js";
import { PostgresServer } from "../../../../../servers/postgres-server.js";
import { temporaryFolder } from "../../../../../storage/folder.js";
import type { Test } from "../../../../../tap.js";

export const TABLES = [
  "ayes_changes",
  "ayes_decisions",
  "ayes_job_leases",
  "ayes_job_queues",
  "ayes_jobs",
  "ayes_keys",
  "ayes_migrations",
];

/** The role `owner` owns each database, and `clerk` may create nothing. Neither has the name of a schema, which would put that on its search path. */
export async function startDatabases(root: Test, settings = {}) {
  const server = await PostgresServer.start({ max_connections: 200, ...settings });
  const admin = new Pool({ ...server.options, max: 1 });
  root.teardown(() => admin.end().then(() => server.stop()));
  await admin.query("create role owner login; create role clerk login");
  let count = 0;
  return async (t: Test) => {
    const database = `shop${++count}`;
    await admin.query(`create database ${database} owner owner`);
    const poolOf = (options: PoolConfig = {}) => {
      const pool = new Pool({ ...server.options, user: "owner", database, ...options });
      t.teardown(() => pool.end());
      return pool;
    };
    const pool = poolOf();
    const query = async (text: string) => (await pool.query(text)).rows;
    const url = `postgres://owner@localhost/${database}?host=${server.folder}`;
    const folder = temporaryFolder(t);
    return {
      url,
      pool,
      poolOf,
      query,
      ayes: (words: string, env = {}) => runAyes(folder, words.split(" "), { AYES_URL: url, ...env }),
      async join(schema?: string, options: PoolConfig = {}, log?: Log) {
        const app = await join({ db: postgres(poolOf(options), { schema }) }, { aborts: "throw", log });
        t.teardown(() => app.close());
        return app;
      },
      /** Begins an installation in `public`, as the default of 0.11.0 did. */
      beginInPublic: () => query(decisionTableIn("public.", false)),
      /** The schemas that have a table, sequence or function of Ayes. */
      async schemas(): Promise<string[]> {
        const rows = await query(`select nspname from pg_namespace n
          where exists (select from pg_class where relnamespace = n.oid and relname ~ '^ayes_')
            or exists (select from pg_proc where pronamespace = n.oid and proname ~ '^ayes_') order by 1`);
        return rows.map(({ nspname }) => nspname);
      },
      async tablesIn(schema: string): Promise<string[]> {
        const rows = await query(`select tablename from pg_tables where schemaname = '${schema}' order by 1`);
        return rows.map(({ tablename }) => tablename);
      },
    };
  };
}

/** Works a queue until its first job, and resolves with the job's data. */
export async function firstJob(app: Worked, queue: string): Promise<unknown> {
  let worker: { close(): Promise<void> } | undefined;
  const data = await new Promise((resolve) => {
    worker = app.work(queue, (job) => void resolve(job.data));
  });
  await worker?.close();
  return data;
}

type Worked = { work(queue: string, handler: (job: { data: unknown }) => void): { close(): Promise<void> } };

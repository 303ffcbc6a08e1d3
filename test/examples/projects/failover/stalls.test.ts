/** Every library, with a database that stalls and with connections that never answer. The libraries of a test run concurrently. */

import { setTimeout as sleep } from "node:timers/promises";
import { join, mysql, postgres } from "ayes";
import { Kysely, PostgresDialect } from "kysely";
import { createConnection, createPool } from "mysql2/promise";
import { Client, Pool } from "pg";
import connectTo from "postgres";
import { expect, onTestFinished, test } from "vitest";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { NO_PGBOUNCER, PgBouncerServer } from "../../../servers/pgbouncer-server.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { POLLING } from "../harness.js";
import { closing, type Library, ON_MYSQL, ON_POSTGRES } from "../libraries.js";

type Open = (options: never, poolSize: number) => Pick<Library, "adapter"> | Promise<Library>;
type Server = {
  socketPath: string;
  user: string;
  query(text: string): Promise<unknown>;
  sessions(database: string): Promise<number>;
  stallCommits(isStalled: boolean): Promise<unknown>;
};

const POOL_SIZE = 4;
const STALL_MS = 24_000;
const ignore = () => undefined;
const pick = (all: Record<string, Open>, ...names: string[]) =>
  Object.fromEntries(names.map((name) => [name, all[name] as Open]));

const WATCHED: Record<string, Open> = {
  ...pick(ON_POSTGRES, "pg", "Drizzle", "Knex", "TypeORM", "Prisma", "an extended Prisma client over a pool"),
  "Kysely with its pool"(options: object, max) {
    const pool = closing(new Pool({ ...options, max }).on("error", ignore), (pool) => pool.end());
    return { adapter: postgres(new Kysely<object>({ dialect: new PostgresDialect({ pool }) }), { pool }) };
  },
};

const WATCHED_ON_MYSQL: Record<string, Open> = {
  ...pick(ON_MYSQL, "mariadb"),
  // The application can recover before its last dead connection is closed. mysql2 then reports that connection when the pool ends.
  mysql2(options: object, connectionLimit) {
    const pool = closing(createPool({ ...options, connectionLimit }), (pool) =>
      pool.end().catch((error) => expect(error).toMatchObject({ code: "ETIMEDOUT" })),
    );
    return { adapter: mysql(pool) };
  },
};

async function startPostgres() {
  const server = closing(await PostgresServer.start({ max_prepared_transactions: 0, max_connections: 200 }), (server) =>
    server.stop(),
  );
  const admin = closing(new Client(server.options), (client) => client.end());
  await admin.connect();
  let last: Promise<unknown> = Promise.resolve();
  const query = (text: string) => {
    const answer = last.then(() => admin.query(text));
    last = answer;
    return answer;
  };
  return {
    process: server,
    socketPath: server.socketPath,
    user: server.options.user,
    query,
    sessions: async (database: string) =>
      (
        await query(
          `select from pg_stat_activity where datname = '${database}' and backend_type = 'client backend' and pid <> pg_backend_pid()`,
        )
      ).rows.length,
    async stallCommits(isStalled: boolean) {
      await query(`alter system set synchronous_standby_names = '${isStalled ? "missing" : ""}'`);
      await query("select pg_reload_conf()");
    },
  };
}

async function startMariadb(): Promise<Server> {
  const server = closing(
    await MariadbServer.start({
      log_bin: "binlog",
      rpl_semi_sync_master_timeout: 600_000,
      rpl_semi_sync_master_wait_point: "AFTER_SYNC",
    }),
    (server) => server.stop(),
  );
  const admin = closing(await createConnection(server.options), (connection) => connection.end());
  return {
    ...server.options,
    query: (text) => admin.query(text),
    sessions: async (database) =>
      ((await admin.query(`select id from information_schema.processlist where db = '${database}'`))[0] as []).length,
    stallCommits: (isStalled) => admin.query(`set global rpl_semi_sync_master_enabled = ${Number(isStalled)}`),
  };
}

/** An application with workers that allow one attempt, and with a watch. */
async function startApp(name: string, open: Open, server: Server, database: string) {
  const proxy = closing(await FaultProxy.to(server.socketPath), (proxy) => proxy.close());
  const { adapter } = await open({ ...proxy.options, user: server.user, database } as never, POOL_SIZE);
  const events: string[] = [];
  const app = await join({ db: adapter }, { log: ({ event }) => void events.push(event), aborts: "return" });
  onTestFinished(() => app.close({ deadlineMs: 0 }));
  const queues = ["a", "b", "c"].map((queue) => app.queue<string>(queue));
  const ran: string[] = [];
  const seen: unknown[] = [];
  await Promise.all([1, 2, 3, 4].map((n) => app.put(`warm-${n}`, n)));
  for (const queue of queues) queue.work((job) => void ran.push(job.data), { maxAttempts: 1 });
  const watching = async () => {
    for await (const change of app.watch({ prefix: "watched" })) seen.push(change);
  };
  watching().catch((error) => seen.push(error));
  return {
    name,
    app,
    proxy,
    database,
    events,
    sendDelayed: (data: string) => Promise.all(queues.map((queue) => queue.send(data, { delayMs: 2500 }))),
    async expectRecovery(data: string) {
      const polling = { ...POLLING, message: `${name}: ${data}` };
      await expect.poll(() => ran.filter((one) => one === data), polling).toHaveLength(queues.length);
      await expect.poll(() => app.put("watched", data), polling).toMatchObject({ outcome: "committed" });
      await expect.poll(() => JSON.stringify(seen), polling).toContain(data);
    },
  };
}
type App = Awaited<ReturnType<typeof startApp>>;

async function startApps(server: Server, libraries: Record<string, Open>): Promise<App[]> {
  const apps: App[] = [];
  for (const [name, open] of Object.entries(libraries)) {
    await server.query(`create database shop${apps.length}`);
    apps.push(await startApp(name, open, server, `shop${apps.length}`));
  }
  return apps;
}

async function checkStalledCommits(server: Server, apps: App[]): Promise<void> {
  await Promise.all(apps.map(({ sendDelayed }) => sendDelayed("stalled")));
  await server.stallCommits(true);
  await sleep(1000);
  const putting = apps.map(({ app }) => app.put("unreplicated", 1, { deadlineMs: 2000 }));
  try {
    await sleep(STALL_MS);
    for (const [index, { name, database }] of apps.entries()) {
      expect(await server.sessions(database), name).toBeLessThanOrEqual(POOL_SIZE + 2);
      expect((await putting[index])?.outcome, name).not.toBe("committed");
    }
  } finally {
    await server.stallCommits(false);
  }
  await Promise.all(apps.map(({ expectRecovery }) => expectRecovery("stalled")));
}

/** The open connections never answer again, and nor do those that are opened in the next seconds. */
async function checkFailover({ app, proxy, sendDelayed, expectRecovery }: App): Promise<void> {
  await sendDelayed("failed over");
  proxy.mute();
  proxy.rule = () => ({ request: ignore });
  const putting = [1, 2, 3].map((n) => app.put(`during-${n}`, n));
  await sleep(3000);
  proxy.rule = () => ({});
  await expectRecovery("failed over");
  await Promise.all(putting);
}

async function checkAll(server: Server, apps: App[]): Promise<void> {
  await checkStalledCommits(server, apps);
  await Promise.all(apps.map(checkFailover));
  for (const { name, events } of apps) expect(events, name).not.toContain("store-client");
}

test.skipIf(NO_POSTGRES || NO_MARIADB || NO_PGBOUNCER)(
  "sessions stay bounded, and jobs, keys and watches recover",
  { timeout: 300_000 },
  async () => {
    const [direct, behind, mariadb] = await Promise.all([startPostgres(), startPostgres(), startMariadb()]);
    const pooler = closing(await PgBouncerServer.start(behind.process, "session"), (pooler) => pooler.stop());
    const pooled = { ...behind, socketPath: `${pooler.options.host}/.s.PGSQL.${pooler.options.port}` };
    const groups: [Server, App[]][] = [
      [direct, await startApps(direct, WATCHED)],
      [pooled, [await startApp("PgBouncer", WATCHED.pg as Open, pooled, "postgres")]],
      [mariadb, await startApps(mariadb, WATCHED_ON_MYSQL)],
    ];
    await Promise.all(groups.map(([server, apps]) => checkAll(server, apps)));
  },
);

test.skipIf(NO_POSTGRES)(
  "join names the setting for a library that hides its connections",
  { timeout: 60_000 },
  async () => {
    const { options } = (await startPostgres()).process;
    const warningsOf = async (db: Library["adapter"]) => {
      const warnings: string[] = [];
      await (
        await join(
          { db },
          { log: ({ event, says }) => void (event === "store-client" && warnings.push(says)), aborts: "return" },
        )
      ).close();
      return warnings.join();
    };
    const adapterOf = async (name: string) => (await ON_POSTGRES[name]?.(options, 2))?.adapter as Library["adapter"];
    expect(await warningsOf(await adapterOf("Kysely"))).toContain("postgres(db, { pool })");
    expect(await warningsOf(await adapterOf("Drizzle over postgres.js"))).toContain("query_timeout");
    const limited = closing(connectTo({ ...options, query_timeout: 30 }), (sql) => sql.end());
    expect(await warningsOf(postgres(limited))).toBe("");
    const kysely = (await ON_POSTGRES.Kysely?.(options, 2))?.root;
    expect(await warningsOf(postgres(kysely as never, { pool: limited })), "a dialect over postgres.js").toBe("");
    expect(() => postgres(limited, { pool: {} as Pool })).toThrow(/not a pg Pool/);
  },
);

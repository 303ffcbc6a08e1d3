/** Starts the recipes as processes, each test on a database of its own. */

import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createConnection } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { join as joinDatabases, postgres } from "ayes";
import { Client, Pool } from "pg";
import { afterAll, beforeAll, expect, onTestFinished } from "vitest";
import { freePorts } from "../../contract/ports.js";
import { PostgresServer } from "../../servers/postgres-server.js";

export const TIMEOUT_MS = 120_000;
export const POLLING = { timeout: TIMEOUT_MS / 2, interval: 50 };
export const AYES = resolve("node_modules/ayes/dist/bundled/cli-main.cjs");
export const ORDERS = "create table orders (id text primary key, item text not null)";

/** Turns off the telemetry and the update checks of Bun, Deno, Next.js and Prisma. */
const OFFLINE = { DO_NOT_TRACK: "1", DENO_NO_UPDATE_CHECK: "1", NEXT_TELEMETRY_DISABLED: "1", CHECKPOINT_DISABLE: "1" };

export type Database = {
  url: string;
  env: { DATABASE_URL: string };
  query(text: string): Promise<Record<string, unknown>[]>;
  /** Ends the sessions of all other clients, as a restart of the server does. */
  disconnectClients(): Promise<unknown>;
  allowConnections(isAllowed: boolean): Promise<unknown>;
};

/** Runs a PostgreSQL with its default of no prepared transactions for the enclosing suite. The result creates a database there. */
export function usePostgres(): (...statements: string[]) => Promise<Database> {
  let server: PostgresServer;
  let count = 0;
  beforeAll(async () => {
    server = await PostgresServer.start({ max_prepared_transactions: 0 });
    // The server's own role is named `ayes`, and for such a role the default schema is `public`.
    await queryOnce(urlOf(server.options), "create role shop login superuser");
  }, TIMEOUT_MS);
  afterAll(() => server?.stop());
  return async (...statements) => {
    const database = `shop_${++count}`;
    await queryOnce(urlOf(server.options), `create database ${database}`);
    const url = urlOf({ ...server.options, user: "shop", database });
    for (const statement of statements) await queryOnce(url, statement);
    const others = `from pg_stat_activity where datname = '${database}' and pid <> pg_backend_pid()`;
    return {
      url,
      env: { DATABASE_URL: url },
      query: (text) => queryOnce(url, text),
      disconnectClients: () => queryOnce(url, `select pg_terminate_backend(pid, 60000) ${others}`),
      allowConnections: (isAllowed) =>
        queryOnce(urlOf(server.options), `alter database ${database} allow_connections ${isAllowed}`),
    };
  };
}

/** The test servers listen only on a Unix socket, whose folder is `host`. */
export function urlOf({ host, user, database }: PostgresServer["options"]): string {
  return `postgres://${user}@localhost/${database}?host=${host}`;
}

async function queryOnce(connectionString: string, text: string): Promise<Record<string, unknown>[]> {
  const client = new Client({ connectionString });
  await client.connect();
  try {
    return (await client.query(text)).rows;
  } finally {
    await client.end();
  }
}

/** Where `npm run pretest` has compiled a recipe to. */
export function compiled(name: string): string {
  return resolve(`node_modules/.cache/servers/${name}.js`);
}

export type Running = {
  child: ChildProcess;
  /** Resolves with the exit code, or with the signal that ended the process. */
  ended: Promise<number | string>;
  /** Everything on stdout and stderr so far. */
  output(): string;
};

/** Starts a process, which is killed with its descendants when the test ends. */
export function start([program = "", ...args]: string[], env = {}, options: SpawnOptions = {}): Running {
  const child = spawn(program, args, {
    env: { ...process.env, NODE_ENV: undefined, ...OFFLINE, ...env } as NodeJS.ProcessEnv,
    stdio: ["ignore", "pipe", "pipe"],
    detached: true,
    ...options,
  });
  let output = "";
  let isRunning = true;
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on("data", (chunk) => {
      output += chunk;
    });
  }
  const ended = once(child, "close").then(([code, signal]) => {
    isRunning = false;
    return code ?? signal;
  });
  onTestFinished(async ({ task }) => {
    if (isRunning && child.pid) process.kill(-child.pid, "SIGKILL");
    await ended;
    if (task.result?.state === "fail") console.error(`Output of ${[program, ...args].join(" ")}:\n${output}`);
  });
  return { child, ended, output: () => output };
}

/** Runs a process to its end. */
export async function run(command: string[], env = {}, cwd?: string) {
  const { ended, output } = start(command, env, { cwd });
  return { status: await ended, output: output() };
}

/** Starts `ayes up` and resolves with its URL. */
export async function startCluster(): Promise<string> {
  const options = ["--data", temporaryFolder(), "--replicas", "1", "--port", "0", "--json", "--log-level", "silent"];
  const { output } = start([process.execPath, AYES, "up", ...options]);
  await expect.poll(output, POLLING).toMatch(/^\{.*\n/m);
  return JSON.parse(/^\{.*/m.exec(output())?.[0] ?? "").ready;
}

export function temporaryFolder(prefix = join(tmpdir(), "ayes-recipe-")): string {
  const folder = resolve(mkdtempSync(prefix));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Starts a web server on a free port, and waits until it accepts connections. */
export async function startServer(command: string[], env = {}, cwd?: string) {
  const [port = 0] = await freePorts(1);
  const running = start(command, { ...env, PORT: String(port) }, { cwd });
  const origin = `http://127.0.0.1:${port}`;
  const headers = { "content-type": "application/json" };
  const isListening = () => {
    const socket = createConnection(port, "127.0.0.1");
    return once(socket, "connect").then(
      () => Boolean(socket.destroy()),
      () => false,
    );
  };
  await expect.poll(isListening, POLLING).toBe(true);
  const put = async (id: string, order: unknown): Promise<[number, unknown]> => {
    const response = await fetch(`${origin}/orders/${id}`, { method: "PUT", headers, body: JSON.stringify(order) });
    return [response.status, await response.json().catch(() => undefined)];
  };
  return { ...running, origin, put, isListening };
}

/** Blocks writes to `orders`, so that a request stays in progress until `release` is called. */
export async function lockOrders(database: Database) {
  const client = new Client({ connectionString: database.url }).on("error", () => undefined);
  await client.connect();
  onTestFinished(() => client.end());
  await client.query("begin; lock table orders");
  const waiting = "select from pg_locks where not granted and relation = 'orders'::regclass";
  return {
    waitForWriter: () => expect.poll(() => database.query(waiting), POLLING).not.toEqual([]),
    release: () => client.query("commit"),
  };
}

/** Runs a worker for the queue "emails" in the test's process. The result lists the orders of the jobs that it has processed. */
export async function startWorker(database: Database): Promise<() => string[]> {
  const pool = new Pool({ connectionString: database.url }).on("error", () => undefined);
  const app = await joinDatabases({ db: postgres(pool) }, { log: () => undefined, aborts: "return" });
  onTestFinished(() => app.close().then(() => pool.end()));
  const orderIds: string[] = [];
  app.work<{ orderId: string }>("emails", (job) => void orderIds.push(job.data.orderId));
  return () => orderIds.toSorted();
}

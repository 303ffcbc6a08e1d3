/** The URLs of etcd and of databases. The help of the command line imports this file, so adapters and drivers are loaded on demand. */

import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { AyesError } from "../../api/errors.js";
import type { Stores } from "../../api/participants.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import type { MysqlPool } from "./mysql/index.js";

type Opened = { stores: Stores; pool?: Pool; end(): unknown };
type Pool = { end(): unknown; query(text: string): Promise<unknown> };

const END_MS = 1000;

/** Opens a database by the scheme of its URL. */
const OPENERS: Readonly<Record<string, (url: string, schema?: string) => Promise<Opened>>> = {
  postgres: openPostgres,
  postgresql: openPostgres,
  mysql: openMysql,
  mariadb: (url) => openMysql(url.replace(/^mariadb:/, "mysql:")),
  async sqlite(url) {
    const path = url.replace(/^sqlite:(?:\/\/)?/, "");
    const [syntax] = /[?#]|%[\da-f]{2}|^~|^file:/i.exec(path) ?? [];
    if (syntax) {
      const detail = `the SQLite URL contains "${syntax}", which would become part of the file's name. Nothing was opened`;
      throw new AyesError("invalid", detail, {
        next: "write the plain path without parameters, as in sqlite:data/shop.db",
      });
    }
    const { sqlite } = await import("./sqlite/index.js");
    return { stores: { database: sqlite(path) }, end: () => undefined };
  },
};

export function isStoreUrl(url: string): boolean {
  return ["etcd", "etcds", ...Object.keys(OPENERS)].some((scheme) => url.startsWith(`${scheme}:`));
}

export function isPostgresUrl(url: string): boolean {
  return /^postgres(?:ql)?:/.test(url);
}

/** Wraps the database at a URL in its adapter. `end` closes the pool. Only PostgreSQL has a `schema`. */
export async function databaseAt(url: string, schema?: string): Promise<Opened> {
  const [scheme = ""] = url.split(":", 1);
  const open = OPENERS[scheme];
  if (!open) throw new AyesError("invalid", `there is no database adapter for URLs that start with ${scheme}:`);
  return open(url, schema);
}

/** Whether the SQL server at a URL leaves a query on a new connection unanswered. An error is an answer. */
export async function isSilent(url: string, withinMs: number): Promise<boolean> {
  if (!/^(postgres(ql)?|mysql|mariadb):/.test(url)) return false;
  const { pool, end } = await databaseAt(url);
  // `pg` throws synchronously for a URL that it cannot use.
  const ask = async (): Promise<unknown> => pool?.query("select 1");
  const answer = await within(withinMs, ask()).catch(() => undefined);
  const ended = end();
  // A role may be limited to one connection, which the caller needs next.
  if (answer !== TIMED_OUT) await ended;
  return answer === TIMED_OUT;
}

/** The parameter `schema` of a URL is Prisma's, and names the schema of the application's tables. It is ignored. */
async function openPostgres(url: string, schema?: string): Promise<Opened> {
  const { postgres } = await import("./postgres/index.js");
  const { Pool } = await driver<{ Pool: new (options: object) => Pool }>("pg");
  const pool = new Pool({ connectionString: url });
  return { stores: { database: postgres(pool as never, { schema }) }, pool, end: () => endPool(pool) };
}

async function openMysql(url: string): Promise<Opened> {
  const { mysql } = await import("./mysql/index.js");
  const { createPool } = await driver<{ createPool(url: string): MysqlPool & Pool }>("mysql2/promise");
  const pool = createPool(url);
  return { stores: { database: mysql(pool) }, pool, end: () => endPool(pool) };
}

/** The command has its result by now. With a silent server, `pg` would wait forever, and `mysql2` would reject. */
function endPool(pool: Pool): Promise<unknown> {
  return within(END_MS, Promise.resolve(pool.end())).catch(() => undefined);
}

/** Loads the driver of the project in the working directory, or else the driver that is installed with this package. */
async function driver<Driver>(name: string): Promise<Driver> {
  const found = await loaded(name);
  const [pack = name] = name.split("/", 1);
  if (!found) throw new AyesError("invalid", `the database driver ${pack} is not installed. Run: npm install ${pack}`);
  return (found.default ?? found) as Driver;
}

async function loaded(name: string): Promise<{ default?: unknown } | undefined> {
  try {
    const path = createRequire(join(process.cwd(), "package.json")).resolve(name);
    return await import(pathToFileURL(path).href);
  } catch {
    return import(name).catch(() => undefined);
  }
}

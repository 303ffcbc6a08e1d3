/** The URLs of etcd and of databases. The help of the command line imports this file, so adapters and drivers are loaded on demand. */

import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { AyesError } from "../api/errors.js";
import type { Stores } from "../api/participants.js";
import type { MysqlPool } from "../participants/mysql/index.js";

const STORE_URL = /^(?:etcds?|postgres(?:ql)?|mysql|mariadb|sqlite):/;

type Pool = { end(): unknown };

export function isStoreUrl(url: string): boolean {
  return STORE_URL.test(url);
}

/** Wraps the database at a URL in its adapter. `end` closes the pool. */
export async function databaseAt(url: string): Promise<{ stores: Stores; end(): unknown }> {
  const [, kind = "", path = ""] = /^(\w+):(?:\/\/)?(.*)$/.exec(url) ?? [];
  if (kind === "sqlite") {
    const { sqlite } = await import("../participants/sqlite/index.js");
    return { stores: { database: sqlite(path) }, end: () => undefined };
  }
  if (kind.startsWith("postgres")) {
    const { postgres } = await import("../participants/postgres/index.js");
    const { Pool } = await driver<{ Pool: new (options: object) => Pool }>("pg");
    const pool = new Pool({ connectionString: url });
    return { stores: { database: postgres(pool as never) }, end: () => pool.end() };
  }
  const { mysql } = await import("../participants/mysql/index.js");
  const { createPool } = await driver<{ createPool(url: string): MysqlPool & Pool }>("mysql2/promise");
  const pool = createPool(url.replace(/^mariadb:/, "mysql:"));
  return { stores: { database: mysql(pool) }, end: () => pool.end() };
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

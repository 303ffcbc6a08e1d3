/** An ordinary program, which uses only the public API of whichever version of Ayes it is given. */

import { createRequire } from "node:module";
import { Pool, type PoolConfig } from "pg";
import type * as Ayes from "../../runtime/client.js";

/** Each run has a new project folder, in which the package `ayes` is installed, and new databases. */
export type Setting = {
  folder: string;
  /** Two empty databases of PostgreSQL. `pooled` reaches the first one through four server connections of PgBouncer. */
  postgres: PoolConfig;
  second: PoolConfig;
  pooled: PoolConfig;
  mariadb: object;
};

export type Scene = Setting & {
  ayes: typeof Ayes;
  /** Records an observation. It must not depend on speed, on chance or on the wording of a message. */
  see(what: string, value: unknown): void;
};

export type Program = {
  needs?: readonly Exclude<keyof Setting, "folder">[];
  /** The runtime's executable and options. Default: this Node. */
  command?: readonly string[];
  /** A query whose rows in PostgreSQL are observed after the process has ended. */
  rows?: string;
  /** Whether the runtime may end the process before the program has finished. */
  mayCrash?: true;
  /** Whether the program takes seconds of processor time, so that it runs in turns with the other such programs. */
  isCostly?: true;
  run(scene: Scene): Promise<unknown>;
};

/** The compiler must not need the libraries of the example projects, so their objects have this type. */
export type Untyped = ReturnType<typeof JSON.parse>;

export const PROJECTS = new URL("../../../test/examples/projects/", import.meta.url);
export const load: (name: string) => Untyped = createRequire(PROJECTS);

export const QUIET = { aborts: "throw", log: () => undefined } as const;
/** The options of a call that must not fail on a busy machine. */
export const SLOW = { deadlineMs: 60_000 };

export function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => "done",
    (error) => error.code ?? error.message,
  );
}

export async function onPostgres({ ayes, postgres }: Scene, tables: string, options = postgres) {
  const pool = new Pool(options);
  await pool.query(tables);
  return { pool, app: await ayes.join({ db: ayes.postgres(pool, { schema: "ayes" }) }, QUIET) };
}

/** `own` is the application's connection to the same file. It does not wait for a lock. */
export async function onSqlite({ ayes, folder }: Scene, tables = "") {
  const connect = (): Untyped => new (load("libsql"))(`${folder}/shop.db`);
  const own = connect();
  own.exec(`pragma journal_mode = wal; pragma busy_timeout = 0; ${tables}`);
  return { own, app: await ayes.join({ db: ayes.sqlite(connect) }, QUIET) };
}

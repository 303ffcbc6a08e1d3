/** What the scenarios need from a client library, and how the libraries of the example projects are loaded. */

import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";
import type * as Ayes from "../../runtime/client.js";
import type { Stores } from "../../runtime/client.js";

export type Address = { host?: string; port?: number; socketPath?: string; user: string; database: string };

export type ClientOptions = {
  /** For SQLite, `database` is the path of the file. */
  address: Address;
  decides: boolean;
  connections: number;
  isBehindPooler?: boolean;
  charset?: "utf8" | undefined;
  /** A pool that resets its connections keeps MariaDB from preparing. */
  resets?: boolean;
  /** The variables that the pool sets on each new session. */
  variables?: Readonly<Record<string, string>> | undefined;
  /** More options for a pool of `pg`, `mysql2` or `mariadb`. */
  driver?: object;
};

export type Row = { id: string; item: string };
export type Step = (transaction: object) => unknown;

/** `Tx` is what `t.join` returns. Inserts and updates use the library's query builder, which wraps errors in its own way. */
export type Client<Tx = unknown> = {
  /** Makes a new store over the same pool, with the adapter of `release` or else that of this tree. */
  store(release?: typeof Ayes): Stores[string];
  insert(tx: Tx, row: Row): unknown;
  update(tx: Tx, row: Row): unknown;
  run(tx: Tx, text: string): unknown;
  /**
   * Inserts the row and takes the steps in a transaction that the library begins without Ayes. A step that throws rolls it back. A
   * synchronous transaction does not wait for the steps.
   */
  transact(row: Row, steps: readonly Step[]): unknown;
  /** Runs `work` in a transaction that the library begins without Ayes. A library with synchronous transactions lacks this. */
  begin?(work: (tx: object) => Promise<void>): unknown;
  /** Ayes cannot see which savepoint a rollback of this library names. */
  hidesSavepoints?: true;
  /** Holds one connection of the pool, without Ayes, until `work` has ended. */
  occupy(work: () => Promise<void>): PromiseLike<unknown>;
  close(): unknown;
};

export type Statements<Tx> = Pick<Client<Tx>, "insert" | "update" | "run">;

export type Library = (options: ClientOptions) => Client<never> | Promise<Client<never>>;

const PROJECTS = new URL("../../../test/examples/projects/", import.meta.url);
const BUILT = [".prisma/client", "shop-prisma-client", "@prisma/orm-postgres"];

export const HAS_LIBRARIES = BUILT.every((path) => existsSync(new URL(`node_modules/${path}`, PROJECTS)));

/** The compiler must not need these libraries, so callers declare the few methods that they use. */
export const load: <Module>(name: string) => Module = createRequire(fileURLToPath(new URL("package.json", PROJECTS)));

/** Adds `transact` and `begin` to the statements of a library whose own transactions are objects of the kind that `t.join` returns. */
export function withTransact<Tx extends object>(
  begin: (work: (tx: Tx) => Promise<void>) => unknown,
  statements: Statements<Tx>,
): Statements<Tx> & Pick<Client, "transact" | "begin"> {
  const transact = (row: Row, steps: readonly Step[]) =>
    begin(async (tx) => {
      await statements.insert(tx, row);
      for (const step of steps) await step(tx);
    });
  return { ...statements, transact, begin };
}

/** Runs work between BEGIN and COMMIT, for drivers that have no call for that. */
export async function byHand(
  run: (text: string) => unknown,
  work: () => Promise<void>,
  begin = "begin",
): Promise<void> {
  await run(begin);
  try {
    await work();
  } catch (error) {
    await run("rollback");
    throw error;
  }
  await run("commit");
}

/** The overloads of `postgres`, `mysql` and `pglite` take only a literal for `decides`, and only the types of the real libraries. */
export function storeOf(make: (db: never, options: never) => unknown, db: unknown, decides: boolean): Stores[string] {
  return make(db as never, { decides } as never) as Stores[string];
}

/** Connections to a file by `better-sqlite3`, by `node:sqlite`, or by a library with the same calls. */

import { existsSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { AyesError } from "../../../../api/errors.js";
import { Lazy } from "../../../../async/lazy.js";
import { tryOr } from "../../../../support/thrown-values.js";
import { clientNameOf, describeClient } from "../../application-transaction.js";
import { markLibrary } from "./library-mark.js";

/** The methods that connections of `better-sqlite3` and `node:sqlite` have in common. */
export type SqliteDatabase = {
  exec(text: string): unknown;
  prepare(text: string): SqliteStatement;
  close(): unknown;
};
/** A statement that `SqliteDatabase.prepare` returns. */
export type SqliteStatement = {
  run(...values: unknown[]): unknown;
  get(...values: unknown[]): unknown;
  all(...values: unknown[]): unknown[];
};

type Opens = new (file: string) => SqliteDatabase;

const NODE_SQLITE = "node:sqlite";
const WANTED = "sqlite() takes a file path, or a function that opens a new connection to the file";
const SHARED =
  "Ayes needs its own connection, because every statement on a shared connection would become part of its transaction";

const IN_MEMORY = "An in-memory database is not supported, because it does not survive a crash";

/** `exists` is false for a path without a file, which `open` would create. */
export type Opener = { open(): Promise<SqliteDatabase>; exists(): boolean };

/** How to open a connection. Loads no driver yet. */
export function openerOf(file: unknown): Opener {
  // An instance of Knex or of postgres.js is a function too.
  if (typeof file === "function" && !clientNameOf(file)) return checked(() => file());
  if (typeof file !== "string") {
    const isDatabase = typeof (file as Partial<SqliteDatabase> | null)?.prepare === "function";
    throw new AyesError(
      "invalid",
      isDatabase ? `${WANTED}, not an open connection. ${SHARED}` : `${WANTED}, not ${describeClient(file)}`,
    );
  }
  if (file === "" || file === ":memory:") throw new AyesError("invalid", `${WANTED}. ${IN_MEMORY}`);
  const path = resolve(file);
  const chosen = new Lazy(async () => loadedDriver(path) ?? installedDriver());
  const open = async (): Promise<SqliteDatabase> => {
    const Driver = await chosen.get();
    // SQLite would let every user read a new file. Its other files get the mode of this one. The driver reports a bad path.
    if (!existsSync(path)) tryOr(undefined, () => writeFileSync(path, "", { flag: "a", mode: 0o600 }));
    return new Driver(path);
  };
  return { open, exists: () => existsSync(path) };
}

/** Refuses a function that does not open a new connection to a file. The application's own connection is left untouched. */
function checked(open: () => SqliteDatabase | Promise<SqliteDatabase>): Opener {
  let isChecked = false;
  return {
    exists: () => true,
    async open() {
      const db = await open();
      if (isChecked) return db;
      const other = await open();
      if (other === db)
        throw new AyesError("invalid", `the function passed to sqlite() returned the same connection twice. ${SHARED}`);
      other.close();
      const databases = db.prepare("pragma database_list").all() as { name: string; file?: string }[];
      isChecked = databases.some(({ name, file }) => name === "main" && file);
      if (isChecked) return db;
      db.close();
      throw new AyesError("invalid", `${WANTED}. ${IN_MEMORY}`);
    },
  };
}

/** Two copies of SQLite in one process do not see each other's locks, so Ayes must use the one with which the application opens the file. */
function loadedDriver(file: string): Opens | undefined {
  const [first, ...rest] = loadedLibraries();
  const other = first && rest.find(({ Driver }) => !isSameLibrary(first.Driver, Driver));
  if (!other) return first?.Driver;
  const detail = `sqlite() cannot tell which library to use for ${file}, because this process has loaded ${first.name} and ${other.name}. Two libraries that open one file can corrupt it. Nothing was written`;
  throw new AyesError("invalid", detail, {
    next: "pass a function that opens the file with your application's library, as in sqlite(() => new Database(path))",
  });
}

/** The name of a package is its folder, which tells two installed copies apart. */
function loadedLibraries(): { name: string; Driver: Opens }[] {
  const load = createRequire(resolve("package.json"));
  const paths = Object.keys(load?.cache ?? {});
  const loaded = (name: string, entry: string) =>
    paths
      .filter((path) => path.replaceAll("\\", "/").endsWith(`/node_modules/${name}${entry}`))
      .map((path) => ({ name: path.slice(0, -entry.length), Driver: load(path) }));
  const builtIn: readonly string[] = Reflect.get(process, "moduleLoadList") ?? [];
  const ofNode = builtIn.includes("NativeModule sqlite")
    ? [{ name: NODE_SQLITE, Driver: load(NODE_SQLITE).DatabaseSync }]
    : [];
  return [...loaded("better-sqlite3", "/lib/index.js"), ...ofNode, ...loaded("libsql", "/index.js")];
}

/** Two packages can share their native code. A package that cannot open a database by default counts as another library. */
function isSameLibrary(...drivers: [Opens, Opens]): boolean {
  const [one, other] = drivers.map((Driver) =>
    tryOr(undefined, () => {
      const db = new Driver(":memory:");
      const mark = markLibrary(db);
      db.close();
      return mark;
    }),
  );
  return one !== undefined && one === other;
}

/** The name is a parameter, so that bundlers do not look for that optional package. */
async function installedDriver(name = "better-sqlite3"): Promise<Opens> {
  const found = await import(name).catch((error: { code?: unknown }) => {
    if (/^(?:ERR_)?MODULE_NOT_FOUND$/.test(String(error.code))) return import("node:sqlite");
    throw error;
  });
  return found.DatabaseSync ?? found.default ?? found;
}

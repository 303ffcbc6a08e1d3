/** Connections to a file by `better-sqlite3`, by `node:sqlite`, or by a library with the same calls. */

import { createRequire } from "node:module";
import { resolve } from "node:path";
import { AyesError } from "../../api/errors.js";
import { describe } from "../../api/json-shape.js";

/** What all of them have in common. */
export type SqliteDatabase = {
  exec(text: string): unknown;
  prepare(text: string): SqliteStatement;
  close(): unknown;
};
export type SqliteStatement = {
  run(...values: unknown[]): unknown;
  get(...values: unknown[]): unknown;
  all(...values: unknown[]): unknown[];
};

type Opens = new (file: string) => SqliteDatabase;

const DRIVERS = ["better-sqlite3", "node:sqlite"];
const NONE = "sqlite() needs better-sqlite3, or Node 22.5 and newer: npm install better-sqlite3@12";
const WANTED = "sqlite() takes the path of a file, or a function that opens a connection to it";
const SHARED =
  "it needs a connection of its own, since all that a program sends on a shared one becomes part of the transaction";

/** How to open a connection. Loads no driver yet. */
export function openerOf(file: unknown): () => Promise<SqliteDatabase> {
  if (typeof file === "function") return async () => file() as SqliteDatabase;
  if (typeof file !== "string") {
    const isDatabase = typeof (file as Partial<SqliteDatabase> | null)?.prepare === "function";
    throw new AyesError("invalid", isDatabase ? `${WANTED}: ${SHARED}` : `${WANTED}, not ${describe(file)}`);
  }
  if (file === "" || file === ":memory:") throw new AyesError("invalid", `${WANTED}: one in memory outlives no crash`);
  const path = resolve(file);
  return async () => new (await driver())(path);
}

async function driver(): Promise<Opens> {
  for (const name of DRIVERS) {
    const found = await import(name).catch((error: { code?: unknown }) => {
      if (/^ERR_(?:MODULE_NOT_FOUND|UNKNOWN_BUILTIN_MODULE)$/.test(String(error.code))) return undefined;
      throw error;
    });
    if (found) return found.DatabaseSync ?? found.default;
  }
  // The command `ayes` may be installed apart from the project in which it is typed.
  try {
    return createRequire(resolve("package.json"))("better-sqlite3");
  } catch (error) {
    throw Object(error).code === "MODULE_NOT_FOUND" ? new AyesError("invalid", NONE) : error;
  }
}

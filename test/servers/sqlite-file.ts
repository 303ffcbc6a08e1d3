/** Files of SQLite for tests. Of the drivers, `npm ci` installs the last one: it needs no compiler. */

import { mkdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import type { SqliteDatabase } from "../../runtime/client.js";
import { skipUnlessChosen, skipWithout } from "../requirements.js";

type Opens = new (file: string) => SqliteDatabase;

async function driver(): Promise<Opens | undefined> {
  for (const name of ["better-sqlite3", "node:sqlite", "libsql"]) {
    const found = await import(name).catch(() => undefined);
    if (found) return found.DatabaseSync ?? found.default;
  }
  return undefined;
}

const Opened = await driver();

/** Why tests with SQLite are skipped, if they are. */
export const NO_SQLITE = skipUnlessChosen("sqlite") || skipWithout("A driver for SQLite", Opened !== undefined);

export function openSqlite(file: string): SqliteDatabase {
  if (!Opened) throw new Error(String(NO_SQLITE));
  return new Opened(file);
}

/** Gives a project the driver that the command line looks for. libsql has the same calls, and needs no compiler. */
export function installDriver(folder: string): void {
  const driver = JSON.stringify(createRequire(import.meta.url).resolve("libsql"));
  mkdirSync(`${folder}/node_modules`);
  writeFileSync(`${folder}/node_modules/better-sqlite3.js`, `module.exports = require(${driver});`);
}

/**
 * Tells copies of SQLite apart. File locks belong to the process, so two copies in one process do not see each other's locks, and
 * overwrite each other's commits. Two copies can have the same version, but each has its own soft heap limit.
 */

import { randomInt } from "node:crypto";
import { AyesError } from "../../../../api/errors.js";
import { NOT_WRITTEN } from "../../application-transaction.js";
import type { SqliteDatabase } from "./opener.js";

/** Neither query reads the file. A deferred transaction that has read could no longer wait for the write lock. */
export const MARK_QUERIES: readonly string[] = ["select sqlite_source_id()", "pragma soft_heap_limit"];
/** No process has this many bytes, so such a limit has the effect of none. */
const UNREACHABLE = 2 ** 50;

/** Gives the library of this connection a random limit, unless it has a limit. Returns its mark. */
export function markLibrary(db: SqliteDatabase): string {
  if (markOf(db).endsWith(" 0")) db.exec(`pragma soft_heap_limit = ${UNREACHABLE + randomInt(2 ** 40)}`);
  return markOf(db);
}

export function markOf(db: SqliteDatabase): string {
  return markIn(MARK_QUERIES.map((text) => db.prepare(text).all()));
}

export function markIn(answers: readonly (readonly unknown[])[]): string {
  return answers.map(([row]) => Object.values(Object(row))[0]).join(" ");
}

export function otherLibrary(): AyesError {
  const detail = `the option "transaction" belongs to another SQLite library than the one that Ayes uses. Two libraries in one process do not see each other's locks, and can corrupt the file. ${NOT_WRITTEN}`;
  return new AyesError("invalid", detail, {
    next: "let Ayes open the file with your library, as in sqlite(() => new Database(path))",
  });
}

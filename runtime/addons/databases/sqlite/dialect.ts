/** The SQL dialect of SQLite. A writer holds the lock of the file, so it needs no other locks, and its numbers have no gaps. */

import type { Dialect } from "../adapter.js";
import { hexOf, insert, insertOrReplace } from "../statements.js";

/** Splits a text so that a semicolon in a literal, a quoted name or a comment ends no statement. */
export const TOKENS: RegExp = /'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|;|\w+|[\s\S]/g;

export const NOW = "cast((julianday('now') - 2440587.5) * 86400000 as integer)";

export const DIALECT: Dialect = {
  now: NOW,
  text: (value) => `'${value.replaceAll("'", "''")}'`,
  bytes: (value) => `x'${hexOf(value)}'`,
  hex: (column) => `hex(${column})`,
  asText: (expression) => `cast(${expression} as text)`,
  storedText: (column) => column,
  idIn: String,
  onPrimary: (query) => [query],
  size: (column) => `length(cast(${column} as blob))`,
  replace: insertOrReplace,
  insertChange: (table, txn, changes) => [
    `${insert(table, ["txn", "changes", "made"], [`(${DIALECT.text(txn)}, ${DIALECT.text(changes)}, ${NOW})`])} returning number`,
  ],
  lock: () => [],
};

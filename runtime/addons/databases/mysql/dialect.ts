/**
 * The SQL dialect of MariaDB and MySQL. A key that is absent has no row to lock, so each is locked by one of many rows that stay, and the
 * first of these is the order of commits.
 */

import { Hash } from "../../../../actors/data/hash.js";
import type { Dialect } from "../adapter.js";
import { hexOf, insert, plainText } from "../statements.js";
import { CLOCK, ON_PRIMARY } from "./session.js";

/** Splits a text so that a semicolon in a literal, a quoted name or a comment ends no statement. */
export const TOKENS: RegExp =
  /'[^'\\]*(?:\\[\s\S][^'\\]*)*'|"[^"\\]*(?:\\[\s\S][^"\\]*)*"|`[^`]*`|(?:--\s|#)[^\n]*|\/\*[\s\S]*?\*\/|;|\w+|[\s\S]/g;

export const LOCKS_TABLE = "ayes_locks";
const LOCKS = 4096;
export const NOW: string = `(timestampdiff(microsecond, '1970-01-01', ${CLOCK}) div 1000)`;
/** Fails with the error of a subquery that has several rows. MySQL cannot raise an error outside of stored programs. */
const FAILURE = "(select 1 union all select 2)";

export const DIALECT: Dialect = {
  now: NOW,
  canReadUncommitted: true,
  // With the SQL mode EMPTY_STRING_IS_NULL, a pair of quotes is null.
  text: (value) => (value === "" ? undefined : plainText(value)) ?? `convert(${bytesOf(value)} using utf8mb4)`,
  bytes: bytesOf,
  hex: (column) => `hex(${column})`,
  asText: (expression) => `cast(${expression} as char)`,
  storedText: (column) => `cast(${column} as binary)`,
  idIn: String,
  onPrimary: (query) => [ON_PRIMARY, query],
  size: (column) => `octet_length(${column})`,
  replace: (table, columns, rows) => {
    const set = columns.slice(1).map((column) => `${column} = values(${column})`);
    return `${insert(table, columns, rows)} on duplicate key update ${set.join(", ")}`;
  },
  insertChange: (table, txn, changes) => [
    insert(table, ["txn", "changes", "made"], [`(${DIALECT.text(txn)}, ${DIALECT.text(changes)}, ${NOW})`]),
    "select last_insert_id() as number",
  ],
  lock: ({ written, read, isAlone }, place) => {
    const among = (numbers: readonly number[], how: string) => {
      const rows = `${place}${LOCKS_TABLE} where number in (${numbers.join(", ")}) order by number ${how}`;
      // A row that is missing would lock nothing.
      const locked = `select if(count(*) = ${numbers.length}, 1, ${FAILURE}) from (select number from ${rows}) l`;
      return numbers.length === 0 ? [] : [`set @ayes_locked = (${locked})`];
    };
    if (isAlone) return among([0], "for update");
    const own = new Set(written.map(numberIn));
    const others = new Set(read.map(numberIn).filter((number) => !own.has(number)));
    return [...among([0, ...others], "lock in share mode"), ...among([...own], "for update")];
  },
  turnLocks: (keys, place) => {
    const names = keys.map((key) => `'ayes-turn-${new Hash().text(place + key).digest()}'`).sort();
    return {
      take: `select ${names.map((name) => `get_lock(${name}, 0)`).join(" and ")} as granted`,
      release: `select ${names.map((name) => `coalesce(release_lock(${name}), 0)`).join(" + ")} as released`,
    };
  },
  occupy: (table, keys) => {
    const rows = keys.map((key) => `(${bytesOf(key)}, x'', x'', 0)`);
    return `${insert(table, ["encoded", "name", "version", "expires"], rows)} on duplicate key update expires = expires`;
  },
  latest: "lock in share mode",
};

function bytesOf(value: string | Uint8Array): string {
  return `x'${hexOf(value)}'`;
}

/** The row by which a key is locked. Two keys may have the same. */
function numberIn(key: string): number {
  return 1 + (new Hash().text(key).digest() % (LOCKS - 1));
}

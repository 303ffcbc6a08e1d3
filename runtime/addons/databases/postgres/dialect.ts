/** The SQL dialect of PostgreSQL and PGlite. */

import type { Key } from "../../../../actors/transaction.js";
import {
  parameter,
  parametersOf,
  q,
  render,
  type Statement,
  trusted,
} from "../../../participants/sql-branch/fragment.js";
import type { Dialect, Snapshots } from "../adapter.js";
import { hexOf, insertOrReplace, plainText } from "../statements.js";
import { PURE_READ } from "./connection.js";
import { lockAll, takeTurn } from "./keys/advisory-locks.js";
import { highestOf, numberAbove } from "./keys/change-numbers.js";
import { failUnless } from "./refusals.js";

/** A block comment, which may hold others. */
const NESTED = [1, 2, 3].reduce((inner) => `/\\*(?:${inner}(?!/\\*|\\*/)[\\s\\S])*\\*/|`, "").slice(0, -1);
/** Splits a text so that a semicolon in a literal, a quoted name or a comment ends no statement. */
export const TOKENS: RegExp = new RegExp(
  String.raw`\be'[^'\\]*(?:\\[\s\S][^'\\]*)*'|'[^']*'|"[^"]*"|\$(\w*)\$[\s\S]*?\$\1\$|--[^\n]*|${NESTED}|;|\w+|[\s\S]`,
  "gi",
);

export const NOW = "floor(date_part('epoch', clock_timestamp()) * 1000)::bigint";
export const USES_SNAPSHOT = "current_setting('transaction_isolation') in ('repeatable read', 'serializable')";
export const IS_SERIALIZABLE = "current_setting('transaction_isolation') = 'serializable'";

/** What the SQL depends on. It is read from the database before the first key is used. */
export type Facts = {
  /** The quoted name of the sequence of the changes. Undefined if this role may not use it, which an identity column allows. */
  sequence: string | undefined;
  /** The characters that the encoding of the database may lack. Undefined if it has all. */
  foreign: RegExp | undefined;
};

export function foreignIn(encoding: string): RegExp | undefined {
  if (encoding === "UTF8" || encoding === "SQL_ASCII") return undefined;
  return encoding === "LATIN1" ? /[\u0100-\uffff]/g : /[\u0080-\uffff]/g;
}

/** Writes the characters that the database lacks as JSON does. Values and changes are JSON, so they keep their meaning. */
export function escapeForeign(text: string, { foreign }: Facts): string {
  return foreign ? text.replace(foreign, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`) : text;
}

export function literalOf(text: string): string {
  return plainText(text) ?? `convert_from(${bytesOf(Buffer.from(text))}, 'UTF8')`;
}

/** The arguments of a driver's `query`. The cast keeps the driver from converting a parameter to the type that the server expects. */
export function argumentsOf(statement: Statement): [text: string, parameters?: string[]] {
  const [text, parameters] = [render(statement, (_, position) => `$${position}::text`), parametersOf(statement)];
  return parameters.length === 0 ? [text] : [text, parameters];
}

/** For a driver that can send several statements together only without parameters. */
export function asOneText(statements: readonly Statement[]): string {
  return statements.map((statement) => render(statement, (value) => `${literalOf(value)}::text`)).join("; ");
}

/** Inserts an expired row for a key that seems absent. That fails with a serialization error if the snapshot hides a row. */
export function reserving(table: string, encoded: string): string {
  return `insert into ${table} (encoded, name, version, expires) select encoded, '', '', 0 from ${encoded}`;
}

const SNAPSHOTS: Snapshots = {
  isUsed: USES_SNAPSHOT,
  locksReads: IS_SERIALIZABLE,
  mayWrite: (table) => {
    const privileges = ["insert", "update", "delete"].map(
      (name) => `has_table_privilege(${literalOf(table)}, '${name}')`,
    );
    return `(current_setting('transaction_read_only') = 'off' and ${privileges.join(" and ")})::text`;
  },
  reserve: (table, keys) =>
    `${reserving(table, `unnest(${arrayOf(keys)}) encoded`)} where ${USES_SNAPSHOT} order by encoded on conflict do nothing`,
  requireUnchanged: (table, keys) => `select 1 as one from ${table} where encoded = any(${arrayOf(keys)}) for share`,
  // A deleted row would count as a write, and transactions that have only read the same absent key would conflict.
  requireStillAbsent: (table, keys) => [
    "savepoint ayes_absent",
    SNAPSHOTS.reserve(table, keys),
    "rollback to savepoint ayes_absent",
    "release savepoint ayes_absent",
  ],
};

export function dialectOf(facts: Facts): Dialect {
  const text = (value: string) => literalOf(escapeForeign(value, facts));
  return {
    now: NOW,
    snapshots: SNAPSHOTS,
    text,
    bytes: bytesOf,
    among: (values) => `= any(${arrayOf(values)})`,
    hex: (column) => `encode(${column}, 'hex')`,
    asText: (expression) => `${expression}::text`,
    storedText: (column) => column,
    idIn: (selected) => (facts.foreign ? unescapeForeign(String(selected), facts) : String(selected)),
    onPrimary: (query) => [`select * from (${query}) ${PURE_READ}`],
    size: (column) => `octet_length(${column})`,
    replace: insertOrReplace,
    insertChunk,
    insertChange: (table, txn, changes) => {
      const { sequence } = facts;
      const row = `${text(txn)}, ${text(changes)}, ${NOW}`;
      if (!sequence)
        return [`insert into ${table} (txn, changes, made) values (${row}) returning number::text as number`];
      const numbering = { table, sequence };
      return [
        `insert into ${table} (number, txn, changes, made) overriding system value
          select ${numberAbove(numbering, "highest")}, ${row}
          from (select ${highestOf(numbering)} as highest offset 0) h returning number::text as number`,
      ];
    },
    // If a snapshot hides the key, the write that follows fails with a serialization error.
    requireAbsent: (table, key) => {
      const digits = parameter(hexOf(key));
      const isLive = trusted(`(expires is null or expires > ${NOW})`);
      const isAbsent = q`not exists (select from ${trusted(table)} where encoded = decode(${digits}, 'hex') and ${isLive})`;
      return failUnless(isAbsent, q`'key-exists ' || ${digits}`);
    },
    lock: (locks) => [lockAll(locks)],
    turnLocks: (keys, place) => ({ take: takeTurn(keys, place) }),
  };
}

function insertChunk(table: string, key: Key, bytes: Uint8Array): Statement {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
  return q`insert into ${trusted(table)} (encoded, name, version, bytes)
    values (decode(${parameter(hexOf(key))}, 'hex'), '', '', decode(${parameter(text)}, 'base64')) on conflict do nothing`;
}

function unescapeForeign(text: string, facts: Facts): string {
  return text.replace(/\\u([0-9a-f]{4})/g, (escaped, digits: string) => {
    const unit = String.fromCharCode(Number.parseInt(digits, 16));
    return escapeForeign(unit, facts) === escaped ? unit : escaped;
  });
}

function bytesOf(value: Uint8Array): string {
  return `decode('${hexOf(value)}', 'hex')`;
}

/** The planner weighs each item of a list that it can see, so a long list is passed as one text. */
function arrayOf(values: readonly (Key | Uint8Array)[]): string {
  const list = values.map(hexOf).join(",");
  return `array(select decode(digits, 'hex') from unnest('{${list}}'::text[]) digits)`;
}

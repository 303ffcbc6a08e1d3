/** Statements that several databases understand. */

import { AyesError } from "../../api/errors.js";
import type { Statement } from "../../participants/sql-branch/fragment.js";
import type { Row } from "../../participants/sql-branch/key-branch.js";
import type { PacketLimit } from "./adapter.js";

/** Characters that no library takes for a placeholder, and no server for an escape. */
const PLAIN = /^[\w .,:;"{}[\]()<>=+*/!%&@#|^~\n\t-]*$/;

/** Room for what an adapter or a tracer adds to a statement. */
const OTHER_BYTES = 1000;

/** A text between quotes, if it can stand there everywhere. */
export function plainText(value: string): string | undefined {
  return PLAIN.test(value) ? `'${value}'` : undefined;
}

export function hexOf(value: string | Uint8Array): string {
  return Buffer.from(value).toString("hex");
}

export function insert(table: string, columns: readonly string[], rows: readonly string[]): string {
  return `insert into ${table} (${columns.join(", ")}) values ${rows.join(", ")}`;
}

/** Inserts rows, or replaces those that have the same first column, as PostgreSQL and SQLite have it. */
export function insertOrReplace(table: string, columns: readonly string[], rows: readonly string[]): string {
  const [key, ...others] = columns;
  const set = others.map((column) => `${column} = excluded.${column}`).join(", ");
  return `${insert(table, columns, rows)} on conflict (${key}) do update set ${set}`;
}

/** Refuses a statement for which the server would close the connection. The texts are ASCII, so their length is their size. */
export function requireRoom(statements: readonly string[], limit: PacketLimit): void {
  const bytes = statements.reduce((most, { length }) => Math.max(most, length), 0) + OTHER_BYTES;
  if (bytes <= limit.bytes) return;
  const [needs, takes] = [bytes, limit.bytes].map((size) => Math.ceil(size / 2 ** 20));
  const detail = `the database accepts packets of up to ${takes} MiB, and this transaction needs ${needs} MiB`;
  throw new AyesError("too-large", detail, { next: `raise ${limit.setting}, or write less in one transaction` });
}

/** Runs statements one after the other. Resolves with the rows of the last statement that has any. */
export async function runEach(
  statements: readonly Statement[],
  run: (statement: Statement) => Promise<readonly object[]>,
): Promise<readonly Row[]> {
  let last: readonly object[] = [];
  for (const statement of statements) {
    const rows = await run(statement);
    if (rows.length > 0) last = rows;
  }
  return last.map((row) => Object.values(row));
}

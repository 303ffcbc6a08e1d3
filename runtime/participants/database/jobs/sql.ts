/** Builds the pieces of SQL that the statements on the job tables share, and reads what they select. */

import type { Value as Encoded } from "../../../../actors/transaction.js";
import type { Dialect, Row } from "../adapter.js";
import { KEYS_TABLE } from "../key-tables.js";
import type { JobDialect } from "./job-tables.js";
import { type ADDED_COLUMNS, JOBS_TABLE, LEASES_TABLE, QUEUES_TABLE } from "./layout.js";

/** Both dialects, and the qualified names of the tables. `clock` moves on within a message, unlike `now`. */
export type Sql = Omit<Dialect, "now"> &
  JobDialect &
  Record<"clock" | "jobs" | "leases" | "queues" | "keys", string> & {
    /** Whether the job table is known to have the `ADDED_COLUMNS`. It can become true at any time. */
    hasAddedColumns: boolean;
    /** False for a role that may read only the job table. */
    mayReadLeases: boolean;
  };

/**
 * Expressions by column. MySQL evaluates assignments from left to right, with the new values. So a column must come after all
 * assignments that read it.
 */
export type Assignments = Readonly<Record<string, string | number | null>>;

export const INDEX_ORDER = "order by sort_rank, sort_at, number";
export const IS_FINISHED = "state in ('done', 'cancelled')";

export function sqlOf(keys: Dialect, jobs: JobDialect, place: string): Sql {
  const tables = {
    jobs: place + JOBS_TABLE,
    leases: place + LEASES_TABLE,
    queues: place + QUEUES_TABLE,
    keys: place + KEYS_TABLE,
  };
  return { ...keys, ...jobs, ...tables, clock: keys.now, hasAddedColumns: false, mayReadLeases: true };
}

type AddedColumn = (typeof ADDED_COLUMNS)[number];

export function selectAdded(sql: Sql, column: AddedColumn): string {
  return sql.hasAddedColumns ? sql.storedText(column) : "null";
}

/** The values are dropped if the table lacks the columns. */
export function assignAdded(sql: Sql, values: Partial<Record<AddedColumn, string | undefined>>): Assignments {
  if (!sql.hasAddedColumns) return {};
  return Object.fromEntries(Object.entries(values).map(([column, value]) => [column, value ? sql.text(value) : null]));
}

export function textIn(selected: unknown): string | undefined {
  return selected === null ? undefined : String(selected);
}

/** Names the columns of a query, because most drivers return a row as an object. */
export function columns(...expressions: readonly (string | number)[]): string {
  return expressions.map((expression, index) => `${expression} as c${index}`).join(", ");
}

/** `queue` is an expression. Queue names need no escapes, so callers put them between quotes. */
export function inStage(sql: Sql, stage: number | readonly number[], queue: string): string {
  const stages = typeof stage === "number" ? `= ${stage}` : `in (${stage.join(", ")})`;
  return `from ${sql.jobs} j ${sql.using("stage")} where stage ${stages} and queue = ${queue}`;
}

export function withIds(sql: Sql, queue: string, ids: readonly string[]): string {
  return `from ${sql.jobs} ${sql.using("id")} where id in (${ids.map(sql.text).join(", ")}) and queue = '${queue}'`;
}

export function withNumbers(sql: Sql, numbers: Iterable<number>): string {
  return `from ${sql.jobs} ${sql.using("primary")} where number in (${[...numbers].join(", ")})`;
}

export function assign(assignments: Assignments): string {
  return Object.entries(assignments)
    .map(([column, value]) => `${column} = ${value}`)
    .join(", ");
}

export function update(sql: Sql, numbers: readonly number[], assignments: Assignments): string {
  return `update ${sql.jobs} ${sql.using("primary")} set ${assign(assignments)} where number in (${numbers.join(", ")})`;
}

/** One statement that updates each row in its own way, or none without rows. All rows must assign the same columns. */
export function updateEach(sql: Sql, rows: ReadonlyMap<number, Assignments>): string[] {
  const [first] = rows.values();
  if (!first) return [];
  const merged = Object.keys(first).map((column) => {
    const cases = [...groupBy(rows, ([, assignments]) => assignments[column])];
    const branches = cases.map(
      ([value, some]) => `when number in (${some.map(([number]) => number).join(", ")}) then ${value}`,
    );
    return [column, cases.length === 1 ? first[column] : `case ${branches.join(" ")} else ${column} end`];
  });
  return [update(sql, [...rows.keys()], Object.fromEntries(merged))];
}

export function groupBy<Item, Key>(items: Iterable<Item>, keyOf: (item: Item) => Key): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (!groups.get(key)?.push(item)) groups.set(key, [item]);
  }
  return groups;
}

/** The literals for a pair of columns such as `data` and `data_bytes`. */
export function literalsOf(sql: Sql, value: Encoded | undefined): [text: string, bytes: string] {
  if (value === undefined) return ["null", "null"];
  return typeof value === "string" ? [sql.text(value), "null"] : ["null", sql.bytes(value)];
}

export function selectEncoded(sql: Sql, column: "data" | "result"): [text: string, hex: string] {
  // SQLite makes an empty text of null.
  return [sql.storedText(column), `case when ${column}_bytes is not null then ${sql.hex(`${column}_bytes`)} end`];
}

/** The bytes in these pairs of columns. */
export function sizeOf(sql: Sql, ...pairs: readonly ("data" | "result")[]): string {
  return pairs.map((column) => `coalesce(${sql.size(column)}, ${sql.size(`${column}_bytes`)}, 0)`).join(" + ");
}

export function encodedIn(text: unknown, hex: unknown): Encoded | undefined {
  if (text !== null) return String(text);
  return hex === null ? undefined : new Uint8Array(Buffer.from(String(hex), "hex"));
}

export function numberIn(selected: unknown): number | undefined {
  return selected === null || selected === undefined ? undefined : Number(selected);
}

/** The numbers of the first rows, up to the row whose size exceeds `bytes` in total. Each row has a number and a size. */
export function numbersWithin(rows: readonly Row[], bytes: number): number[] {
  const numbers: number[] = [];
  let room = bytes;
  for (const [number, size] of rows) {
    if (room <= 0) break;
    numbers.push(Number(number));
    room -= Number(size);
  }
  return numbers;
}

/** Sorts rows that start with a number into the order of `numbers`. */
export function inOrderOf(numbers: readonly number[], rows: readonly Row[]): Row[] {
  const byNumber = new Map(rows.map((row) => [Number(row[0]), row]));
  return numbers.map((number) => byNumber.get(number)).filter((row) => row !== undefined);
}

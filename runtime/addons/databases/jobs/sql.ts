/** Builds the pieces of SQL that the statements on the job tables share, and reads what they select. */

import type { Value as Encoded } from "../../../../actors/transaction.js";
import { type Fragment, listOf, q, type Term, trusted } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import type { Dialect } from "../adapter.js";
import { KEYS_TABLE } from "../key-tables.js";
import type { Cell, JobDialect, RowChange } from "./dialect.js";
import type { Lease } from "./job-tables.js";
import { JOBS_TABLE, type JobColumn, LEASES_TABLE, QUEUES_TABLE } from "./layout.js";

/** Both dialects, and the qualified names of the tables. `clock` moves on within a message, unlike `now`. */
export type Sql = JobDialect &
  Pick<Dialect, "idIn"> &
  Record<"storedText" | "hex" | "size", (column: ColumnName) => Fragment> &
  Record<"clock" | "jobs" | "leases" | "queues" | "keys", Fragment> & {
    /** Like `storedText`, for the first characters. */
    startOf(column: ColumnName, characters: number): Fragment;
    /** False for a role that may read only the job table. */
    mayReadLeases: boolean;
  };

/**
 * Expressions by column. MySQL evaluates assignments from left to right, with the new values. So a column must come after all
 * assignments that read it.
 */
export type Assignments = Readonly<Partial<Record<JobColumn, Term>>>;

/** The other names belong to the tables of queues and keys. */
type ColumnName = JobColumn | "claims" | "encoded" | "value" | "version";

export const INDEX_ORDER: Fragment = q`order by sort_rank, sort_at, number`;
export const IS_FINISHED: Fragment = q`state in ('done', 'cancelled')`;

export function sqlOf(keys: Dialect, jobs: JobDialect, place: string): Sql {
  return {
    ...jobs,
    idIn: keys.idIn,
    storedText: (column) => trusted(keys.storedText(column)),
    startOf: (column, characters) => trusted(keys.storedText(`substr(${column}, 1, ${characters})`)),
    hex: (column) => trusted(keys.hex(column)),
    size: (column) => trusted(keys.size(column)),
    clock: trusted(keys.now),
    jobs: trusted(place + JOBS_TABLE),
    leases: trusted(place + LEASES_TABLE),
    queues: trusted(place + QUEUES_TABLE),
    keys: trusted(place + KEYS_TABLE),
    mayReadLeases: true,
  };
}

export function assignValues(sql: Sql, values: Partial<Record<JobColumn, Cell>>): Assignments {
  return Object.fromEntries(Object.entries(values).map(([column, value]) => [column, sql.value(value)]));
}

export function textIn(selected: unknown): string | undefined {
  return selected === null ? undefined : String(selected);
}

/** Names the columns of a query, because most drivers return a row as an object. */
export function columns(...terms: readonly (Term | JobColumn)[]): Fragment {
  return listOf(terms.map((term, index) => q`${typeof term === "string" ? trusted(term) : term} as c${index}`));
}

/** Selects a condition as 1 or 0. */
export function flag(condition: Fragment): Fragment {
  return q`case when ${condition} then 1 else 0 end`;
}

/** `queue` is a name, or an expression for a name. */
export function inStage(sql: Sql, stage: number | readonly number[], queue: string | Fragment): Fragment {
  const stages = typeof stage === "number" ? q`= ${stage}` : q`in (${listOf(stage)})`;
  return q`from ${sql.jobs} j ${sql.using("stage")} where stage ${stages} and queue = ${typeof queue === "string" ? sql.value(queue) : queue}`;
}

export function withIds(sql: Sql, queue: string, ids: readonly string[]): Fragment {
  return q`from ${sql.jobs} ${sql.using("id")} where id ${sql.among(ids)} and queue = ${sql.value(queue)}`;
}

export function withNumbers(sql: Sql, numbers: readonly number[]): Fragment {
  return q`from ${sql.jobs} ${sql.using("primary")} where number ${sql.among(numbers)}`;
}

/** Selects and locks the row of a job that is running under this lease. */
export function withLease(sql: Sql, { number, lease }: Lease): Fragment {
  return q`from ${sql.jobs} where number = ${sql.value(number)} and lease = ${sql.value(lease)} and state = 'running' ${sql.forUpdate}`;
}

export function assign(assignments: Assignments): Fragment {
  return listOf(Object.entries(assignments).map(([column, term]) => q`${trusted(column)} = ${term}`));
}

export function update(sql: Sql, numbers: readonly number[], assignments: Assignments): Fragment {
  return q`update ${sql.jobs} ${sql.using("primary")} set ${assign(assignments)} where number ${sql.among(numbers)}`;
}

export function updateId(sql: Sql, queue: string, id: string, assignments: Assignments): Fragment {
  return q`update ${sql.jobs} ${sql.using("id")} set ${assign(assignments)} where id = ${sql.value(id)} and queue = ${sql.value(queue)}`;
}

/** Writes other values into each row. Rows that change the same columns share a statement. */
export function updateEach(sql: Sql, changes: readonly RowChange[]): Fragment[] {
  return [...Map.groupBy(changes, (row) => Object.keys(row).join())].map(([names, rows]) => {
    const changed = names.split(",").filter((name) => name !== "number") as JobColumn[];
    if (sql.updateRows && rows.length > 1) return sql.updateRows(sql.jobs, changed, rows);
    return update(
      sql,
      numbersOf(rows),
      Object.fromEntries(changed.map((column) => [column, casesOf(sql, rows, column)])),
    );
  });
}

function casesOf(sql: Sql, rows: readonly RowChange[], column: JobColumn): Fragment {
  const cases = [...Map.groupBy(rows, (row) => row[column])];
  if (cases.length === 1) return sql.value(cases[0]?.[0]);
  const branches = cases.map(([value, some]) => q`when number ${sql.among(numbersOf(some))} then ${sql.value(value)}`);
  return q`case ${listOf(branches, " ")} else ${trusted(column)} end`;
}

function numbersOf(rows: readonly RowChange[]): number[] {
  return rows.map(({ number }) => number);
}

/** The values for a pair of columns such as `data` and `data_bytes`. */
export function cellsOf(value: Encoded | undefined): [text: Cell, bytes: Cell] {
  return typeof value === "string" ? [value, undefined] : [undefined, value];
}

export function selectEncoded(sql: Sql, column: "data" | "result"): [text: Fragment, hex: Fragment] {
  const bytes = `${column}_bytes` as const;
  // SQLite makes an empty text of null.
  return [sql.storedText(column), q`case when ${trusted(bytes)} is not null then ${sql.hex(bytes)} end`];
}

/** The bytes in these pairs of columns. */
export function sizeOf(sql: Sql, ...pairs: readonly ("data" | "result")[]): Fragment {
  return listOf(
    pairs.map((column) => q`coalesce(${sql.size(column)}, ${sql.size(`${column}_bytes`)}, 0)`),
    " + ",
  );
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

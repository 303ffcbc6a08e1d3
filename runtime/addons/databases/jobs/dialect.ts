/** The SQL for jobs that differs between databases, besides the `Dialect` of the keys. */

import { type Fragment, listOf, q, trusted } from "../../../participants/sql-branch/fragment.js";
import { hexOf } from "../statements.js";
import type { JobColumn } from "./layout.js";

/** A value of a column. Undefined counts as null. */
export type Cell = string | Uint8Array | number | null | undefined;
/** New values for the row with this number. */
export type RowChange = { readonly number: number } & Readonly<Partial<Record<JobColumn, Cell>>>;

export type JobDialect = {
  /** A parameter, or an escaped literal. */
  value(value: Cell): Fragment;
  /** Follows an expression, and holds if that equals one of the values. There is at least one value. */
  among(values: readonly Cell[]): Fragment;
  /** Like `Dialect.now`, but constant within a statement, so that it can bound an index scan. */
  now: Fragment;
  /** The statements that run a query on the primary, and fail on a standby. The query must neither write nor lock. */
  onPrimary(query: Fragment): readonly Fragment[];
  /** A query with a row for each column of the job table, which starts with the name of the column. */
  listColumns(place: string): Fragment;
  /** The clause that locks the selected rows and waits for others, and the one that skips locked rows. */
  forUpdate: Fragment;
  skipLocked: Fragment;
  /** Follows the name of the table where the optimizer might choose another index, and lock more rows. */
  using(index: "primary" | "stage" | "id" | "group"): Fragment;
  /** A text with the times in the column `errors`, and no other digits. */
  failureTimes: Fragment;
  /** Whether GROUP BY skips from group to group in an index. Other databases need a recursive query for that. */
  hasLooseIndexScan?: true;
  /** Whether a locking read in the index of ids can lock the gap before a row, and so block sends. */
  locksGaps?: true;
  /** Deletes jobs by a condition on their numbers. */
  deleteFrom(table: Fragment, where: Fragment): Fragment;
  /** A statement that must precede the first read in a transaction of the application that is going to write. */
  beginWriting?(table: Fragment): Fragment;
  /** Zero, or an error if the previous statement has failed. It is present where `ApplicationTransaction.ask` cannot stop at a failure. */
  guardedZero?: Fragment;
  /** Shortens the waits for the locks of rows, until our transaction ends. It selects nothing. */
  briefLockWaits?: Fragment;
  /** Whether a failed statement aborts its whole transaction. */
  abortsOnError?: boolean;
  /** Follows an INSERT. For a row whose unique `key` is taken, it runs the assignments on the stored row instead, if there are any. */
  onConflict(key: Fragment, assignments?: Fragment): Fragment;
  /** The same as an upsert of one job with these assignments followed by one without, but with fewer locks. Nothing may run between the two. */
  upsertTwice?(
    table: Fragment,
    columns: Fragment,
    values: [first: Fragment, second: Fragment],
    assignments: Fragment,
  ): Fragment[];
  /** The value that an upsert would have inserted. */
  proposed(column: JobColumn | "expires_at"): Fragment;
  /** Selects one row for each list of values, which starts with a number. `columns` gets expressions for them, which may be used in subqueries. */
  forEach(rows: readonly (readonly Cell[])[], columns: (values: readonly Fragment[]) => Fragment): Fragment;
  /** Writes other values into these columns of each job. Without it, each column gets a CASE expression. */
  updateRows?(table: Fragment, columns: readonly JobColumn[], rows: readonly RowChange[]): Fragment;
};

/** The part of the dialect that PostgreSQL and SQLite share. */
export const STANDARD_SQL: Pick<JobDialect, "deleteFrom" | "onConflict" | "proposed"> = {
  deleteFrom: (table, where) => q`delete from ${table} where ${where}`,
  onConflict: (key, assignments) =>
    q`on conflict (${key}) do ${assignments ? q`update set ${assignments}` : q`nothing`}`,
  proposed: (column) => trusted(`excluded.${column}`),
};

/** For the databases that take numbers and bytes as literals. */
export function valuesWith(text: (value: string) => Fragment): Pick<JobDialect, "value" | "among"> {
  const value = (cell: Cell = null): Fragment => {
    if (typeof cell === "string") return text(cell);
    return cell instanceof Uint8Array ? trusted(`x'${hexOf(cell)}'`) : q`${cell}`;
  };
  return { value, among: (values) => q`in (${listOf(values.map(value))})` };
}

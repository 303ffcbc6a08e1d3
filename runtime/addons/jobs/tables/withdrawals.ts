/** Deletes jobs that no claim has touched. A claim skips the locked rows, and a row that a claim has changed no longer matches. */

import { type Fragment, q, type Term } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import { HAS_HISTORY, OWNER } from "../../databases/jobs/layout.js";
import type { Script } from "../../databases/jobs/script.js";
import { columns, type Sql, withIds, withNumbers } from "../../databases/jobs/sql.js";
import type { Withdrawal } from "../job-store.js";

const IS_UNTOUCHED = q`state = 'waiting' and not ${HAS_HISTORY}`;

/** With `numbers`, the query uses the primary key instead of the index of ids. */
export function untouchedIn(sql: Sql, { queue, ids }: Withdrawal, numbers?: readonly number[]): Fragment {
  const rows = numbers ? q`${withNumbers(sql, numbers)} and id ${sql.among(ids)}` : withIds(sql, queue, ids);
  return q`select ${columns("number", sql.storedText("data"))} ${rows} and reserved = ${OWNER} and ${IS_UNTOUCHED}`;
}

/** Takes the rows of `untouchedIn`. */
export function isApproved(withdrawal: Withdrawal, rows: readonly Row[]): boolean {
  if (rows.length < withdrawal.ids.length) return false;
  withdrawal.approve?.(rows.map(([, data]) => String(data)));
  return true;
}

/** Locks the rows, and returns the statement that deletes them. It spares a row that the same transaction has replaced meanwhile. */
export function* withdrawing(sql: Sql, withdrawal: Withdrawal, zero: Term = 0, known?: number[]): Script<Fragment> {
  const rows = known?.length === 0 ? [] : yield [q`${untouchedIn(sql, withdrawal, known)} ${sql.forUpdate}`];
  if (!isApproved(withdrawal, rows)) throw withdrawal.refusal();
  const numbers = rows.map(([number]) => Number(number));
  return sql.deleteFrom(sql.jobs, q`number ${sql.among(numbers)} and ${IS_UNTOUCHED} and attempt = ${zero}`);
}

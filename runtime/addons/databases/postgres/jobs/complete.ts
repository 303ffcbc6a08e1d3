/** Completes jobs in PostgreSQL without reading their rows first, which makes jobs that write a row about 60% faster. */

import { type Fragment, q } from "../../../../participants/sql-branch/fragment.js";
import type { BlindEndings } from "../../jobs/job-tables.js";
import { REPLACED, STAGE } from "../../jobs/layout.js";
import { cellsOf } from "../../jobs/sql.js";
import type { Facts } from "../dialect.js";
import { failUnless } from "../refusals.js";
import { recordsOf } from "./records.js";
import type { Invoke, StoredQuery } from "./stored-query.js";

const CLOCK = q`(select floor(date_part('epoch', statement_timestamp()) * 1000)::bigint as at_ms) clock`;

/**
 * Selects the positions of the jobs that it has completed. It skips a row that another transaction has locked or has just changed.
 * A join by `ctid` has only one possible plan. With a join by number, old statistics could lead to a scan of all jobs.
 */
export const COMPLETE: StoredQuery<"done"> = {
  prefix: "ayes_complete_",
  parameters: { done: "jsonb" },
  columns: "ordinal integer",
  text: ({ jobs }, { done }) => q`
  with held as materialized (
    select ordinal, place, keep, text, bytes
    from jsonb_to_recordset(${done}) d (ordinal integer, number bigint, lease bigint, keep bigint, text text, bytes bytea), lateral (
      select ctid as place from ${jobs} j where j.number = d.number and j.lease = d.lease and state = 'running' for update skip locked) j
  ), completed as (
    update ${jobs} set ${completion(q`keep`, q`text`, q`bytes`)}
    from held, ${CLOCK} where ctid = place returning ordinal
  )
  select ordinal from completed`,
};

/** The same for the commit of `job.transaction()`. It waits for the row, and fails if the lease is lost. */
export const COMPLETE_OR_FAIL: StoredQuery<"job_number" | "job_lease" | "keep_ms" | "new_text" | "new_bytes"> = {
  prefix: COMPLETE.prefix,
  parameters: { job_number: "bigint", job_lease: "bigint", keep_ms: "bigint", new_text: "text", new_bytes: "bytea" },
  columns: "refused integer",
  text: ({ jobs }, given) => q`
  with completed as (
    update ${jobs} set ${completion(given.keep_ms, given.new_text, given.new_bytes)}
    from ${CLOCK} where number = ${given.job_number} and lease = ${given.job_lease} and state = 'running' returning number
  )
  ${failUnless(q`exists (select from completed)`, q`'lease-lost'`)}`,
};

/** Locks the row for the commit of a step, and fails if the lease is lost. */
export const HOLD_OR_FAIL: StoredQuery<"job_number" | "job_lease"> = {
  prefix: COMPLETE.prefix,
  parameters: { job_number: "bigint", job_lease: "bigint" },
  columns: "refused integer",
  text: ({ jobs }, { job_number, job_lease }) =>
    failUnless(
      q`exists (select from ${jobs} where number = ${job_number} and lease = ${job_lease} and state = 'running' for update)`,
      q`'lease-lost'`,
    ),
};

/** A job that may unblock another job stays pending, and the next claim settles it. */
function completion(keepMs: Fragment, text: Fragment, bytes: Fragment): Fragment {
  const unblocks = q`turn is not null or reserved = ${REPLACED}`;
  return q`state = 'done', finished_at = at_ms, kept_until = at_ms + ${keepMs}, result = ${text}, result_bytes = ${bytes},
      stage = case when ${unblocks} then ${STAGE.pending} else ${STAGE.done} end,
      sort_at = case when ${unblocks} then 0 else at_ms + ${keepMs} end,
      reserved = nullif(reserved, ${REPLACED}), turn = null, lease = null`;
}

export function blindEndingsOf(invoke: Invoke, facts: Facts): BlindEndings {
  return {
    complete: (sql, completions) => {
      const records = completions.map(({ number, lease, keepMs, result }, ordinal) => {
        const [text, bytes] = cellsOf(result);
        return { ordinal, number, lease, keep: keepMs, text, bytes };
      });
      return invoke(sql, COMPLETE, { done: recordsOf(records, facts) });
    },
    completeOrFail: (sql, { number, lease, keepMs, result }) => {
      const [text, bytes] = cellsOf(result);
      return invoke(sql, COMPLETE_OR_FAIL, {
        job_number: sql.value(number),
        job_lease: sql.value(lease),
        keep_ms: sql.value(keepMs),
        new_text: sql.value(text),
        new_bytes: sql.value(bytes),
      });
    },
    holdOrFail: (sql, { number, lease }) =>
      invoke(sql, HOLD_OR_FAIL, { job_number: sql.value(number), job_lease: sql.value(lease) }),
  };
}

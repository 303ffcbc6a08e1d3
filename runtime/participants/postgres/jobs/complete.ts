/** Completes jobs in PostgreSQL without reading their rows first. */

import { type Fragment, q, trusted } from "../../database/fragment.js";
import type { BlindEndings, Completion } from "../../database/jobs/job-tables.js";
import { REPLACED, STAGE } from "../../database/jobs/layout.js";
import { cellsOf, withLease } from "../../database/jobs/sql.js";
import { type Facts, NOW } from "../dialect.js";
import { failUnless } from "../refusals.js";
import { recordsOf } from "./records.js";
import type { Invoke, StoredQuery } from "./stored-query.js";

const PARAMETERS = { done: "jsonb" };

/** Selects the positions of the jobs that it has completed. It skips a row that another transaction has locked. */
export const COMPLETE: StoredQuery<"done"> = {
  prefix: "ayes_complete_",
  parameters: PARAMETERS,
  columns: "ordinal integer",
  text: ({ jobs }, { done }) =>
    q`with completed as (${completion(jobs, done, q`(select number from ${jobs} where number = d.number for update skip locked)`)})
  select ordinal from completed`,
};

/** The same for the commit of `job.transaction()`. It waits for the row, and fails if the lease is lost. */
export const COMPLETE_OR_FAIL: StoredQuery<"done"> = {
  prefix: COMPLETE.prefix,
  parameters: PARAMETERS,
  columns: "refused integer",
  text: ({ jobs }, { done }) => q`with completed as (${completion(jobs, done, q`d.number`)})
  ${failUnless(q`exists (select from completed)`, q`'lease-lost'`)}`,
};

/** A job that may unblock another job stays pending, and the next claim settles it. */
function completion(jobs: Fragment, done: Fragment, number: Fragment): Fragment {
  const unblocks = q`turn is not null or reserved = ${REPLACED}`;
  return q`
  update ${jobs} j set state = 'done', finished_at = at_ms, kept_until = at_ms + keep, result = d.text, result_bytes = d.bytes,
    stage = case when ${unblocks} then ${STAGE.pending} else ${STAGE.done} end,
    sort_at = case when ${unblocks} then 0 else at_ms + keep end,
    reserved = nullif(reserved, ${REPLACED}), turn = null, lease = null
  from (select ordinal, ${number} as number, lease, keep, text, bytes, (select ${trusted(NOW)}) as at_ms
    from jsonb_to_recordset(${done}) d (ordinal integer, number bigint, lease bigint, keep bigint, text text, bytes bytea) offset 0) d
  where j.number = d.number and j.lease = d.lease and state = 'running'
  returning ordinal`;
}

export function blindEndingsOf(invoke: Invoke, facts: Facts): BlindEndings {
  const valuesOf = (completions: readonly Completion[]): { done: Fragment } => {
    const records = completions.map(({ number, lease, keepMs, result }, ordinal) => {
      const [text, bytes] = cellsOf(result);
      return { ordinal, number, lease, keep: keepMs, text, bytes };
    });
    return { done: recordsOf(records, facts) };
  };
  return {
    complete: (sql, completions) => invoke(sql, COMPLETE, valuesOf(completions)),
    completeOrFail: (sql, completion) => invoke(sql, COMPLETE_OR_FAIL, valuesOf([completion])),
    holdOrFail: (sql, lease) => failUnless(q`exists (select ${withLease(sql, lease)})`, q`'lease-lost'`),
  };
}

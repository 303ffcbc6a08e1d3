/** The function that completes jobs and claims the next ones, in one statement. */

import { HAS_HISTORY, JOBS_TABLE, REPLACED, STAGE } from "../../database/jobs/layout.js";
import { NOW } from "../dialect.js";
import { internalFunction, type StoredFunction } from "./stored-function.js";

/** How the name of the function begins. */
export const CLAIM_FUNCTION = "ayes_claim_";

/** The separators of the function's result. Neither JSON nor an id can contain them. */
export const [RECORD, FIELD] = ["\x1e", "\x1f"];

const PARAMETERS = [
  "done bigint[]",
  "done_leases bigint[]",
  "done_results text[]",
  "keep_ms bigint",
  "job_queue text default null",
  "wanted integer default 0",
  "room_bytes bigint default 0",
  "new_lease bigint default null",
  "lease_ms bigint default null",
  "allows_suspects boolean default false",
  "cursors bigint[] default null",
  "settled_at bigint default null",
  "new_worker text default null",
  "expects_one boolean default false",
];

/**
 * Plans outlive the size of their table, so only those that follow an index are allowed. The lock timeout ends the wait for a job that
 * an open transaction of the application has locked.
 */
const SETTINGS = [
  "enable_seqscan = off",
  "enable_bitmapscan = off",
  "enable_sort = off",
  "jit = off",
  "plan_cache_mode = force_generic_plan",
  "lock_timeout = 200",
];

const LEASING = `state = 'running', attempt = attempt + 1, started_at = at_ms, lease = new_lease, worker = new_worker,
          stage = ${STAGE.leased}, sort_rank = 0, sort_at = at_ms + lease_ms`;
const LOWEST = "-9000000000000000000";
const HIGHEST = "9000000000000000000";

/**
 * The first record of the result has the completed numbers, the time, when the next pending row is due, whether a ready job is left, and
 * the microseconds of the scan. Each further record is a claimed job.
 *
 * Nothing is claimed while a pending row is due, unless the caller has settled the queue at `settled_at`. `cursors` holds triples of
 * `sort_rank`, `sort_at` and `number` in ascending order. Within each of these ranks the scan starts there.
 *
 * With `expects_one`, a single statement first tries to claim the only ready job. That answer has no duration of the scan. The
 * other variables have a block of their own, so that this statement does not wait for their initial values.
 */
export function claimFunctionIn(place: string): StoredFunction {
  const jobs = place + JOBS_TABLE;
  const inStage = (stage: number) => `from ${jobs} where stage = ${stage} and queue = job_queue`;
  const ready = `${inStage(STAGE.ready)} and (allows_suspects or suspect is null)`;
  const order = "order by sort_rank, sort_at, number";
  const pending = `select sort_at ${inStage(STAGE.pending)} ${order} limit 1`;
  const body = `
declare claimed text;
begin
  if expects_one then
${claimingOneIn(jobs, `${ready} ${order}`, pending)}
    if found then return claimed; end if;
  end if;
declare
  at_ms bigint := coalesce(settled_at, ${NOW}); starts bigint[] := array[${LOWEST}, 0, 0] || cursors;
  completed text; pending_at bigint; is_left boolean; picked tid[] := '{}'; known bigint[]; job record; began timestamptz; took bigint;
begin
  if done is not null then
${completionIn(jobs)}
  end if;
  if wanted > 0 then
    ${pending} into pending_at;
  end if;
  if wanted > 0 and (pending_at is null or pending_at > at_ms or settled_at is not null) then
    began := clock_timestamp();
${scanning(ready, order)}
    took := date_part('epoch', clock_timestamp() - began) * 1000000;
    if cardinality(picked) > 0 then
${leasingIn(jobs)}
    end if;
    if cardinality(picked) < wanted and cursors is null then
      select true into is_left ${ready} ${order} limit 1;
    end if;
  end if;
  return concat_ws(chr(30), concat(completed, chr(31), at_ms, chr(31), pending_at, chr(31), is_left, chr(31), took), claimed);
end;
end`;
  return internalFunction(place + CLAIM_FUNCTION, {
    parameters: PARAMETERS,
    returns: "text",
    settings: SETTINGS,
    body,
  });
}

function completionIn(jobs: string): string {
  const unblocks = `turn is not null or reserved = ${REPLACED}`;
  return `    with ended as (
      update ${jobs} set state = 'done', finished_at = at_ms, kept_until = at_ms + keep_ms,
        result = done_results[array_position(done, number)],
        stage = case when ${unblocks} then ${STAGE.pending} else ${STAGE.done} end,
        sort_at = case when ${unblocks} then 0 else at_ms + keep_ms end,
        reserved = nullif(reserved, ${REPLACED}), turn = null, lease = null
      where number = any(done) and lease = done_leases[array_position(done, number)] and state = 'running' returning number
    ) select string_agg(number::text, ',') into completed from ended;`;
}

function scanning(ready: string, order: string): string {
  return `    <<scan>> for i in 1 .. cardinality(starts) by 3 loop
      for job in select ctid, coalesce(octet_length(data), octet_length(data_bytes), 0) as size,
        case when ${HAS_HISTORY} then number end as known ${ready}
        and (sort_rank, sort_at, number) >= (starts[i], starts[i + 1], starts[i + 2]) and sort_rank < coalesce(starts[i + 3], ${HIGHEST})
        ${order} limit wanted - cardinality(picked) for update skip locked
      loop
        picked := picked || job.ctid;
        if job.known is not null then known := known || job.known; end if;
        room_bytes := room_bytes - job.size;
        exit scan when room_bytes <= 0 or cardinality(picked) = wanted;
      end loop;
    end loop;`;
}

function leasingIn(jobs: string): string {
  return `      with leased as (
        update ${jobs} set ${LEASING} where ctid = any(picked) returning concat(${fieldsWith("array_position(known, number)")}) as fields
      ) select string_agg(fields, chr(30)) into claimed from leased;`;
}

/** The statement for a single job. It claims nothing if a second job is ready, a pending row is due, or the job has a history. */
function claimingOneIn(jobs: string, ready: string, pending: string): string {
  return `    update ${jobs} set ${LEASING} from (select ${NOW} as at_ms, (${pending}) as pending_at) clock
    where ctid = (select ctid ${ready} limit 1 for update skip locked) and (select 1 ${ready} offset 1 limit 1) is null
      and coalesce(pending_at > at_ms, true) and not ${HAS_HISTORY}
    returning concat(chr(31), at_ms, chr(31), pending_at, chr(30), ${fieldsWith("null")}) into claimed;`;
}

/** The record of a claimed job. `known` is an expression that is null unless the job has a history. */
function fieldsWith(known: string): string {
  const about = ["number", "id", "attempt", "crashes", "suspect", "turn", "priority", "due_at", "due_at - sent_at"];
  return [...about, known, "traceparent", "data", "encode(data_bytes, 'hex')"].join(", chr(31), ");
}

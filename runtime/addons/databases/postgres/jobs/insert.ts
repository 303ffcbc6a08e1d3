/** The insert of PostgreSQL, for our own commits, for `{ transaction }` and for `ayes_send`. */

import { DEDUPLICATION_MS } from "../../../../api/limits.js";
import { DECISIONS_TABLE, SCOPE_ROW } from "../../../../participants/decision-rows.js";
import { type Fragment, listOf, parameter, q, reusable } from "../../../../participants/sql-branch/fragment.js";
import type { Insertion, StoredInsert } from "../../jobs/job-tables.js";
import { JOBS_TABLE, OWNER, REPLACED, STAGE, TURN } from "../../jobs/layout.js";
import type { Script } from "../../jobs/script.js";
import { cellsOf } from "../../jobs/sql.js";
import { type Facts, NOW } from "../dialect.js";
import { repairOf } from "../keys/change-numbers.js";
import { catchingUpIn, jobNumberingIn, NUMBER_TAKEN } from "./job-numbers.js";
import { recordsAsText } from "./records.js";
import { dollarQuoted, internalFunction, type StoredFunction } from "./stored-function.js";
import { CACHED_PLANS } from "./stored-query.js";

/** How the name of the function begins. */
export const INSERT_FUNCTION = "ayes_insert_";

const ATTEMPTS = 4;

/**
 * With `own_scope`, it returns null and inserts nothing if the database has another scope. Otherwise it returns the ordinals of the
 * duplicates, a semicolon, and the `server` to pass next time. That is the name of a running server and a database that are known to have
 * this scope, which saves reading the scope. Only a transaction of the application passes `own_scope`.
 *
 * Every role may call a new function, so this one must do nothing that its caller could not do with plain statements.
 */
export function insertFunctionIn(place: string): StoredFunction {
  const server = "concat(date_part('epoch', pg_postmaster_start_time()), ' ', current_database())";
  const source = `jsonb_to_recordset(jobs) job (ordinal integer, queue text, id text, data text, data_bytes bytea, priority integer,
        group_name text, delay_ms bigint, at_ms bigint, deduplicate_ms bigint, traceparent text, max_attempts integer)`;
  return internalFunction(place + INSERT_FUNCTION, {
    parameters: ["records text", "has_ids boolean", "own_scope text", "server text"],
    returns: "text",
    settings: CACHED_PLANS,
    body: `
declare
  jobs jsonb := records; sent bigint := ${NOW}; missing integer := jsonb_array_length(jobs); scope text; added text[] := '{}';
  duplicates text;
begin
  if own_scope is not null and server <> ${server} then
    select said into scope from ${place}${DECISIONS_TABLE} where txn = '${SCOPE_ROW}';
    if scope <> own_scope then
      return null;
    end if;
    server := case when scope is null then '' else ${server} end;
  end if;
${insertionIn(place, source, "data, data_bytes, traceparent, max_attempts", true)}
  if has_ids and cardinality(added) < jsonb_array_length(jobs) then
    select string_agg(ordinal::text, ',') into duplicates from
      (select ordinal, queue || ' ' || id as name, row_number() over (partition by queue, id order by ordinal) as nth from ${source}) given
      where nth > 1 or name <> all (added);
  end if;
  return concat(duplicates, ';', server);
end`,
  });
}

export class PostgresInserts implements StoredInsert {
  readonly #name: Fragment;
  readonly #facts: Facts;
  /** Where the last insert has found our scope. */
  #server = "";

  constructor(name: Fragment, facts: Facts) {
    this.#name = name;
    this.#facts = facts;
  }

  inCommit(jobs: readonly Insertion[]): Fragment {
    return reusable(q`select 1 as one where ${this.#call(jobs, q`null, ''`)} is null`);
  }

  reporting(jobs: readonly Insertion[]): ReturnType<StoredInsert["reporting"]> {
    return {
      statement: reusable(q`select answer from ${this.#call(jobs, q`null, ''`)} answer where answer <> ';'`),
      take: ([[answer = ";"] = []]) => void readAnswer(jobs, String(answer)),
    };
  }

  *inScope(jobs: readonly Insertion[], scope: string): Script<boolean> {
    const rest = listOf([scope, this.#server].map(parameter));
    const [[answer] = []] = yield [q`select ${this.#call(jobs, rest)} as server`];
    if (answer === null) return false;
    this.#server = readAnswer(jobs, String(answer));
    return true;
  }

  #call(jobs: readonly Insertion[], rest: Fragment): Fragment {
    const records = jobs.map((job, index) => {
      const [data, data_bytes] = cellsOf(job.data);
      return {
        ordinal: index + 1,
        queue: job.queue,
        id: job.id,
        data,
        data_bytes,
        priority: job.priority,
        group_name: job.group,
        delay_ms: job.delayMs,
        at_ms: job.at,
        deduplicate_ms: job.isNamed ? (job.deduplicateMs ?? DEDUPLICATION_MS) : undefined,
        max_attempts: job.maxAttempts,
        traceparent: job.traceparent,
      };
    });
    const hasIds = jobs.some(({ isNamed }) => isNamed) ? q`true` : q`false`;
    return q`${this.#name}(${recordsAsText(records, this.#facts)}, ${hasIds}, ${rest})`;
  }
}

/** Marks the duplicates that the function has listed, and returns the name of the server. */
function readAnswer(jobs: readonly Insertion[], answer: string): string {
  const end = answer.indexOf(";");
  for (const ordinal of end > 0 ? answer.slice(0, end).split(",") : [])
    (jobs[Number(ordinal) - 1] as Insertion).isDuplicate = true;
  return answer.slice(end + 1);
}

/**
 * A block that inserts the rows of `source`, including the columns in `copied`. It needs the variables `sent`, `has_ids` and `missing`,
 * which starts as the number of rows. A duplicate neither fails nor locks the earlier job.
 *
 * Reading the ids first avoids a conflict with a worker that updates an earlier job. A serializable transaction inserts first, because
 * its read would conflict with all sends of neighboring ids. It reads first only where a second pass could change the order of a group.
 * If an insert adds nothing although no job has the id, its number was taken. A job that reuses an id is pending, because the handler of
 * a cancelled job may still be running.
 *
 * The queue is compared as an expression, because a plan for an empty table could otherwise choose the index of stages.
 *
 * With `listsAdded`, the variable `added` gets the queue and the id of each inserted job if `has_ids` is true.
 */
export function insertionIn(place: string, source: string, copied: string, listsAdded = false): string {
  const jobs = place + JOBS_TABLE;
  const isReady = "num_nonnulls(at_ms, delay_ms, group_name) = 0 and are_over[ordinal] is null";
  const dueAt = "coalesce(at_ms, sent + delay_ms, sent)";
  const isOver = "state in ('done', 'cancelled') and coalesce(deduplicates_until, 0) <= sent";
  const hint = dollarQuoted(`Run this SQL as the owner of the table: ${repairOf(jobNumberingIn(place))}`, "hint");
  const insert = `insert into ${jobs} (queue, id, priority, group_name, ${copied},
        state, attempt, reserved, sent_at, due_at, sort_at, deduplicates_until, stage, sort_rank, turn)
      select queue, id, priority, group_name, ${copied},
        'waiting', 0, ${OWNER}, sent, ${dueAt}, ${dueAt}, sent + deduplicate_ms,
        case when ${isReady} then ${STAGE.ready} else ${STAGE.pending} end,
        case when ${isReady} then -priority::bigint else 0 end,
        case when group_name is not null then ${TURN.sent} end
      from ${source}
      where are_over[ordinal] is not false on conflict do nothing`;
  return `  declare
    reads_first boolean := has_ids; are_over boolean[]; expired bigint[]; retired bigint; inserted integer;
  begin
  if has_ids and current_setting('transaction_isolation') = 'serializable' then
    select count(group_name) > count(distinct group_name) into reads_first from ${source};
  end if;
  for pass in 1 .. ${ATTEMPTS + 1} loop
    if reads_first or pass > 1 then
      select array_agg(is_over order by ordinal), count(*) filter (where is_over is not false), array_agg(number) filter (where is_over)
        into are_over, missing, expired from ${source}
        left join lateral (select number, ${isOver} as is_over
          from ${jobs} j where j.id = job.id and j.queue || '' = job.queue and reserved = ${OWNER} limit 1) earlier on true;
      exit when missing = 0;
      if pass > ${ATTEMPTS} then
        raise unique_violation using message = '${NUMBER_TAKEN}. The job was not sent', hint = ${hint};
      elsif expired is not null then
        foreach retired in array expired loop
          update ${jobs} set reserved = case when lease is not null then ${REPLACED} end where number = retired;
        end loop;
      elsif pass > 1 then
        ${catchingUpIn(place)}
      end if;
    end if;
    ${counting(insert, listsAdded)}
    exit when inserted = missing;
  end loop;
  end;`;
}

/** Runs the insert, and sets the variable `inserted`. */
function counting(insert: string, listsAdded: boolean): string {
  const counted = `${insert};
    get diagnostics inserted = row_count;`;
  const listed = `if has_ids then
    with fresh as (${insert} returning queue, id)
      select count(*), added || array_agg(queue || ' ' || id) into inserted, added from fresh;
    else
    ${counted}
    end if;`;
  return listsAdded ? listed : counted;
}

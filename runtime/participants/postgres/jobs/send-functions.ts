/** What inserts one job: the function `ayes_send` for triggers and other languages, and the procedure behind `{ transaction }`. */

import { DEDUPLICATION_MS, LIMITS } from "../../../api/limits.js";
import { hiddenKey } from "../../../encoding/hidden-keys.js";
import { DECISIONS_TABLE, SCOPE_ROW } from "../../database/decision-rows.js";
import { JOBS_TABLE, OWNER, STAGE, TURN } from "../../database/jobs/layout.js";
import { KEYS_TABLE } from "../../database/key-tables.js";
import { hexOf } from "../../database/statements.js";
import { literalOf, NOW } from "../dialect.js";
import { repairOf } from "../keys/change-numbers.js";
import { catchingUpIn, jobNumberingIn, NUMBER_TAKEN } from "./job-numbers.js";
import { dataChecks, nameChecks } from "./send-checks.js";
import { dollarQuoted, internalFunction, type StoredFunction, storedFunction } from "./stored-function.js";

export const SEND_FUNCTION = "ayes_send";
/** Raise it with each change to the text of that function, so that older releases leave the new text in place. */
export const SEND_REVISION = 2;
/** How the name of the procedure behind `{ transaction }` begins. */
export const INSERT_FUNCTION = "ayes_insert_";

const INSERT_ATTEMPTS = 4;

export const PLAIN_COLUMNS =
  "queue, id, state, attempt, priority, data, sent_at, due_at, stage, sort_rank, sort_at, reserved";

/** One overload for each type of `data`. A literal chooses `text`. `name` allows an alias. */
export function sendFunctionsIn(place: string, name: string = SEND_FUNCTION): StoredFunction[] {
  const optional = [
    "id text default null",
    "delay interval default null",
    "priority integer default 0",
    "group_name text default null",
  ];
  const cast = `begin return ${place}${SEND_FUNCTION}(queue, data::text, id, delay, priority, group_name); end`;
  return ["text", "json", "jsonb"].map((type) =>
    storedFunction(place + name, {
      parameters: ["queue text", `data ${type}`, ...optional],
      returns: "text",
      body: type === "text" && name === SEND_FUNCTION ? sendBodyIn(place) : cast,
    }),
  );
}

function sendBodyIn(place: string): string {
  const refuse = (message: string) => `raise invalid_parameter_value using message = '${SEND_FUNCTION}: ${message}'`;
  return `
#variable_conflict use_column
/* revision ${SEND_REVISION} */
declare
  job_queue text := queue; job_id text := coalesce(id, gen_random_uuid()::text); job_group text := group_name;
  job_data text := coalesce(data, 'null')::json; job_priority integer := coalesce(priority, 0); is_named boolean := id is not null;
  given_id text := job_id; is_retired boolean := false;
  sent bigint := ${NOW}; due bigint := sent + ceil(date_part('epoch', delay) * 1000);
begin
  if job_queue is null or job_queue collate "C" !~ '^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$' then
    ${refuse('the name of a queue must be 1 to 64 letters, digits, ".", "_" or "-", starting with a letter or digit')};
  elsif octet_length(job_data) > ${LIMITS.valueBytes} then
    ${refuse(`the data of a job must not exceed ${LIMITS.valueBytes} bytes`)};
  elsif due - sent not between 0 and ${LIMITS.ttlMs} then
    ${refuse("delay must be between zero and ten years")};
  end if;
${nameChecks(refuse)}
${dataChecks(refuse)}
  if is_named and has_table_privilege(${literalOf(place + KEYS_TABLE)}, 'select') then
    perform from ${place}${KEYS_TABLE} where (expires is null or expires > sent) and encoded in (
      ${heldKey("sent")},
      ${heldKey("data")});
    if found then
      return given_id;
    end if;
  end if;
${insertionIn(place)}
  return given_id;
end`;
}

/** The SQL for `hiddenKey([kind, queue, id])`. An import or an older release leaves such keys, and they deduplicate the id. */
function heldKey(kind: "sent" | "data"): string {
  const parts = ["job_queue", "given_id"].map((text) => `convert_to('s' || ${text}, 'UTF8') || decode('00', 'hex')`);
  return [`decode('${hexOf(hiddenKey([kind]))}', 'hex')`, ...parts].join(" || ");
}

/**
 * A procedure, because a CALL needs no planning. `server` names a running server and a database that are known to have `own_scope`,
 * which saves reading the scope. It comes back as the name to pass next time, or as null if the database has another scope and nothing
 * was inserted. `held_keys` is null for a generated id. Otherwise it lists the hidden keys whose existence makes the job a duplicate.
 */
export function insertFunctionIn(place: string): StoredFunction {
  const ofJob = ["job_queue text", "job_id text", "job_data text", "job_priority integer", "job_group text"];
  const server = "concat(date_part('epoch', pg_postmaster_start_time()), ' ', current_database())";
  return internalFunction(place + INSERT_FUNCTION, {
    parameters: [
      "inout server text",
      "own_scope text",
      ...ofJob,
      "delay_ms bigint",
      "at_ms bigint",
      "held_keys bytea[]",
      "job_traceparent text",
    ],
    body: `
declare
  sent bigint := ${NOW}; due bigint; is_named boolean; is_retired boolean := false; scope text;
begin
  if server <> ${server} then
    select said into scope from ${place}${DECISIONS_TABLE} where txn = '${SCOPE_ROW}';
    server := case when scope is null then '' when scope = own_scope then ${server} end;
    if server is null then
      return;
    end if;
  end if;
  if held_keys is null and job_group is null and delay_ms is null and at_ms is null then
    insert into ${place}${JOBS_TABLE} (${PLAIN_COLUMNS}, traceparent)
      values (job_queue, job_id, 'waiting', 0, job_priority, job_data, sent, sent, ${STAGE.ready}, -job_priority::bigint, sent, ${OWNER}, job_traceparent);
    return;
  end if;
  due := coalesce(at_ms, sent + delay_ms);
  is_named := held_keys is not null;
  if cardinality(held_keys) > 0 then
    perform from ${place}${KEYS_TABLE} where encoded = any(held_keys) and (expires is null or expires > sent);
    if found then
      return;
    end if;
  end if;
${insertionIn(place, true)}
end`,
  });
}

/** A missing row proves nothing: the table may have been emptied, or the row may be newer than the snapshot. */
export function hasOtherScope(place: string, scope: string): string {
  return `exists (select from ${place}${DECISIONS_TABLE} where txn = '${SCOPE_ROW}' and said <> ${scope})`;
}

/**
 * A duplicate neither fails nor locks the earlier job. `due` is null for a job without a delay. `ayes_send` is not traced, so it also works
 * on a table without the column `traceparent`.
 *
 * Reading the id first avoids a conflict with a worker that updates the earlier job. A serializable transaction inserts first, because
 * its read would conflict with all sends of neighboring ids. If an insert adds nothing although no job has the id, its number was taken.
 */
function insertionIn(place: string, isTraced = false): string {
  const [column, value] = isTraced ? [", traceparent", ", job_traceparent"] : ["", ""];
  const owner = `id = job_id and queue = job_queue and reserved = ${OWNER}`;
  const isReady = "due is null and job_group is null";
  const isOver = "state in ('done', 'cancelled') and lease is null and coalesce(deduplicates_until, 0) <= sent";
  const hint = dollarQuoted(`Run this SQL as the owner of the table: ${repairOf(jobNumberingIn(place))}`, "hint");
  return `  for pass in 1 .. ${INSERT_ATTEMPTS + 1} loop
    if is_named and (pass > 1 or current_setting('transaction_isolation') <> 'serializable') then
      update ${place}${JOBS_TABLE} set reserved = null where ${owner} and ${isOver};
      is_retired := found;
      exit when exists (select from ${place}${JOBS_TABLE} where ${owner});
    end if;
    if pass > ${INSERT_ATTEMPTS} then
      raise unique_violation using message = '${NUMBER_TAKEN}. The job was not sent', hint = ${hint};
    elsif pass > 1 and not is_retired then
      ${catchingUpIn(place)}
    end if;
    insert into ${place}${JOBS_TABLE} (${PLAIN_COLUMNS}, group_name, turn, deduplicates_until${column})
      values (job_queue, job_id, 'waiting', 0, job_priority, job_data, sent, coalesce(due, sent),
        case when ${isReady} then ${STAGE.ready} else ${STAGE.pending} end, case when ${isReady} then -job_priority::bigint else 0 end,
        coalesce(due, sent), ${OWNER},
        job_group, case when job_group is not null then ${TURN.sent} end, case when is_named then sent + ${DEDUPLICATION_MS} end${value})
      on conflict do nothing;
    exit when found;
  end loop;`;
}

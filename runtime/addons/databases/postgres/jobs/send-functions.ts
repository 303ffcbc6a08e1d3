/** The function `ayes_send`, for triggers and other languages. */

import { DEDUPLICATION_MS, LIMITS } from "../../../../api/limits.js";
import { hiddenKey } from "../../../../encoding/hidden-keys.js";
import { KEYS_TABLE } from "../../key-tables.js";
import { hexOf } from "../../statements.js";
import { literalOf, NOW } from "../dialect.js";
import { insertionIn } from "./insert.js";
import { dataChecks, nameChecks } from "./send-checks.js";
import { type StoredFunction, storedFunction } from "./stored-function.js";

export const SEND_FUNCTION = "ayes_send";
/** Raise it with each change to the text of that function, so that older releases leave the new text in place. */
export const SEND_REVISION = 3;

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
  // It is not traced, so it also works on a table without the added columns.
  const source = `(select 1 as ordinal, job_queue as queue, job_id as id, job_data as data, job_priority as priority, job_group as group_name,
        null::bigint as delay_ms, due as at_ms, case when has_ids then ${DEDUPLICATION_MS} end as deduplicate_ms) job`;
  return `
#variable_conflict use_column
/* revision ${SEND_REVISION} */
declare
  job_queue text := queue; job_id text := coalesce(id, gen_random_uuid()::text); job_group text := group_name;
  job_data text := coalesce(data, 'null')::json; job_priority integer := coalesce(priority, 0); has_ids boolean := id is not null;
  given_id text := job_id; missing integer := 1;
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
  if has_ids and has_table_privilege(${literalOf(place + KEYS_TABLE)}, 'select') then
    perform from ${place}${KEYS_TABLE} where (expires is null or expires > sent) and encoded in (
      ${heldKey("sent")},
      ${heldKey("data")});
    if found then
      return given_id;
    end if;
  end if;
${insertionIn(place, source, "data")}
  return given_id;
end`;
}

/** The SQL for `hiddenKey([kind, queue, id])`. A job that was stored as keys leaves such keys, and they deduplicate the id. */
function heldKey(kind: "sent" | "data"): string {
  const parts = ["job_queue", "given_id"].map((text) => `convert_to('s' || ${text}, 'UTF8') || decode('00', 'hex')`);
  return [`decode('${hexOf(hiddenKey([kind]))}', 'hex')`, ...parts].join(" || ");
}

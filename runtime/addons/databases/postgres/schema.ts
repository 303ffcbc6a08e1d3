/** Everything that Ayes creates in PostgreSQL: the decision log, the key tables, the function that writes keys, and the alias `send`. jobs/schema.ts has the tables for jobs. */

import { Hash } from "../../../../actors/data/hash.js";
import { DECISIONS_TABLE } from "../../../participants/decision-rows.js";
import { JOB_TABLES } from "../jobs/layout.js";
import { CHANGES_TABLE, KEYS_TABLE } from "../key-tables.js";
import { FLUSHED } from "./connection.js";
import { literalOf, NOW, reserving, USES_SNAPSHOT } from "./dialect.js";
import { sendFunctionsIn } from "./jobs/send-functions.js";
import { KEY_LOCKS, ORDER_LOCKS } from "./keys/advisory-locks.js";
import { highestOf, numberAbove } from "./keys/change-numbers.js";

export const CREATE_MS = 10_000;
export const TABLES: readonly string[] = [DECISIONS_TABLE, KEYS_TABLE, CHANGES_TABLE, ...JOB_TABLES];
/** Tables in `public` are often open to the role of a public API, and migration tools offer to drop them. */
export const DEFAULT_SCHEMA = "ayes";
/**
 * The name of the decision log's primary key if Ayes has chosen the schema in place of `public`. Unlike a comment, the name survives
 * every restore, and unlike a row, every role can read it.
 */
export const DEFAULT_KEY: string = `${DECISIONS_TABLE}_default_pkey`;

export function decisionTableIn(place: string, replacesPublic: boolean): string {
  const name = replacesPublic ? `constraint ${DEFAULT_KEY} ` : "";
  return `create table ${place}${DECISIONS_TABLE} (txn text ${name}primary key, said text not null)`;
}

export function keyTablesIn(place: string): string[] {
  return [
    `create table if not exists ${place}${KEYS_TABLE}
      (encoded bytea primary key, name text not null, value text, bytes bytea, version text not null, expires bigint)`,
    `create index if not exists ${KEYS_TABLE}_expires on ${place}${KEYS_TABLE} (expires) where expires is not null`,
    `create table if not exists ${place}${CHANGES_TABLE}
      (number bigserial primary key, txn text not null, changes text not null, made bigint not null)`,
  ];
}

/** In a schema of its own, `ayes.send` reads better than `ayes.ayes_send`. */
export const SEND_ALIAS = "send";

export function sendAliasIn(place: string): string[] {
  return sendFunctionsIn(place, SEND_ALIAS).map(({ create }) => create);
}

/** How the name of the function that writes keys begins. The rest is a hash of the text, because processes of several releases use one database. */
export const FUNCTION_NAME = "ayes_write_";

const PARAMETERS = "decided text, decision text, oldest interval, id text, locks int[], written text";
/** Plans outlive the size of their table: one for a queue that was empty would read all jobs of a burst, for each key. */
const SETTINGS = "set enable_seqscan = off";
/** Parts of `written` for each key: what to do, the key in base 16 and as JSON, its name, its value, and when it expires. */
const PARTS = 6;

/** `keys` and `decisions` qualify the names of the tables. `sequence` is a quoted name. */
export type Places = { keys: string; decisions: string; sequence: string };

/** The qualified name of the function, and the statement that creates it. keys/write-function.ts calls it. */
export function writeFunctionIn({ keys, decisions, sequence }: Places): { name: string; create: string } {
  const body = bodyIn(keys, decisions + DECISIONS_TABLE, sequence);
  const name = keys + FUNCTION_NAME + new Hash().text(PARAMETERS).text(SETTINGS).text(body).digest().toString(36);
  const head = `create function ${name}(${PARAMETERS}) returns bigint language plpgsql ${SETTINGS}`;
  return { name, create: `${head} as $ayes$${body}$ayes$` };
}

/** Each operator on the way is prepared again in each transaction. So a plain value, a text that does not expire, has a short way. */
function bodyIn(place: string, decisions: string, sequence: string): string {
  const numbering = { table: place + CHANGES_TABLE, sequence };
  const insert = `insert into ${place}${KEYS_TABLE} (encoded, name, value, bytes, version, expires) values`;
  return `
declare
  parts text[] := string_to_array(translate(written, chr(9), chr(92)), chr(10));
  result text; base float8; delta float8; told text[]; is_set bool; lock_number int; numbered bigint; highest bigint; expiry bigint;
begin
  insert into ${decisions} select decided, case when current_setting('ayes.txn', true) = decided
    and clock_timestamp() - now() < oldest and ${FLUSHED} then decision end where decided is not null;
  is_set := pg_advisory_xact_lock_shared(${ORDER_LOCKS}, 0) is null;
  foreach lock_number in array locks loop
    is_set := pg_advisory_xact_lock(${KEY_LOCKS}, lock_number) is null;
  end loop;
  for i in 1 .. cardinality(parts) by ${PARTS} loop
    if parts[i] <> 'plain' then
      if parts[i] = 'del' then
${deletionIn(place)}
        told := told || ('[' || parts[i + 2] || ']');
        continue;
      elsif parts[i] <> 'add' then
        ${insert} (decode(parts[i + 1], 'hex'), parts[i + 3],
          case when parts[i] = 'text' then parts[i + 4] end, case when parts[i] = 'bytes' then decode(parts[i + 4], 'hex') end,
          id, case when parts[i + 5] like '+%' then ${NOW} else 0 end + nullif(parts[i + 5], '')::bigint) ${REPLACING};
        told := told || ('[' || parts[i + 2] || ',' || case when parts[i] = 'text' then to_json(parts[i + 4])::text
          else '"' || translate(encode(decode(parts[i + 4], 'hex'), 'base64'), chr(10), '') || '",1' end || ']');
        continue;
      end if;
${additionIn(place)}
      ${insert} (decode(parts[i + 1], 'hex'), parts[i + 3], result, null, id, expiry) ${REPLACING};
      told := told || format('[%s,%s]', parts[i + 2], to_json(result));
      continue;
    end if;
    ${insert} (decode(parts[i + 1], 'hex'), parts[i + 3], parts[i + 4], null, id, null) ${REPLACING};
    told := told || format('[%s,%s]', parts[i + 2], to_json(parts[i + 4]));
  end loop;
  if ${USES_SNAPSHOT} then
    highest := ${highestOf(numbering)};
  else
    select number into highest from ${place}${CHANGES_TABLE} order by number desc limit 1;
  end if;
  numbered := nextval(${sequence});
  if numbered <= highest then
    numbered := ${numberAbove(numbering, "highest")};
  end if;
  insert into ${place}${CHANGES_TABLE} (number, txn, changes, made) overriding system value
    values (numbered, id, format('[%s]', array_to_string(told, ',')), ${NOW});
  return numbered;
end`;
}

const REPLACING = `on conflict (encoded) do update set name = excluded.name, value = excluded.value, bytes = excluded.bytes,
        version = excluded.version, expires = excluded.expires`;

/** A delete that finds no row proves nothing where a snapshot or row-level security can hide one. */
function deletionIn(place: string): string {
  const [table, encoded] = [place + KEYS_TABLE, "decode(parts[i + 1], 'hex')"];
  return `        delete from ${table} where encoded = ${encoded};
        if not found and (${USES_SNAPSHOT} or row_security_active(${literalOf(table)})) then
          ${reserving(table, `${encoded} encoded`)} on conflict do nothing;
          delete from ${table} where encoded = ${encoded};
          if not found then
            raise exception 'row-level security keeps this role from deleting rows of ${KEYS_TABLE}';
          end if;
        end if;`;
}

/** Adds as the core does it. Locking the row fails with a serialization error if the row was deleted since the snapshot. */
function additionIn(place: string): string {
  return `      delta := parts[i + 4];
      if ${USES_SNAPSHOT} then
        perform from ${place}${KEYS_TABLE} where encoded = decode(parts[i + 1], 'hex') for update;
      end if;
      select coalesce(value, '""'), expires into result, expiry from ${place}${KEYS_TABLE}
        where encoded = decode(parts[i + 1], 'hex') and (expires is null or expires > ${NOW});
      if not found then
        expiry := ${NOW} + nullif(parts[i + 5], '')::bigint;
      end if;
      if json_typeof(result::json) <> 'number' then
        raise exception 'ayes not-a-number %: add needs a number', parts[i + 1];
      end if;
      base := coalesce(result::float8, 0);
      if abs(trunc(base + delta)) > 9007199254740991 or base + delta - delta <> base then
        raise exception 'ayes out-of-range %: the sum cannot be held exactly', parts[i + 1];
      end if;
      if base + delta = trunc(base + delta) then
        result := (base + delta)::bigint;
      else
        is_set := set_config('extra_float_digits', '1', true) is null;
        result := (base + delta)::text::numeric;
      end if;`;
}

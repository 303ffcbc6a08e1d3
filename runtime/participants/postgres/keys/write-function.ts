/**
 * A function in the database that writes keys. PostgreSQL plans each statement that comes as a text, which takes longer than to run it, and
 * keeps the plans of a function. Numbers are added to where they are: nobody waits for their locks while a program computes.
 */

import { Hash } from "../../../../actors/data/hash.js";
import type { AyesError } from "../../../api/errors.js";
import { refusal } from "../../../encoding/user-keys.js";
import type { Closing, WrittenKey } from "../../database/adapter.js";
import { DECISIONS_TABLE } from "../../database/decision-rows.js";
import { CHANGES_TABLE, KEYS_TABLE, keyIn } from "../../database/key-tables.js";
import type { Database } from "../connection.js";
import { escapeForeign, type Facts, literalOf, NOW, reserving, USES_SNAPSHOT } from "../dialect.js";
import { messageOf } from "../errors.js";
import { FLUSHED } from "../prepared-transactions.js";
import { KEY_LOCKS, ORDER_LOCKS } from "./advisory-locks.js";
import { highestOf, numberAbove } from "./change-numbers.js";

/** How the name begins. The rest is a hash of the text, because processes of several releases use one database. */
export const FUNCTION_NAME = "ayes_write_";

const PARAMETERS = "decided text, decision text, oldest interval, id text, locks int[], written text";
/** Plans outlive the size of their table: one for a queue that was empty would read all jobs of a burst, for each key. */
const SETTINGS = "set enable_seqscan = off";
/** Parts of `written` for each key: what to do, the key in base 16 and as JSON, its name, its value, and when it expires. */
const PARTS = 6;
/** Stand in `written` for an end of a part, and for a backslash. JSON has neither. */
const [END, BACKSLASH] = ["\n", "\t"];

/** Each operator on the way is prepared again in each transaction. So a plain value, a text that does not expire, has a short way. */
function bodyIn(place: string, decisions: string, sequence: string): string {
  const numbering = { table: place + CHANGES_TABLE, sequence };
  const insert = `insert into ${place}${KEYS_TABLE} (encoded, name, value, bytes, version, expires) values`;
  return `
declare
  parts text[] := string_to_array(translate(written, chr(9), chr(92)), chr(10));
  result text; base float8; delta float8; told text[]; is_set bool; lock_number int; numbered bigint; highest bigint;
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
      parts[i + 4] := result;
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
      select coalesce(value, '""') into result from ${place}${KEYS_TABLE}
        where encoded = decode(parts[i + 1], 'hex') and (expires is null or expires > ${NOW});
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

export class KeyFunction {
  readonly #database: Database<unknown>;
  readonly #facts: Facts;
  readonly #body: string;
  readonly #name: string;

  constructor(
    database: Database<unknown>,
    places: { keys: string; decisions: string; sequence: string },
    facts: Facts,
  ) {
    this.#database = database;
    this.#facts = facts;
    this.#body = bodyIn(places.keys, places.decisions + DECISIONS_TABLE, places.sequence);
    const hash = new Hash().text(PARAMETERS).text(SETTINGS).text(this.#body).digest().toString(36);
    this.#name = places.keys + FUNCTION_NAME + hash;
  }

  /** Whether the function exists, and this role may call it. */
  async exists(): Promise<boolean> {
    const found = `oid = to_regproc(${literalOf(this.#name)}) and has_function_privilege(oid, 'execute')`;
    return (await this.#database.run(`select 1 as one from pg_proc where ${found}`)).rows.length > 0;
  }

  /** A failure is harmless: another process was faster, or the role lacks the privilege and sends plain statements. */
  async create(): Promise<void> {
    const head = `create function ${this.#name}(${PARAMETERS}) returns bigint language plpgsql ${SETTINGS}`;
    await this.#database.run(`${head} as $ayes$${this.#body}$ayes$`).catch(() => undefined);
  }

  /** Makes the statement that writes these keys and gives the number of their change. It takes the locks, unless they are held. */
  call(txn: string, written: readonly WrittenKey[], locks: readonly number[] | undefined): Closing {
    const joined = written.map((one) => partsOf(one).join(END)).join(END);
    const parts = escapeForeign(joined, this.#facts).replaceAll("\\", BACKSLASH);
    const rest = `${literalOf(escapeForeign(txn, this.#facts))}, '{${locks?.join(",") ?? ""}}', ${literalOf(parts)}`;
    return (decision) => {
      const decided = decision ? `'${decision.txn}', '${decision.said}', '${decision.oldestS} s'` : "null, null, null";
      return `select ${this.#name}(${decided}, ${rest})::text as number`;
    };
  }
}

function partsOf({ key, name, value, delta, ttlMs, expiresAt }: WrittenKey): string[] {
  const expires = ttlMs === undefined ? String(expiresAt ?? "") : `+${ttlMs}`;
  const about = [hexOf(Buffer.from(key)), JSON.stringify(key).replace(MISREAD, escaped), name];
  if (delta !== undefined) return ["add", ...about, String(delta), ""];
  if (value === undefined) return ["del", ...about, "", ""];
  if (typeof value !== "string") return ["bytes", ...about, hexOf(value), expires];
  return [expires === "" ? "plain" : "text", ...about, value, expires];
}

/** Numbers in keys are written with any letter. With one of these, all that is written would have to travel in base 16. */
const MISREAD = /[?`]/g;

function escaped(letter: string): string {
  return `\\u00${letter.charCodeAt(0).toString(16)}`;
}

function hexOf(value: Uint8Array): string {
  return Buffer.from(value).toString("hex");
}

const REFUSED = /\bayes (not-a-number|out-of-range) ([0-9a-f]*): (.*)/;

/** What the function has refused. */
export function refusedIn(error: unknown): AyesError | undefined {
  const [, code, key, detail = ""] = REFUSED.exec(messageOf(error)) ?? [];
  return code === undefined
    ? undefined
    : refusal({ code: code as "not-a-number" | "out-of-range", key: keyIn(key), detail });
}

/**
 * Finds and replaces the functions that applications call by a fixed name, if their text is from an older release or names another
 * schema. Internal functions need none of this, because a new text gets a new name.
 */

import { createHash } from "node:crypto";
import { literalOf } from "../dialect.js";
import { SEND_FUNCTION, SEND_REVISION, sendFunctionsIn } from "../jobs/send-functions.js";
import { dollarQuoted, type StoredFunction } from "../jobs/stored-function.js";
import { SEND_ALIAS } from "../schema.js";
import type { Runner, Survey } from "./survey.js";

/** A condition on `pg_proc`. */
const MAY_REPLACE = "pg_has_role(proowner, 'usage') and has_schema_privilege(pronamespace, 'create')";

/** The application can have a `send` of its own, and that function may call ours. */
const IS_OURS = `(proname = '${SEND_FUNCTION}'
      or prosrc like 'begin return %.${SEND_FUNCTION}(queue, data::text, id, delay, priority, group_name); end')`;
const IS_NOT_NEWER = `coalesce(substring(prosrc from 'revision ([0-9]+)')::integer, 1) <= ${SEND_REVISION}`;

export type Outdated = { name: string; mayReplace: boolean };

export async function findOutdated(runner: Runner, { home }: Survey): Promise<Outdated[]> {
  if (!home) return [];
  const { rows } = await runner.run(`select proname::text as name, bool_and(${MAY_REPLACE})::text as may from pg_proc
    where ${publicFunctionsIn(home.place).map(isOutdated).join(" or ")} group by proname order by proname`);
  return rows.map(({ name, may }) => ({ name: String(name), mayReplace: may === "true" }));
}

/** Steps of a block with the variable `item`. Only the body changes, so privileges and settings such as SECURITY DEFINER stay. */
export function replacingOutdated(place: string): string[] {
  return publicFunctionsIn(place).map(
    (stored) => `for item in select replace(pg_get_functiondef(oid), prosrc, ${dollarQuoted(stored.body)})
    from pg_proc where ${isOutdated(stored)}
  loop
    execute item;
  end loop`,
  );
}

function publicFunctionsIn(place: string): StoredFunction[] {
  return [...sendFunctionsIn(place), ...sendFunctionsIn(place, SEND_ALIAS)];
}

/** A condition on `pg_proc`. Git can add carriage returns to a printed script. */
function isOutdated({ signature, body }: StoredFunction): string {
  const digest = createHash("sha256").update(body).digest("hex");
  return `oid = to_regprocedure(${literalOf(signature)}) and ${IS_OURS}
      and ${IS_NOT_NEWER}
      and encode(sha256(convert_to(replace(prosrc, chr(13), ''), 'UTF8')), 'hex') <> '${digest}'`;
}

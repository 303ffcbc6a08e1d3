/**
 * Version 0.3.0 has installed an insert function that every role may call, and that switches to the role which its caller names.
 * Running instances of 0.3.0 need that switch, so the function cannot simply be dropped. A guard allows the switch only to a caller who
 * knows the scope. The scope is a random id in the decision log, which a role without privileges cannot read.
 */

import { DECISIONS_TABLE, SCOPE_ROW } from "../../database/decision-rows.js";
import type { LayoutProblem } from "../../database/layout.js";
import { literalOf } from "../dialect.js";
import { INSERT_FUNCTION } from "../jobs/insert.js";
import { dollarQuoted } from "../jobs/stored-function.js";
import { IS_BORROWED, RESTORES } from "../session/role.js";
import type { Runner } from "./survey.js";

/** The statement that follows the switch in the text of 0.3.0. */
const AFTER_SWITCH = "if own_scope is not null and server <>";
/** Without a payload, the function does not notify, and the instance notifies after the commit. */
const GUARD_START = "payload := null;";
/** The argument of `format` is the schema. */
const GUARD = [
  `${GUARD_START} if as_role is not null and ${IS_BORROWED} then`,
  `if not exists (select from %s.${DECISIONS_TABLE} where txn = '${SCOPE_ROW}' and said = own_scope) then`,
  `perform ${RESTORES}; return null; end if; end if;`,
].join(" ");

const TAKES_ROLE = `starts_with(proname, '${INSERT_FUNCTION}') and 'as_role' = any (proargnames)`;
const IS_UNGUARDED = `strpos(prosrc, '${GUARD_START}') = 0`;

/** A condition on `pg_proc`. */
export const MAY_REPLACE = "pg_has_role(proowner, 'usage') and has_schema_privilege(pronamespace, 'create')";

export type UnsafeInsert = { schema: string; name: string; signature: string; isGuarded: boolean; mayReplace: boolean };

/** Without `schema`, it searches the whole database. */
export async function findUnsafeInserts(runner: Runner, schema?: string): Promise<UnsafeInsert[]> {
  const { rows } = await runner.run(`select nspname::text as schema, proname::text as name,
    format('%I.%I', nspname, proname) as signature, (${IS_UNGUARDED})::text as open, (${MAY_REPLACE})::text as may
    from pg_proc join pg_namespace n on n.oid = pronamespace
    where ${TAKES_ROLE} ${schema === undefined ? "" : `and nspname = ${literalOf(schema)}`} order by signature`);
  return rows.map((row) => ({
    schema: String(row.schema),
    name: String(row.name),
    signature: String(row.signature),
    isGuarded: row.open !== "true",
    mayReplace: row.may === "true",
  }));
}

/** A step of a block with the variable `item`. It is one line of text, so that it can be copied from a log. */
export function guardingIn(schema: string): string {
  const guard = `format(${dollarQuoted(`${GUARD} ${AFTER_SWITCH}`, "guard")}, pronamespace::regnamespace)`;
  const inSchema = `pronamespace = (select oid from pg_namespace where nspname = ${literalOf(schema)})`;
  const definitions = `select replace(pg_get_functiondef(oid), '${AFTER_SWITCH}', ${guard}) from pg_proc`;
  return `for item in ${definitions} where ${inSchema} and ${TAKES_ROLE} and ${IS_UNGUARDED} loop execute item; end loop`;
}

/** The SQL ends the advice. */
export function problemOf({ schema, signature, isGuarded }: UnsafeInsert): LayoutProblem {
  const found = `the database has the function ${signature} of Ayes 0.3.0`;
  if (isGuarded) {
    return {
      says: `${found}. It still switches roles for a caller who knows the id of this installation`,
      fix: `when no instance of 0.3.0 is left, run this SQL as the function's owner: drop function ${signature}`,
    };
  }
  const block = dollarQuoted(`declare item text; begin ${guardingIn(schema)}; end`);
  return {
    says: `${found}, with which any role can switch to another role of its login`,
    fix: `have the function's owner run \`ayes migrate\`. Or run this SQL as the owner: do ${block}`,
  };
}

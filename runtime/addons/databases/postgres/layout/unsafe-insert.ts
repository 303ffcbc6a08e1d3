/** Version 0.3.0 has installed an insert function that every role may call, and that switches to the role which its caller names. */

import type { LayoutProblem } from "../../layout.js";
import { literalOf } from "../dialect.js";
import { INSERT_FUNCTION } from "../jobs/insert.js";
import type { Runner } from "./survey.js";

/** `drop` is the statement that removes the function. */
export type UnsafeInsert = { name: string; drop: string; mayDrop: boolean };

/** Without `schema`, it searches the whole database. */
function selectIn(schema?: string): string {
  const columns = `format('drop function if exists %I.%I', nspname, proname) as sql, proname::text as name`;
  const takesRole = `starts_with(proname, '${INSERT_FUNCTION}') and 'as_role' = any (proargnames)`;
  const inSchema = schema === undefined ? "" : ` and nspname = ${literalOf(schema)}`;
  return `select ${columns}, pg_has_role(proowner, 'usage')::text as may
    from pg_proc join pg_namespace n on n.oid = pronamespace where ${takesRole}${inSchema} order by 1`;
}

export async function findUnsafeInserts(runner: Runner, schema?: string): Promise<UnsafeInsert[]> {
  const { rows } = await runner.run(selectIn(schema));
  return rows.map(({ name, sql, may }) => ({ name: String(name), drop: String(sql), mayDrop: may === "true" }));
}

/** A step of a block with the variable `item`. */
export function droppingIn(schema: string): string {
  return `for item in select sql from (${selectIn(schema)}) unsafe loop execute item; end loop`;
}

/** The SQL ends the advice. */
export function problemOf({ name, drop }: UnsafeInsert): LayoutProblem {
  return {
    says: `the database has the function ${name} of Ayes 0.3.0, with which a role can switch to another role of its login`,
    fix: `have the function's owner run \`ayes migrate\`. Or run this SQL as the owner: ${drop}`,
  };
}

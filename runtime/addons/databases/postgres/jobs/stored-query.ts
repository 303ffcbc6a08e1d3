/**
 * A query that is written once, and runs either as it is or inside a function. The function is only a cache for its plan, which works
 * with every library and behind a pooler. A role that lacks the function sends the query itself.
 * With the functions, jobs that write a row run at least 20% faster.
 */

import { type Fragment, listOf, q, reusable, trusted } from "../../../../participants/sql-branch/fragment.js";
import { JOBS_TABLE } from "../../jobs/layout.js";
import type { Sql } from "../../jobs/sql.js";
import { KEYS_TABLE } from "../../key-tables.js";
import type { Settings } from "../connection.js";
import { internalFunction, type StoredFunction } from "./stored-function.js";

/** A plan can outlive the size of its table, or rest on old statistics. So only plans that follow an index are allowed. */
export const INDEX_PLANS: Settings = {
  enable_seqscan: "off",
  enable_bitmapscan: "off",
  enable_sort: "off",
  enable_hashjoin: "off",
  enable_mergejoin: "off",
  jit: "off",
};

export const CACHED_PLANS: readonly string[] = [
  ...Object.entries(INDEX_PLANS).map(([name, value]) => `${name} = ${value}`),
  "plan_cache_mode = force_generic_plan",
];

type Table = Pick<Sql, "jobs" | "keys">;

export type StoredQuery<Name extends string> = {
  /** How the name of the function begins. */
  prefix: string;
  /** The type of each parameter. No parameter has the name of a column. */
  parameters: Readonly<Record<Name, string>>;
  /** The names and types of the selected columns. */
  columns: string;
  text(table: Table, values: Readonly<Record<Name, Fragment>>): Fragment;
};

/** Returns the statement that runs a query. */
export type Invoke = <Name extends string>(
  sql: Sql,
  query: StoredQuery<Name>,
  values: Readonly<Record<Name, Fragment>>,
) => Fragment;

export function functionFor(place: string, { prefix, parameters, columns, text }: StoredQuery<string>): StoredFunction {
  const names = Object.fromEntries(Object.keys(parameters).map((name) => [name, trusted(name)]));
  const query = text({ jobs: trusted(place + JOBS_TABLE), keys: trusted(place + KEYS_TABLE) }, names);
  return internalFunction(place + prefix, {
    parameters: Object.entries(parameters).map((parameter) => parameter.join(" ")),
    returns: `table (${columns})`,
    settings: CACHED_PLANS,
    body: `\n#variable_conflict use_column\nbegin return query ${query};\nend`,
  });
}

/** `stored` is the name of the query's function, if this role may call it. */
export function invocationOf<Name extends string>(
  table: Table,
  query: StoredQuery<Name>,
  values: Readonly<Record<Name, Fragment>>,
  stored: Fragment | undefined,
): Fragment {
  if (!stored) return query.text(table, values);
  return reusable(
    q`select * from ${stored}(${listOf((Object.keys(query.parameters) as Name[]).map((name) => values[name]))})`,
  );
}

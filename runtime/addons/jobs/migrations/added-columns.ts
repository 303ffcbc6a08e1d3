/** Adds the columns that a job table from before 0.2.0 lacks. Every statement on the table requires them. */

import type { DecidingAdapter } from "../../databases/adapter.js";
import { missingColumns } from "../../databases/jobs/layout.js";
import type { Sql } from "../../databases/jobs/sql.js";

type Table = { adapter: DecidingAdapter<unknown>; place: string; sql: Sql };

/** Resolves with the columns that are still missing, and with the driver's error if adding them has failed. */
export async function addColumns(table: Table, mayAlter: boolean): Promise<{ missing: string[]; failure?: unknown }> {
  const { adapter, place, sql } = table;
  const find = async (): Promise<string[]> =>
    missingColumns(await adapter.keys.ask(sql.onPrimary(sql.listColumns(place))));
  const missing = await find();
  if (missing.length === 0 || !mayAlter) return { missing };
  const failure = await adapter.jobs.addColumns(place).catch((error: unknown) => error);
  // Another process may have been faster.
  return { missing: await find(), failure };
}

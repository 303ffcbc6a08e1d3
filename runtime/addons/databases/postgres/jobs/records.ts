/** Passes values to PostgreSQL in the text form that its types accept. */

import { type Fragment, parameter, q } from "../../../../participants/sql-branch/fragment.js";
import type { Cell } from "../../jobs/dialect.js";
import { hexOf } from "../../statements.js";
import { escapeForeign, type Facts } from "../dialect.js";

/** One parameter with all records, for `jsonb_to_recordset`. */
export function recordsOf(records: readonly Readonly<Record<string, Cell>>[], facts: Facts): Fragment {
  return q`${recordsAsText(records, facts)}::jsonb`;
}

/** The same without the cast, which costs less inside a function than in the plan of its call. */
export function recordsAsText(records: readonly Readonly<Record<string, Cell>>[], facts: Facts): Fragment {
  const needsCopy = (record: object): boolean =>
    facts.foreign !== undefined || Object.values(record).some(ArrayBuffer.isView);
  const inputs = records.map((record) =>
    needsCopy(record)
      ? Object.fromEntries(Object.entries(record).map(([name, value]) => [name, inputOf(value, facts)]))
      : record,
  );
  return parameter(JSON.stringify(inputs));
}

export function inputOf(value: Cell, facts: Facts): Exclude<Cell, Uint8Array> {
  if (typeof value === "string") return escapeForeign(value, facts);
  return value instanceof Uint8Array ? `\\x${hexOf(value)}` : value;
}

/** The dialect for jobs in PostgreSQL. A list or a set of rows is one parameter, so its length does not change the text of a statement. */

import { Fragment, listOf, parameter, q, reusable, trusted } from "../../../../participants/sql-branch/fragment.js";
import { type Cell, type JobDialect, STANDARD_SQL } from "../../jobs/dialect.js";
import { PURE_READ } from "../connection.js";
import type { Facts } from "../dialect.js";
import { inputOf, recordsOf } from "./records.js";
import { listColumnsIn } from "./schema.js";

export function jobDialectOf(facts: Facts): JobDialect {
  const among: JobDialect["among"] = (values) => {
    // No id contains a control character.
    const list = parameter(values.map((value) => inputOf(value, facts)).join("\x1f"));
    return q`= any(string_to_array(${list}, chr(31))::${trusted(typeOf(values[0]))}[])`;
  };
  return {
    ...STANDARD_SQL,
    abortsOnError: true,
    // It is far below the default `deadlock_timeout`, so a deadlock ends our transaction and not that of the application.
    briefLockWaits: reusable(q`select 1 as one where set_config('lock_timeout', '200', true) is null`),
    among,
    value: (value = null) => {
      if (value === null) return q`null`;
      return new Fragment(["", typeof value === "string" ? "" : `::${typeOf(value)}`], [String(inputOf(value, facts))]);
    },
    now: q`floor(date_part('epoch', statement_timestamp()) * 1000)::bigint`,
    onPrimary: (query) => [q`select * from (${query}) ${trusted(PURE_READ)}`],
    listColumns: (place) => trusted(listColumnsIn(place)),
    forUpdate: q`for update`,
    skipLocked: q`for update skip locked`,
    using: () => q``,
    // The JSON functions refuse an escaped NUL. Within a string, the quotes of this pattern would be escaped.
    failureTimes: q`array_to_string(array(select split_part(left(part, 20), ',', 1) from unnest((string_to_array(errors, '"at":'))[2:]) part), ',')`,
    forEach: (rows, columns) => {
      const [first = []] = rows;
      const records = recordsOf(
        rows.map((row) => Object.fromEntries(row.entries())),
        facts,
      );
      // PostgreSQL expects one row to pass the condition. Otherwise it would add up the subqueries of all rows, and compile them with JIT.
      return q`select ${columns(first.map((_, index) => q`v."${index}"`))}
        from jsonb_to_recordset(${records}) v (${listOf(first.map((value, index) => q`"${index}" ${trusted(typeOf(value))}`))})
        where v."0" = v."0" + 0`;
    },
    updateRows: (table, columns, rows) =>
      q`update ${table} j set ${listOf(columns.map((column) => trusted(`${column} = changed.${column}`)))}
        from jsonb_populate_recordset(null::${table}, ${recordsOf(rows, facts)}) changed where j.number = changed.number`,
  };
}

function typeOf(value: Cell): string {
  if (typeof value === "number") return "bigint";
  return value instanceof Uint8Array ? "bytea" : "text";
}

/**
 * Calls the function of schema.ts that writes keys. PostgreSQL plans each statement that comes as a text, which takes longer than to run it, and
 * keeps the plans of a function. Numbers are added to where they are: nobody waits for their locks while the application computes.
 */

import { listOf, parameter, q, reusable, trusted } from "../../../../participants/sql-branch/fragment.js";
import type { WriteKeys, WrittenKey } from "../../adapter.js";
import { hexOf } from "../../statements.js";
import type { Database } from "../connection.js";
import { escapeForeign, type Facts, literalOf } from "../dialect.js";
import { numbersOf } from "./advisory-locks.js";

/** Stand in `written` for an end of a part, and for a backslash. JSON has neither. */
const [END, BACKSLASH] = ["\n", "\t"];

/** Resolves with how to call the function, if it exists and this role may call it. */
export async function findWriteFunction(
  database: Database<unknown>,
  name: string,
  facts: Facts,
): Promise<WriteKeys | undefined> {
  const found = `oid = to_regproc(${literalOf(name)}) and has_function_privilege(oid, 'execute')`;
  if ((await database.run(`select 1 as one from pg_proc where ${found}`)).rows.length === 0) return undefined;
  return (txn, written, locks) => {
    const joined = written.map((one) => partsOf(one).join(END)).join(END);
    const parts = escapeForeign(joined, facts).replaceAll("\\", BACKSLASH);
    const numbers = locks ? numbersOf(locks.written).join(",") : "";
    const rest = q`${parameter(escapeForeign(txn, facts))}, ${parameter(`{${numbers}}`)}::int[], ${parameter(parts)}`;
    return (decision) => {
      const decided = decision
        ? [decision.txn, decision.said, `${decision.oldestS} s`].map(parameter)
        : [null, null, null];
      return [reusable(q`select ${trusted(name)}(${listOf(decided)}::interval, ${rest})::text as number`)];
    };
  };
}

function partsOf({ key, name, value, delta, ttlMs, expiresAt }: WrittenKey): string[] {
  const expires = ttlMs === undefined ? String(expiresAt ?? "") : `+${ttlMs}`;
  const about = [hexOf(key), JSON.stringify(key), name];
  if (delta !== undefined) return ["add", ...about, String(delta), expires];
  if (value === undefined) return ["del", ...about, "", ""];
  if (typeof value !== "string") return ["bytes", ...about, hexOf(value), expires];
  return [expires === "" ? "plain" : "text", ...about, value, expires];
}

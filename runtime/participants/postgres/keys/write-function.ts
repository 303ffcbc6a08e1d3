/**
 * Calls the function of schema.ts that writes keys. PostgreSQL plans each statement that comes as a text, which takes longer than to run it, and
 * keeps the plans of a function. Numbers are added to where they are: nobody waits for their locks while the application computes.
 */

import type { AyesError } from "../../../api/errors.js";
import { refusal } from "../../../encoding/user-keys.js";
import type { WriteKeys, WrittenKey } from "../../database/adapter.js";
import { keyIn } from "../../database/key-tables.js";
import { hexOf } from "../../database/statements.js";
import type { Database } from "../connection.js";
import { escapeForeign, type Facts, literalOf } from "../dialect.js";
import { messageOf } from "../errors.js";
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
    const rest = `${literalOf(escapeForeign(txn, facts))}, '{${numbers}}', ${literalOf(parts)}`;
    return (decision) => {
      const decided = decision ? `'${decision.txn}', '${decision.said}', '${decision.oldestS} s'` : "null, null, null";
      return [`select ${name}(${decided}, ${rest})::text as number`];
    };
  };
}

function partsOf({ key, name, value, delta, ttlMs, expiresAt }: WrittenKey): string[] {
  const expires = ttlMs === undefined ? String(expiresAt ?? "") : `+${ttlMs}`;
  const about = [hexOf(key), JSON.stringify(key).replace(MISREAD, escaped), name];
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

const REFUSED = /\bayes (not-a-number|out-of-range) ([0-9a-f]*): (.*)/;

/** What the function has refused. */
export function refusedIn(error: unknown): AyesError | undefined {
  const [, code, key, detail = ""] = REFUSED.exec(messageOf(error)) ?? [];
  return code === undefined
    ? undefined
    : refusal({ code: code as "not-a-number" | "out-of-range", key: keyIn(key), detail });
}

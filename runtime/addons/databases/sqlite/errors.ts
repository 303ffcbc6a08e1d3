/** Errors of SQLite, as its drivers tell them: which are due to others. */

import type { Why } from "../../../api/errors.js";
import { failuresIn, reasonIn } from "../../../participants/error-causes.js";

/** By their name and number. */
const BUSY = [/^SQLITE_(?:BUSY|LOCKED)/, 5, 6] as const;
const FULL = [/^SQLITE_FULL/, 13] as const;

export function explain(error: unknown): Why | undefined {
  const detail = reasonIn(error);
  if (isBusy(error)) return { code: "conflict", detail };
  return isOne(error, FULL) ? { code: "disk-full", detail } : undefined;
}

/** Whether another program writes to the file. */
export function isBusy(error: unknown): boolean {
  return isOne(error, BUSY);
}

/** node:sqlite has the extended number, whose last byte is the error. */
function isOne(error: unknown, [name, ...numbers]: readonly [RegExp, ...number[]]): boolean {
  return failuresIn(error).some(
    ({ code, errcode }) => name.test(String(code)) || numbers.includes(Number(errcode) & 0xff),
  );
}

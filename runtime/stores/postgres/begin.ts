/** Begins a transaction within its time, also where a pool would wait for a free connection for ever. */

import { AyesError } from "../../api/errors.js";
import { LATE, within } from "../commit.js";
import type { BeginOptions, Begun, Database } from "./session.js";
import { settingsOf } from "./statements.js";

const LONGEST_MS = 2 ** 30;

export async function beginIn<Handle>(
  database: Database<Handle>,
  txn: string,
  options: BeginOptions,
): Promise<Begun<Handle>> {
  const leftMs = Math.min(Math.max(1, Math.ceil(options.deadlineMs)), LONGEST_MS);
  const beginning = database.begin(settingsOf(txn, leftMs), { ...options, deadlineMs: leftMs });
  const begun = await within(leftMs, beginning);
  if (begun !== LATE) return begun;
  beginning.then(({ session }) => session.rollback()).catch(() => undefined);
  throw new AyesError(
    "unavailable",
    database.isSingle
      ? "another transaction has kept its only connection"
      : "no connection was free in time: the pool may be too small",
  );
}

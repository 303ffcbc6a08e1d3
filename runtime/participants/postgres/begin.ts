/** Begins a transaction within its time, also where a pool would wait for a free connection for ever. */

import { AyesError } from "../../api/errors.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { withinText } from "../error-labels.js";
import type { BeginOptions, Begun, Database } from "./connection.js";
import { settingsOf } from "./prepared-transactions.js";

const LONGEST_MS = 2 ** 30;

export async function beginIn<Handle>(
  database: Database<Handle>,
  txn: string,
  options: BeginOptions,
): Promise<Begun<Handle>> {
  const leftMs = Math.min(Math.max(1, Math.ceil(options.deadlineMs)), LONGEST_MS);
  const beginning = database.begin(settingsOf(txn, leftMs), { ...options, deadlineMs: leftMs });
  const begun = await within(leftMs, beginning);
  if (begun !== TIMED_OUT) return begun;
  const isExhausted = database.isExhausted?.() ?? false;
  beginning.then(({ session }) => session.rollback()).catch(() => undefined);
  const waited = withinText(leftMs);
  if (database.isSingle) {
    const detail = `the database has a single connection, and another transaction did not release it ${waited}`;
    throw new AyesError("unavailable", detail, { next: "keep transactions short, or raise deadlineMs" });
  }
  if (!isExhausted) throw new AyesError("unavailable", `the database did not respond ${waited}`);
  const next = "make the pool larger, or look for code that holds connections for a long time";
  throw new AyesError("unavailable", `the database had no free connection in its pool ${waited}`, { next });
}

/**
 * Remembers the ids of forgotten transactions, so that none of them runs again.
 *
 * An id that carries its time (a ULID) is old by its time alone. Of any other id a hash of 53 bits is kept, in rows of
 * data that each node has for itself. So it is with ULIDs from the future: they were made by a fast clock, and would
 * make all others look old.
 */

import { Hash } from "../data/hash.js";
import { OWN } from "../data/key-order.js";
import type { VoteReport } from "../message.js";
import type { Env, Outgoing, Output } from "../protocol.js";
import type { Forgotten, Horizon } from "../record.js";
import type { Key, Millis, TxnId, Write } from "../transaction.js";

/** The prefix of these rows. */
export const FORGOTTEN_ROWS = `${OWN}forgotten/`;
/**
 * A full row drops its oldest hash. No id is dropped before five million others have come; all rows together take 100
 * MB.
 */
const ROWS = 65_536;
const SUMS_MOST = 128;

/** ULIDs, which sort by their time. */
const TIME_ORDERED = /^[0-7][0-9A-HJKMNP-TV-Z]{25}$/;
const ALPHABET = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const TIME_DIGITS = 10;

/** Whether an id carries its time. */
export function isTimeOrdered(txn: TxnId): boolean {
  return TIME_ORDERED.test(txn);
}

/** Whether a log without a record of this id may have had one. */
export function mayHaveForgotten(txn: TxnId, { ordered, ahead = "", other, except }: Horizon): boolean {
  return isTimeOrdered(txn) ? (txn <= ordered && !except?.includes(txn)) || txn <= ahead : other;
}

/** The first characters of an id that is made at this instant. */
export function beginningAt(now: Millis): string {
  let beginning = "";
  for (let time = Math.floor(now); beginning.length < TIME_DIGITS; time = Math.floor(time / ALPHABET.length)) {
    beginning = `${ALPHABET[time % ALPHABET.length]}${beginning}`;
  }
  return beginning;
}

/** Whether an id is from the future: the clock that made it is fast. */
export function isAhead(txn: TxnId, beginning: string): boolean {
  return txn.slice(0, TIME_DIGITS) > beginning;
}

/** Whether the outcome of this id was forgotten. False also for one that was dropped from its row. */
export function isForgotten(txn: TxnId, env: Pick<Env, "read">): boolean {
  const { row, sum } = placeOf(txn);
  return sumsIn(row, env).includes(sum);
}

/** Whether this id was certainly not forgotten. Only a full row drops a hash. */
export function isNeverForgotten(txn: TxnId, env: Pick<Env, "read">): boolean {
  const { row, sum } = placeOf(txn);
  const sums = sumsIn(row, env);
  return sums.length < SUMS_MOST && !sums.includes(sum);
}

/** Logs that outcomes are forgotten. Their ids stay known as used. */
export function forgetting(records: readonly Forgotten[], env: Env): Output {
  const named = records.flatMap(({ txns, horizon }) =>
    txns.filter((txn) => !isTimeOrdered(txn) || txn > horizon.ordered),
  );
  return { records: records.map((record) => ({ record, forced: false })), writes: rowsWith(named, env), messages: [] };
}

/** The rows after these ids were added. */
export function rowsWith(txns: readonly TxnId[], env: Pick<Env, "read">): Write[] {
  const rows = new Map<Key, Write>();
  for (const txn of txns) {
    const { row, sum } = placeOf(txn);
    const known = rows.get(row);
    const sums = known ? sumsOf(known) : sumsIn(row, env);
    if (sums.includes(sum)) continue;
    rows.set(row, { key: row, value: JSON.stringify([...sums, sum].slice(-SUMS_MOST)), version: txn });
  }
  return [...rows.values()];
}

/** A row that is copied from another replica. A row of hashes keeps the hashes that only this replica has. */
export function withOwnSums(copy: Write, env: Pick<Env, "read">): Write {
  if (!copy.key.startsWith(FORGOTTEN_ROWS)) return copy;
  const sums = new Set([...sumsIn(copy.key, env), ...(copy.value === undefined ? [] : sumsOf(copy))]);
  return { ...copy, value: JSON.stringify([...sums].slice(-SUMS_MOST)) };
}

function placeOf(txn: TxnId): { row: Key; sum: number } {
  const digest = new Hash().text(txn).digest();
  return { row: `${FORGOTTEN_ROWS}${digest % ROWS}`, sum: Math.floor(digest / ROWS) };
}

function sumsIn(row: Key, env: Pick<Env, "read">): number[] {
  const stored = env.read(row);
  return stored ? sumsOf(stored) : [];
}

function sumsOf({ value }: Pick<Write, "value">): number[] {
  return JSON.parse(String(value)) as number[];
}

/**
 * Adds to each refusal of an old id the newest forgotten one: new ids have to sort after it, and the clock of the
 * client may be slow.
 */
export function withNewest(output: Output, newest: () => readonly TxnId[]): Output {
  if (!output.messages.some(isRefusal)) return output;
  const after = [...newest()].sort().at(-1) ?? "";
  const messages = output.messages.map((message) => (isRefusal(message) ? saying(message, after) : message));
  return { ...output, messages };
}

function isRefusal({ body }: Outgoing): boolean {
  if (body.kind === "outcome") return body.refused?.code === "expired";
  return body.kind === "vote" && body.why?.code === "expired";
}

function saying({ body, ...message }: Outgoing, after: TxnId): Outgoing {
  if (body.kind === "outcome") {
    return { ...message, body: { ...body, refused: { code: "expired", ...body.refused, after } } };
  }
  const vote = body as VoteReport;
  return { ...message, body: { ...vote, why: { code: "expired", ...vote.why, after } } };
}

/** Reads the history of a store: its log, the changes that it keeps, and when keys were last changed. */

import type { LogRecord } from "../../actors/record.js";
import type { Change, Key, Position, Stored, TxnId } from "../../actors/transaction.js";
import { decodeChanges, decodeStored } from "../codec.js";
import type { Progress } from "../guard.js";
import type { Damage, Found } from "./scrub.js";
import type { Snapshot } from "./snapshot.js";

/** Parts of the history to read. `places`: changes without their writes, for a store beside one that was read whole. */
export type Wanted = {
  rows: boolean;
  /** Reads the rows under this prefix in place of the log. */
  prefix?: Key;
  changes: "whole" | "places" | readonly Position[];
  /** Only records and changes of this transaction. */
  about?: TxnId | undefined;
};

export type StoreHistory = {
  progress: Progress;
  /** Damaged rows are listed here, the others are read all the same. */
  damages: Damage[];
  records: LogRecord[];
  /** In the order in which they came to disk. */
  changes: Change[];
  rows: [Key, Stored["value"], TxnId][];
};

const DAMAGES_MOST = 20;
/** Rows between two reports of progress. */
const STRIDE = 5000;

/** Yields how many rows it has read. */
export function* historyOf(snapshot: Snapshot, wanted: Wanted): Generator<number, StoreHistory> {
  const past: StoreHistory = { progress: snapshot.progress, damages: [], records: [], changes: [], rows: [] };
  const found = (damage: Damage) => {
    if (past.damages.length < DAMAGES_MOST) past.damages.push(damage);
  };
  let seen = 0;
  // Ids stand in rows as plain text, so most rows need not be unpacked.
  const id = wanted.about === undefined ? undefined : Buffer.from(wanted.about);
  for (const { records } of wanted.prefix ? [] : snapshot.log(found, id)) {
    past.records.push(...records.filter((record) => isMeant(record, wanted)));
    seen += 1;
    if (seen % STRIDE === 0) yield seen;
  }
  for (const { key, value } of rowsOfChanges(snapshot, wanted, found)) {
    past.changes.push(...changesIn(key, value, wanted, id));
    seen += 1;
    if (seen % STRIDE === 0) yield seen;
  }
  for (const { key, value } of rowsOfData(snapshot, wanted, found)) {
    const name = key.toString();
    const stored = decodeStored(name, value);
    if (stored) past.rows.push([name, stored.value, stored.version]);
    seen += 1;
    if (seen % STRIDE === 0) yield seen;
  }
  return past;
}

function rowsOfData(snapshot: Snapshot, { rows, prefix }: Wanted, found: Found): ReturnType<Snapshot["data"]> {
  return rows || prefix ? snapshot.data(found, prefix) : [];
}

function* rowsOfChanges(snapshot: Snapshot, { changes }: Wanted, found: Found): ReturnType<Snapshot["changes"]> {
  if (changes.length > 0) yield* snapshot.changes(found);
}

function isMeant(told: LogRecord | { txn: TxnId }, { about }: Wanted): boolean {
  return about === undefined || ("txn" in told && told.txn === about);
}

function changesIn(number: number, sealed: Buffer, wanted: Wanted, id: Buffer | undefined): Change[] {
  const changes: Change[] = [];
  if (id && !sealed.includes(id)) return changes;
  const { changes: asked } = wanted;
  for (const { position, txn, rows } of decodeChanges(number, sealed)?.parts() ?? []) {
    // Copies from another replica are no changes.
    if (position === 0 || !isMeant({ txn }, wanted) || (Array.isArray(asked) && !asked.includes(position))) continue;
    const told = asked === "places" ? [] : rows;
    const writes = told.map(([key, row]) => ({ key, value: row && decodeStored(key, row)?.value }));
    changes.push({ position, txn, writes });
  }
  return changes;
}

/** For each key, the positions of the transactions that changed it. */
type Changes = Map<Key, Map<TxnId, Position>>;

/**
 * The position of the last commit that changed each key; 0 when none is known. Replicas that differ are judged by it. A
 * forced commit whose real outcome is an abort does not count.
 */
export function* latestOf(snapshot: Snapshot, keys: readonly Key[]): Generator<number, [Key, Position][]> {
  const changes: Changes = new Map(keys.map((key) => [key, new Map()]));
  const names = keys.map((key) => Buffer.from(key));
  let seen = 0;
  for (const { key: number, value } of snapshot.changes(() => undefined)) {
    // Keys stand in rows as plain text, so most rows need not be unpacked.
    if (names.some((name) => value.includes(name))) note(number, value, changes);
    seen += 1;
    if (seen % STRIDE === 0) yield seen;
  }
  for (const { records } of snapshot.log(() => undefined)) {
    for (const txn of records.flatMap(abortedIn)) for (const known of changes.values()) known.delete(txn);
  }
  return [...changes].map(([key, known]) => [key, Math.max(0, ...known.values())]);
}

/** Adds the changes of one row. Copies have no position. */
function note(number: number, sealed: Buffer, changes: Changes): void {
  for (const { position, txn, rows } of decodeChanges(number, sealed)?.parts() ?? []) {
    if (position > 0) for (const [key] of rows) changes.get(key)?.set(txn, position);
  }
}

function abortedIn(record: LogRecord): TxnId[] {
  const end = record.kind === "mismatched" ? record.real : record;
  return end.kind === "concluded" && end.outcome === "aborted" ? [end.txn] : [];
}

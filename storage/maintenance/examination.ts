/** Examines a whole store: its damage, and digests by which replicas are compared. */

import zlib from "node:zlib";
import { decodeView, upSetOf, VIEW_KEY, type View } from "../../actors/membership/view.js";
import { FORGOTTEN_ROWS } from "../../actors/outcomes/forgotten-ids.js";
import { type LogRecord, letsGo, type Survived } from "../../actors/record.js";
import type { Key, NodeId } from "../../actors/transaction.js";
import { decodeStored } from "../codec.js";
import type { Damage } from "./scrub.js";
import type { SealedRow, Snapshot } from "./snapshot.js";

export type Examination = {
  /** The number of users' keys. */
  keys: number;
  records: number;
  /** Empty when the store is whole. */
  damages: Damage[];
  /** One number for each part of the keys. Stores with the same keys, versions and values have the same numbers. */
  digest: number[];
  /** Keys of transactions whose end this store has not seen: another replica may be ahead. */
  promised: Key[];
  /** The number of the last view, and the members of it that had not failed; only for a replica of an up-set. */
  upSet?: { number: number; up: NodeId[] };
  /** As in the store's `Progress`. */
  hasInlineExpiries?: boolean | undefined;
};

const FORGOTTEN = Buffer.from(FORGOTTEN_ROWS);
/** Keys fall into so many parts by their hash, so that a difference leads to few keys. */
const PARTS = 1024;
const MODULUS = 2 ** 48;
const DAMAGES_MOST = 20;
/** Rows between two reports of progress. */
const STRIDE = 1000;

/** Reads every row. Yields how many it has read, so that the caller can do something else meanwhile. */
export function* examine(snapshot: Snapshot): Generator<number, Examination> {
  const damages: Damage[] = [];
  const found = (damage: Damage) => {
    if (damages.length < DAMAGES_MOST) damages.push(damage);
  };
  const digest = new Array<number>(PARTS).fill(0);
  const log = new LogSummary();
  let view: View | undefined;
  let keys = 0;
  let records = 0;
  let rows = 0;
  for (const row of snapshot.data(found)) {
    rows += 1;
    if (rows % STRIDE === 0) yield rows;
    if (isOfNode(row)) continue;
    const part = partOf(row.key);
    digest[part] = ((digest[part] ?? 0) + printOf(row)) % MODULUS;
    keys += Number(!isOwnRow(row));
    view ??= viewIn(row);
  }
  for (const row of snapshot.log(found)) {
    for (const record of row.records) log.take(record);
    records += row.records.length;
    rows += 1;
    if (rows % STRIDE === 0) yield rows;
  }
  const upSet = view && { number: view.number, up: upSetOf(view, log.survived) };
  const { hasInlineExpiries } = snapshot.progress;
  return { keys, records, damages, digest, promised: log.promised, hasInlineExpiries, ...(upSet && { upSet }) };
}

/** Finds the keys that are still promised at the end of a log, and the members that had not failed by then. */
class LogSummary {
  readonly #open = new Map<string, Key[]>();
  survived: Survived | undefined;

  take(record: LogRecord): void {
    if (record.kind === "prepared") {
      const keys = record.writes.map(({ key }) => key);
      this.#open.set(record.txn, keys);
    } else if (letsGo(record)) this.#open.delete(record.txn);
    else if (record.kind === "survived") this.survived = record;
  }

  get promised(): Key[] {
    return [...this.#open.values()].flat();
  }
}

/** Lists the keys in these parts, each with a number that stands for its version and value. */
export function* entriesIn(snapshot: Snapshot, parts: readonly number[]): Generator<number, [Key, number][]> {
  const wanted = new Set(parts);
  const entries: [Key, number][] = [];
  let rows = 0;
  for (const row of snapshot.data(() => undefined)) {
    if (wanted.has(partOf(row.key)) && !isOfNode(row)) entries.push([row.key.toString(), printOf(row)]);
    rows += 1;
    if (rows % STRIDE === 0) yield rows;
  }
  return entries;
}

function partOf(key: Buffer): number {
  return zlib.crc32(key) % PARTS;
}

/** The checksum at the front of a row, which covers its key too. */
function printOf({ value }: SealedRow): number {
  return zlib.crc32(value, value.length);
}

/** The view of an up-set, if this is its row. */
function viewIn(row: SealedRow): View | undefined {
  if (!isOwnRow(row) || row.key.toString() !== VIEW_KEY) return undefined;
  const stored = decodeStored(VIEW_KEY, row.value);
  return stored && decodeView(stored.value);
}

/** Whether a row lists forgotten ids: other nodes forget earlier or later. */
export function isOfNode({ key }: { key: Uint8Array }): boolean {
  return FORGOTTEN.equals(key.subarray(0, FORGOTTEN.length));
}

function isOwnRow({ key }: SealedRow): boolean {
  return key[0] === 0;
}

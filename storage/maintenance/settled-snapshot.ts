/** Reads a snapshot as if nothing were undecided in it: the promises of that moment have been settled since. */

import {
  type Concluded,
  type Forced,
  type Forgotten,
  type LogRecord,
  type Prepared,
  partsIn,
  wayOf,
} from "../../actors/record.js";
import { type Key, type Millis, storedBy, type TxnId, type Write } from "../../actors/transaction.js";
import { decodeStored, encodeStored, hasExpiry } from "../codec.js";
import { refuse } from "./copy.js";
import type { SealedRow, Snapshot } from "./snapshot.js";
import { pages } from "./store-draft.js";

/** How transactions ended, as far as the owner remembered, and up to where it had forgotten them. */
export type Memory = { ends: (Concluded | Forced)[]; horizon: Forgotten["horizon"] | undefined };
/** Sealed rows of data. The expiry stands outside of the sealed row, so that every release can restore a backup. */
export type RowPage = { key: Uint8Array; value: Uint8Array; expiresAt?: Millis }[];

/** Rows between two reports of progress. */
const STRIDE = 1000;

export class SettledSnapshot {
  readonly #snapshot: Snapshot;
  readonly #promises = new Map<TxnId, Prepared>();
  readonly #ends = new Map<TxnId, Concluded | Forced>();
  #horizon: Forgotten["horizon"] | undefined;
  #rows: Iterator<RowPage> | undefined;

  constructor(snapshot: Snapshot) {
    this.#snapshot = snapshot;
  }

  /** Reads the log, and returns the promises whose end it does not tell. */
  *promised(): Generator<number, TxnId[]> {
    let rows = 0;
    for (const { records } of this.#snapshot.log(refuse)) {
      for (const record of records) this.#note(record);
      rows += 1;
      if (rows % STRIDE === 0) yield rows;
    }
    return [...this.#promises.keys()];
  }

  memory(committed: readonly TxnId[]): Memory {
    const late = committed.flatMap((txn): Concluded[] => {
      const promise = this.#promises.get(txn);
      if (!promise) return [];
      const about = { kind: "concluded", attempt: promise.attempt, outcome: "committed" } as const;
      return [...partsIn(promise).map((part) => ({ ...about, txn: part })), { ...about, ...requestOf(promise), txn }];
    });
    return { ends: [...this.#ends.values(), ...late], horizon: this.#horizon };
  }

  /** The next rows, if there are more. The first call names the promises that have committed; the others are left out. */
  next(committed: readonly TxnId[]): RowPage | undefined {
    this.#rows ??= pages(this.#data(committed))[Symbol.iterator]();
    const next = this.#rows.next();
    return next.done ? undefined : next.value;
  }

  #note(record: LogRecord): void {
    if (record.kind === "prepared") this.#promises.set(record.txn, record);
    else if (record.kind === "concluded" || record.kind === "forced") {
      const prepared = record.kind === "forced" && this.#promises.get(record.txn);
      this.#promises.delete(record.txn);
      this.#ends.set(record.txn, prepared ? { ...requestOf(prepared), ...record } : record);
    } else if (record.kind === "forgotten" && record.role === "participant") {
      for (const txn of record.txns) this.#ends.delete(txn);
      this.#horizon = record.horizon;
    }
  }

  *#data(committed: readonly TxnId[]): Iterable<RowPage[number]> {
    const written = new Map<Key, Write>();
    // Locks of these transactions were held at the same time, so no two of them write the same key.
    for (const txn of committed)
      for (const write of this.#promises.get(txn)?.writes ?? []) written.set(write.key, write);
    for (const row of this.#snapshot.data(refuse)) {
      if (written.size === 0 || !written.has(row.key.toString())) yield withExpiryApart(row);
    }
    // Sorted, so that the cluster's own keys come first, as among the others.
    const late = [...written].sort(([left], [right]) => (left < right ? -1 : 1));
    for (const [key, write] of late) {
      const stored = storedBy(write);
      if (stored) yield withExpiryApart({ key: Buffer.from(key), value: encodeStored(key, stored) });
    }
  }
}

/** The fields by which a node tells a repeated request from another one under the same id. */
function requestOf(prepared: Prepared): Pick<Concluded, "fingerprint" | "way" | "membership"> {
  const { fingerprint, membership } = prepared;
  if (membership) return { membership: { fingerprint: membership.fingerprint } };
  return fingerprint === undefined ? {} : { fingerprint, way: wayOf(prepared) };
}

function withExpiryApart(row: SealedRow): RowPage[number] {
  const stored = hasExpiry(row.value) ? decodeStored(row.key.toString(), row.value) : undefined;
  if (stored?.expiresAt === undefined) return row;
  const { expiresAt, ...rest } = stored;
  return { key: row.key, value: encodeStored(row.key.toString(), rest), expiresAt };
}

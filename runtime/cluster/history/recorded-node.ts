/** Follows one node of a recording turn by turn: its promises, its data, and whether it ran. */

import { isOwnKey } from "../../../actors/data/key-order.js";
import { type LogRecord, roleOf, type TransactionRecord } from "../../../actors/record.js";
import type { Key, NodeId, Stored, TxnId } from "../../../actors/transaction.js";
import type { JournalLine } from "../../api/cluster/journal.js";
import type { Rows, Standpoint } from "../../api/cluster/recording.js";
import type { Role } from "../../api/cluster/shape.js";
import type { Life } from "../../api/cluster/tracing.js";
import { shownKey } from "../../encoding/user-keys.js";
import { compact } from "../../support/defined-properties.js";
import type { PastLock, PastNode } from "./types.js";

export class RecordedNode {
  readonly id: NodeId;
  readonly data = new Map<Key, Stored>();
  readonly #role: Role;
  /** The last record of each open transaction, by role. */
  readonly #open = new Map<string, TransactionRecord>();
  readonly #promises = new Map<TxnId, Extract<LogRecord, { kind: "prepared" }>>();
  #state = "unknown";
  #epoch: number | undefined;
  #turn: number | undefined;

  constructor(id: NodeId, role: Role) {
    this.id = id;
    this.#role = role;
  }

  /** Starts the node with what it had on disk. */
  begin({ epoch, turn, records, lazy }: Standpoint): void {
    this.data.clear();
    this.#open.clear();
    this.#promises.clear();
    for (const record of [...records, ...lazy]) this.#note(record);
    this.#epoch = epoch;
    this.#turn = turn;
    this.#state = "up";
  }

  take({ rows }: Rows): void {
    for (const [key, value, version] of rows) this.data.set(key, { value, version });
  }

  live({ state }: Life): void {
    this.#state = state;
  }

  turn({ turn, records, whole }: JournalLine): void {
    this.#turn = turn;
    for (const { record } of records) this.#note(record);
    for (const { key, value, version } of whole?.writes ?? []) {
      if (value === undefined) this.data.delete(key);
      else this.data.set(key, { value, version });
    }
  }

  /** The last records of open transactions. */
  open(): TransactionRecord[] {
    return [...this.#open.values()];
  }

  /** The writes that it has promised. */
  promise(txn: TxnId): Extract<LogRecord, { kind: "prepared" }> | undefined {
    return this.#promises.get(txn);
  }

  locks(): PastLock[] {
    return [...this.#promises.values()].map(({ txn, writes, reads }) => {
      return { node: this.id, txn, writes: writes.map(({ key }) => shownKey(key)), reads: reads.map(shownKey) };
    });
  }

  get shown(): PastNode {
    const locks = [...this.#promises.values()].reduce(
      (sum, { writes, reads }) => sum + writes.length + reads.length,
      0,
    );
    const keys = [...this.data.keys()].filter((key) => !isOwnKey(key)).length;
    const counts = compact({ epoch: this.#epoch, turn: this.#turn });
    return { id: this.id, role: this.#role, state: this.#state, problems: [], locks, keys, ...counts };
  }

  #note(record: LogRecord): void {
    if (!("txn" in record)) return;
    if (record.kind === "prepared") this.#promises.set(record.txn, record);
    if (record.kind === "concluded") this.#promises.delete(record.txn);
    const place = `${roleOf(record)} ${record.txn}`;
    const isOver = record.kind === "ended" || record.kind === "concluded" || isAbort(record);
    if (isOver) this.#open.delete(place);
    else this.#open.set(place, record as TransactionRecord);
  }
}

/** An abort needs no acknowledgement, so the transaction is over. */
function isAbort(record: LogRecord): boolean {
  return record.kind === "decided" && record.outcome === "aborted";
}

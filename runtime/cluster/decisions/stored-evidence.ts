/** Reads what the log of a node that is down proves about transactions in doubt. */

import { type LogEvidence, storedEvidenceOf } from "../../../actors/in-doubt/doubt.js";
import type { LogRecord } from "../../../actors/record.js";
import type { TxnId } from "../../../actors/transaction.js";
import type { NodeSpec } from "../../nodes/node-spec.js";
import type { Child } from "../../nodes/supervisor/child.js";

export type ReadLog = (spec: NodeSpec) => Promise<LogRecord[]>;

/** The dashboard polls the transactions in doubt, and each reading of a log starts a process. */
const KEPT_MS = 5000;

type Reading = { epoch: number | undefined; at: number; records: Promise<LogRecord[] | undefined> };

export class StoredEvidence {
  readonly #read: ReadLog;
  readonly #readings = new Map<string, Reading>();

  constructor(read: ReadLog) {
    this.#read = read;
  }

  /** A decision must rest on what the disk has now. */
  forget(): void {
    this.#readings.clear();
  }

  /** Undefined if the log cannot be read: it is damaged, lost, outdated, or on another machine. */
  async of({ spec, epoch, host }: Child, txns: readonly TxnId[]): Promise<LogEvidence[] | undefined> {
    if (host || spec.machine !== undefined) return undefined;
    let reading = this.#readings.get(spec.self);
    if (!reading || reading.epoch !== epoch || performance.now() - reading.at > KEPT_MS) {
      reading = { epoch, at: performance.now(), records: this.#read(spec).catch(() => undefined) };
      this.#readings.set(spec.self, reading);
    }
    const records = await reading.records;
    return records && txns.map((txn) => storedEvidenceOf(txn, records));
  }
}

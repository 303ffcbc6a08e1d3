/** Keeps the names of a node's last log records, so that a status can show them without reading the log. */

import type { Append } from "../../../actors/record.js";
import type { LogTailEntry } from "../../api/cluster/status.js";

/** Two transactions leave this many records. */
const KEPT = 4;

export class LogTail {
  #entries: readonly LogTailEntry[] = [];

  get entries(): readonly LogTailEntry[] {
    return this.#entries;
  }

  add(appends: readonly Append[]): void {
    this.#entries = tailWith(this.#entries, appends);
  }
}

export function tailWith(tail: readonly LogTailEntry[], appends: readonly Append[]): readonly LogTailEntry[] {
  return appends.length === 0 ? tail : [...tail, ...appends.slice(-KEPT).map(entryOf)].slice(-KEPT);
}

/** A flush also writes all earlier records. If the last record was not flushed at once, the end of the log is unknown. */
export function tailAfterCrash(tail: readonly LogTailEntry[]): readonly LogTailEntry[] {
  return tail.at(-1)?.forced ? tail : [];
}

function entryOf({ record, forced }: Append): LogTailEntry {
  const entry: LogTailEntry = { kind: record.kind, forced };
  if ("txn" in record) entry.txn = record.txn;
  if ("outcome" in record) entry.outcome = record.outcome;
  return entry;
}

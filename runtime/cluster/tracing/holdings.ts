/** Follows the locks and the last log records of each node across all transactions, so that a picture of one can show the others. */

import { letsGo } from "../../../actors/record.js";
import type { NodeId } from "../../../actors/transaction.js";
import type { JournalLine } from "../../api/cluster/journal.js";
import type { Holdings, Step } from "../../api/cluster/tracing.js";
import { tailAfterCrash, tailWith } from "../../nodes/instrumentation/log-tail.js";
import { subjectsOf } from "../../nodes/instrumentation/trace-filter.js";

/** The most transactions, and the most keys of each, that a step names. */
const SHOWN = 8;

export class HoldingsTracker {
  readonly #nodes = new Map<NodeId, Holdings & { epoch: number }>();

  /** Takes every line of every transaction, in the order of each node. */
  take(line: JournalLine): NonNullable<Step["holdings"]> {
    const before = this.#before(line);
    let { locks } = before;
    for (const { record } of line.records) {
      if (letsGo(record)) locks = locks.filter(({ txn }) => txn !== record.txn);
      if (record.kind !== "prepared") continue;
      const keys = [...record.writes.map(({ key }) => key), ...record.reads].slice(0, SHOWN);
      locks = [...locks, { txn: record.txn, keys }];
    }
    const after = { locks, log: tailWith(before.log, line.records) };
    this.#nodes.set(line.node, { ...after, epoch: line.epoch });
    return { before: shown(before), after: shown(after) };
  }

  /** To be called when lines may have been missed. */
  forget(): void {
    this.#nodes.clear();
  }

  /** A crash can lose unflushed records, and the report of a last turn. A node that is still in doubt asks in its first turn. */
  #before(line: JournalLine): Holdings {
    const known = this.#nodes.get(line.node) ?? { locks: [], log: [], epoch: line.epoch };
    if (known.epoch === line.epoch) return known;
    const open = subjectsOf(line);
    return { locks: known.locks.filter(({ txn }) => open.has(txn)), log: tailAfterCrash(known.log) };
  }
}

function shown({ locks, log }: Holdings): Holdings {
  return { locks: locks.slice(0, SHOWN), log };
}

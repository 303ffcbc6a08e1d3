/** Collects the transactions in the logs and changes of a folder. */

import type { LogRecord } from "../../../actors/record.js";
import type { Change, NodeId, Position, TxnId } from "../../../actors/transaction.js";
import type { Step, Trace, TraceQuery, TraceSummary } from "../../api/cluster/tracing.js";
import { AyesError } from "../../api/errors.js";
import { transactionOf } from "../../encoding/batch-ids.js";
import { shownLocks } from "../../encoding/user-keys.js";
import { checkId } from "../../validation/transactions.js";
import { findTraces, provenStep, summaryOf } from "../tracing/trace-summary.js";

/** `near` is its position or, if it has none, the last one that a log had when it was written there. */
type Item = { records: [NodeId, LogRecord][]; change: Change | undefined; near: Position };

export class LogBook {
  readonly #nodes: readonly NodeId[];
  readonly #holders: (change: Change) => readonly NodeId[];
  readonly #items = new Map<TxnId, Item>();
  #order: TxnId[] | undefined;

  /** `holders`: the nodes that have a change on disk. */
  constructor(nodes: readonly NodeId[], holders: (change: Change) => readonly NodeId[]) {
    this.#nodes = nodes;
    this.#holders = holders;
  }

  /** Takes the changes first, then the log of each node. */
  takeChanges(changes: readonly Change[]): void {
    for (const change of changes) this.#items.set(change.txn, { records: [], change, near: change.position });
  }

  takeLog(node: NodeId, records: readonly LogRecord[]): void {
    let reached = 0;
    for (const record of records) {
      if (!("txn" in record)) continue;
      const position = "position" in record ? (record.position ?? 0) : 0;
      reached = Math.max(reached, position);
      const item = this.#items.getOrInsert(record.txn, { records: [], change: undefined, near: position || reached });
      item.records.push([node, record]);
    }
  }

  /** Newest first. */
  list(query?: TraceQuery): TraceSummary[] {
    this.#order ??= [...this.#items]
      .sort(([, left], [, right]) => left.near - right.near)
      .map(([txn]) => txn)
      .reverse();
    return findTraces(query, this.#order, (txn) => this.#summary(txn));
  }

  /** The log drops a promise when it is kept, so the keys are taken from the change. */
  #summary(txn: TxnId): TraceSummary {
    const summary = summaryOf(txn, this.#steps(txn), this.#nodes);
    const { change } = this.#items.get(txn) ?? {};
    if (!change) return summary;
    const { keys, files } = shownLocks(change.writes.map(({ key }) => key));
    return { ...summary, keys, ...(files.length > 0 && { files }) };
  }

  trace(asked: string): Trace {
    const txn = transactionOf(checkId(asked));
    if (!this.#items.has(txn)) throw new AyesError("not-found", `the logs have no record of transaction ${txn}`);
    return { txn, source: "logs", nodes: this.#nodes, steps: this.#steps(txn), lives: [] };
  }

  /** One for each record; and one for each node that has its data, but has forgotten its log. */
  #steps(txn: TxnId): Step[] {
    const { records = [], change } = this.#items.get(txn) ?? {};
    const keys = change?.writes.map(({ key }) => key) ?? [];
    const steps = records.map(([node, record], turn) => {
      const isData = record.kind === "concluded" && record.outcome === "committed";
      return provenStep(node, record, turn, isData ? keys : []);
    });
    const told = new Set(records.map(([node]) => node));
    for (const node of change ? this.#holders(change) : []) {
      if (told.has(node)) continue;
      const record: LogRecord = { kind: "concluded", txn, attempt: 0, outcome: "committed" };
      steps.push(provenStep(node, record, 0, keys));
    }
    return steps;
  }
}

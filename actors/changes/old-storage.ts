/** Judges what can still be read of a node's old storage: the commits that a source lacks, and the outcomes that only it knows. */

import { storedEvidenceOf } from "../in-doubt/doubt.js";
import { isChangeId } from "../membership/view.js";
import type { Order } from "../message.js";
import { isDiscard, type LogRecord, partsIn } from "../record.js";
import type { NodeId, Position, Reach, TxnId } from "../transaction.js";
import type { Attempt, Commit } from "../vouching/messages.js";

/** The readable part of a node's storage. */
export type Readable = {
  records: LogRecord[];
  /** The commits in its history of changes. That history is complete above `left` and `reach.begin`. */
  changes: Commit[];
  left: Position;
  reach: Reach;
  /** Whether the storage is that of the node's last run, and no record of its log is damaged. */
  hasWholeLog: boolean;
  hasWholeHistory: boolean;
};

export const UNREADABLE: Readable = {
  ...{ records: [], changes: [], left: 0, reach: { clock: 0, begin: 0 } },
  ...{ hasWholeLog: false, hasWholeHistory: false },
};

/** MEM12. Returns a commit of the old storage that the source has neither applied nor prepared. */
export function lackedCommit(old: Readable, source: Readable): Commit | undefined {
  const known = knownTo(source);
  // The history also has the writes of heuristic decisions, which prove nothing.
  for (const record of old.records)
    if (record.kind === "forced" || (record.kind === "concluded" && record.outcome === "aborted"))
      known.add(record.txn);
  // A replica that catches up is not sent the changes of the view.
  const retained = Math.max(source.left, source.reach.begin);
  const isRetained = ({ txn, position }: Commit): boolean => position > retained && !isChangeId(txn);
  return (
    old.changes.findLast((commit) => !known.has(commit.txn) && isRetained(commit)) ??
    commitsIn(old).findLast(({ txn, position }) => !known.has(txn) && position > source.reach.clock)
  );
}

/** UP5. Whether the last commit of an in-sync replica can be read, so that `lackedCommit` cannot overlook it. */
export function showsLastCommit(old: Readable): boolean {
  const last = old.reach.known?.upTo ?? 0;
  return old.hasWholeLog && (old.hasWholeHistory || commitsIn(old).some(({ position }) => position >= last));
}

/**
 * 3PC12. Returns the order that lets the other processes end a transaction without this node: the outcome in its log, or else
 * that it has decided nothing. Undefined if the log proves neither.
 */
export function orderFor(node: NodeId, old: Readable, { txn, attempt }: Attempt): Order | undefined {
  const end = old.records.findLast((record) => record.kind === "concluded" && record.txn === txn);
  if (end?.kind === "concluded") {
    const { outcome, position, why } = end;
    if (end.attempt !== attempt || isDiscard(end)) return undefined;
    return { kind: "decide", txn, attempt, outcome, ...(position !== undefined && { position }), ...(why && { why }) };
  }
  const isUndecided =
    old.hasWholeLog && ["unseen", "promised", "precommitted"].includes(storedEvidenceOf(txn, old.records).says);
  return isUndecided ? { kind: "outlive", nodes: [node], txn } : undefined;
}

function knownTo({ records, changes }: Readable): Set<TxnId> {
  const known = new Set<TxnId>();
  for (const record of records) {
    if (record.kind === "prepared") for (const txn of [record.txn, ...partsIn(record)]) known.add(txn);
    if (record.kind !== "concluded" || isDiscard(record)) continue;
    if (record.outcome === "committed") known.add(record.txn);
    else known.delete(record.txn);
  }
  for (const { txn } of changes) known.add(txn);
  return known;
}

function commitsIn({ records, changes }: Readable): Commit[] {
  const logged = records.flatMap((record) =>
    record.kind === "concluded" && record.outcome === "committed"
      ? [{ txn: record.txn, position: record.position ?? 0 }]
      : [],
  );
  return [...changes, ...logged];
}

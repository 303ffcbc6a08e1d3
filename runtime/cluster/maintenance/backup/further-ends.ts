/**
 * Finds the outcomes that a replica's snapshot lacks. Only the coordinator logs a transaction that every replica has refused, and a
 * transaction that is prepared in the snapshot has no final record there.
 */

import { type Concluded, type EndRecord, type Forced, isDiscard, isEnd } from "../../../../actors/record.js";
import type { NodeId, TxnId } from "../../../../actors/transaction.js";
import { targetOf } from "../../../nodes/node-spec.js";
import type { BackupEntry } from "./backup-format.js";
import type { Moment, MomentParts } from "./cluster-snapshot.js";

const ENDS_IN_ENTRY = 1000;

/** Replaces the snapshot of the moment, so its rows must have been read. */
export async function* furtherEnds(
  ends: readonly (Concluded | Forced)[],
  { examiner, source, committed }: Moment,
  { shape, supervisor }: MomentParts,
): AsyncGenerator<BackupEntry> {
  const endsAt = async (node: NodeId): Promise<EndRecord[]> => {
    await supervisor.ask(node, (control) => control.settle());
    await examiner.open(targetOf(supervisor.child(node).spec));
    return (await examiner.past({ rows: false, changes: [] })).records.filter(isEnd);
  };
  const known = new Map<TxnId, Concluded | Forced>(ends.map((end) => [end.txn, end]));
  const coordinators = shape.coordinators.filter((node) => !shape.replicas.includes(node));
  for (const node of committed.length > 0 ? [...coordinators, source] : coordinators) {
    // A coordinator can be damaged or on another machine, and the data must still be saved.
    const found = (await endsAt(node).catch((): EndRecord[] => [])).filter((end) => {
      const before = known.get(end.txn);
      if (end.outcome === "committed") return before?.outcome === "committed" && before.position === undefined;
      return node !== source && before?.outcome !== "committed" && !isDiscard(end);
    });
    while (found.length > 0) yield { kind: "further-ends", ends: found.splice(0, ENDS_IN_ENTRY) };
  }
}

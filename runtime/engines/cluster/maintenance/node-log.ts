/**
 * Makes the log of a node of how transactions ended, for a store that is made anew: an id that was executed before is not
 * executed again, and gets the same answer.
 */

import { isChangeId } from "../../../../actors/membership/view.js";
import type { Concluded, Decided, Forgotten, Horizon, LogRecord, RoleName } from "../../../../actors/record.js";
import { homeOf, type NodeId } from "../../../../actors/transaction.js";
import { encodeRecords } from "../../../../storage/codec.js";
import type { Shape } from "../../../api/cluster/shape.js";

/** `horizon`: up to where transactions were forgotten. */
export type Remembered = { ends: readonly Concluded[]; horizon: Horizon | null };

const RECORDS_IN_ROW = 256;
/** For ids whose operations are not known. */
const UNKNOWN = 0;

export function logOf(node: NodeId, shape: Shape, remembered: Remembered): { key: number; value: Buffer }[] {
  const records = recordsOf(node, shape, remembered);
  const rows: { key: number; value: Buffer }[] = [];
  for (let start = 0; start < records.length; start += RECORDS_IN_ROW) {
    const key = rows.length + 1;
    rows.push({ key, value: encodeRecords(String(key), records.slice(start, start + RECORDS_IN_ROW)) });
  }
  return rows;
}

function recordsOf(node: NodeId, shape: Shape, { ends, horizon }: Remembered): LogRecord[] {
  const { coordinators, replicas, membership: voters } = shape;
  const all = ends.filter(({ txn }) => !isChangeId(txn));
  // In an up-set the leader answers for every id, as in three-phase commit.
  const own = voters === "all" ? all : all.map((end) => ({ membership: { fingerprint: UNKNOWN }, ...end }));
  // In three-phase commit a coordinator is a participant too; in two-phase commit it has its own word.
  const taken = own.filter(({ membership }) => replicas.includes(node) || membership !== undefined);
  const led = own.filter(({ txn, membership }) => !membership && homeOf(txn, coordinators) === node);
  const forgotten = (role: RoleName): Forgotten[] => (horizon ? [{ kind: "forgotten", role, txns: [], horizon }] : []);
  return [...forgotten("participant"), ...forgotten("coordinator"), ...taken, ...led.map(decided)];
}

function decided({ txn, attempt, outcome, position, why, fingerprint = UNKNOWN }: Concluded): LogRecord {
  if (outcome === "committed") {
    return { kind: "ended", txn, attempt, outcome, ...(position !== undefined && { position }), fingerprint };
  }
  const record: Decided = { kind: "decided", txn, attempt, outcome, participants: [], fingerprint, at: 0 };
  return why ? { ...record, why } : record;
}

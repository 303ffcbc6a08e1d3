/** HEU5. Finds the transactions that no message can end: all replicas are in doubt, and their coordinator may have forgotten the outcome. */

import type { InDoubt, LogEvidence } from "../../../actors/in-doubt/doubt.js";
import type { TxnId } from "../../../actors/transaction.js";

/** What a node has open. A node that is down or has not answered has no list. */
export type OpenAt = { node: string; inDoubt: readonly InDoubt[] | undefined; evidence?: LogEvidence | undefined };

/** `nodes` are the coordinator and the replicas, with their evidence of this transaction. */
export function isStranded(txn: TxnId, coordinator: string, nodes: readonly OpenAt[]): boolean {
  const own = nodes.find(({ node }) => node === coordinator);
  const replicas = nodes.filter((one) => one !== own);
  const promise = replicas[0]?.evidence?.promise;
  if (!own?.inDoubt || !promise || promise.participants.includes(coordinator)) return false;
  if (!replicas.every(({ inDoubt = [] }) => waitingOnlyFor(coordinator, inDoubt).includes(txn))) return false;
  if (promise.protocol === "3pc") return own.evidence?.says === "forgotten";
  return own.inDoubt.some((open) => open.txn === txn && open.phase === "gathering" && open.waitingFor.length === 0);
}

export function waitingOnlyFor(node: string, inDoubt: readonly InDoubt[]): TxnId[] {
  return inDoubt.filter(({ waitingFor }) => waitingFor.join() === node).map(({ txn }) => txn);
}

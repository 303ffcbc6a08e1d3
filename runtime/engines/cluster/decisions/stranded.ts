/** Finds a three-phase commit that a coordinator has in doubt, and whose outcome every replica has forgotten. */

import type { InDoubt } from "../../../../actors/in-doubt/doubt.js";
import type { TxnId } from "../../../../actors/transaction.js";
import { ANSWER_MS } from "../../../nodes/control.js";
import { type Child, callIfUp } from "../../../nodes/supervisor/child.js";

/** No message can end such a transaction. The coordinator holds no data, so a new log can leave the transaction out (MEM8). */
export async function strandedAt(
  { spec }: Child,
  inDoubt: readonly InDoubt[],
  children: readonly Child[],
): Promise<TxnId | undefined> {
  const isOld = ({ role, at }: InDoubt): boolean => role === "participant" && Date.now() - at > ANSWER_MS;
  const txns = spec.replicas.includes(spec.self) ? [] : inDoubt.filter(isOld).map(({ txn }) => txn);
  if (txns.length === 0) return undefined;
  const replicas = children.filter((child) => spec.replicas.includes(child.spec.self));
  const found = await Promise.all(replicas.map((child) => callIfUp(child, (own) => own.evidenceOf(txns), ANSWER_MS)));
  return txns.find((_, index) => found.every((evidence) => evidence?.[index]?.says === "forgotten"));
}

/** The only replica of a cluster decides by itself (ONE1 to ONE5). The commit point is the flush of its data. */

import type { NodeId } from "../../../actors/transaction.js";
import type { Result } from "../../api/operations.js";
import { commitAt } from "./textbook.js";
import { type ClusterFacts, mayBypassCoordinator, type TransactionFacts } from "./variant.js";
import { beginOf, type Client, type Write } from "./write.js";

export function commitInOnePhase(
  client: Client,
  write: Write,
  transaction: TransactionFacts,
  cluster: ClusterFacts,
): Promise<Result> {
  const { coordinators, members } = client.router;
  // ONE5. For a new id the replica is its own coordinator, which saves two messages.
  const coordinator = mayBypassCoordinator(transaction, cluster)
    ? (members.replicas[0] as NodeId)
    : coordinators.homeOf(write.txn);
  const begin = beginOf(write);
  begin.onePhase = true;
  return commitAt(coordinator, client, write, begin);
}

/** Two-phase commit with an external decision log (REG1 to REG5). The commit point is the first write to etcd. */

import type { Result } from "../../api/operations.js";
import { LedCommit } from "./led-commit.js";
import { beginOf, type Client, refusalAt, type Write } from "./write.js";

export async function commitWithDecisionLog(client: Client, write: Write): Promise<Result> {
  const { router } = client;
  const { txn } = write;
  const coordinator = router.coordinators.homeOf(txn);
  const refusal = refusalAt(client, write, coordinator);
  if (refusal) return refusal;

  // 1. The coordinator collects the votes, writes the decision to etcd, and answers with the outcome.
  const commit = new LedCommit(client, write, coordinator, beginOf(write));
  for (;;) {
    const progress = await commit.next();
    if (typeof progress === "object") return progress;

    // 2. The replicas finish without the coordinator, so a replica is asked while the coordinator is down. A node answers
    //    from its log as a participant only for "3pc".
    const [replica] = router.liveReplicas();
    if (router.isUp(coordinator))
      commit.exchange.send(coordinator, { kind: "ask", txn, protocol: "2pc", settle: true });
    else if (replica) commit.exchange.sendCopy(replica, { kind: "ask", txn, protocol: "3pc", settle: false });
  }
}

/** Two-phase commit with presumed abort. The coordinator collects the votes, and the commit point is the flush of its decision. */

import type { Begin } from "../../../actors/message.js";
import type { NodeId } from "../../../actors/transaction.js";
import type { Result } from "../../api/operations.js";
import { LedCommit } from "./led-commit.js";
import { beginOf, type Client, refusalAt, type Write } from "./write.js";

export function commitTextbook(client: Client, write: Write): Promise<Result> {
  // An id always has the same coordinator, so a repeated request finds the first one.
  return commitAt(client.router.coordinators.homeOf(write.txn), client, write, beginOf(write));
}

export async function commitAt(
  coordinator: NodeId,
  client: Client,
  write: Write,
  begin: Omit<Begin, "request">,
): Promise<Result> {
  const refusal = refusalAt(client, write, coordinator);
  if (refusal) return refusal;

  // 1. The coordinator runs both phases, and answers with the outcome.
  const commit = new LedCommit(client, write, coordinator, begin);
  for (;;) {
    const progress = await commit.next();
    if (typeof progress === "object") return progress;

    // 2. After a crash, only the coordinator knows whether it had decided. If it had not, this request aborts the transaction.
    if (client.router.isUp(coordinator))
      commit.exchange.send(coordinator, { kind: "ask", txn: write.txn, protocol: "2pc", settle: true });
  }
}

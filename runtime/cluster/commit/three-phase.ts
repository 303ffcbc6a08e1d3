/** Three-phase commit (3PC1 to 3PC11). Any node can lead, and the replicas finish a transaction whose leader has crashed. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Result } from "../../api/operations.js";
import type { Exchange } from "../routing/exchanges.js";
import { type Router, SWEEP_MS } from "../routing/router.js";
import { LedCommit } from "./led-commit.js";
import { beginOf, type Client, refusalAt, type Write } from "./write.js";

export async function commitInThreePhases(client: Client, write: Write): Promise<Result> {
  const { router } = client;
  const { coordinators } = router;
  const { txn } = write;
  const leader = coordinators.of(txn, "3pc") ?? coordinators.homeOf(txn);
  const refusal = refusalAt(client, write, leader);
  if (refusal) return refusal;

  // The leader runs the three phases, and answers with the outcome.
  const commit = new LedCommit(client, write, leader, beginOf(write));
  for (;;) {
    const progress = await commit.next();
    if (typeof progress === "object") return progress;

    // The other replicas need a moment to notice that their leader is down.
    if (progress === "no-leader") await sleep(SWEEP_MS);
    if (progress === "ask-again") askReplica(router, commit.exchange, write);
    else sendToLeader(router, commit.exchange, write);
  }
}

/** Among in-sync replicas only one leads. */
function sendToLeader(router: Router, exchange: Exchange, write: Write): void {
  const leader = router.coordinators.of(write.txn, "3pc");
  if (leader !== undefined) exchange.send(leader, beginOf(write));
}

/** After a crash, any replica knows the outcome or will learn it. If none is up, the next one that starts is asked. */
function askReplica(router: Router, exchange: Exchange, { txn }: Write): void {
  const [replica] = router.liveReplicas();
  if (replica === undefined) exchange.node = undefined;
  else exchange.send(replica, { kind: "ask", txn, protocol: "3pc", settle: true });
}

/** Commits one write: gathers the facts, lets `variant.ts` choose, and runs the chosen variant. */

import type { NodeId } from "../../../actors/transaction.js";
import type { Why } from "../../api/errors.js";
import { DEFAULT_DEADLINE_MS } from "../../api/limits.js";
import type { Result } from "../../api/operations.js";
import { notBegun } from "../../encoding/results.js";
import { commitCounted } from "./counted.js";
import { commitWithDecidingDatabase } from "./deciding-database.js";
import { commitWithDecisionLog } from "./decision-log.js";
import { commitInOnePhase } from "./one-phase.js";
import { commitTextbook } from "./textbook.js";
import { commitInThreePhases } from "./three-phase.js";
import { type ClusterFacts, mayBypassCoordinator, type TransactionFacts, type Variant, variantOf } from "./variant.js";
import type { Client, Write } from "./write.js";

type Commit = (client: Client, write: Write, transaction: TransactionFacts, cluster: ClusterFacts) => Promise<Result>;

const COMMITS: Readonly<Record<Variant, Commit>> = {
  textbook: commitTextbook,
  counted: commitCounted,
  "one-phase": commitInOnePhase,
  "decision-log": commitWithDecisionLog,
  "deciding-database": commitWithDecidingDatabase,
  "three-phase": commitInThreePhases,
};

const DIRECT: readonly Variant[] = ["counted", "deciding-database"];

export class Dispatcher {
  readonly client: Client;
  readonly #clusterFacts: () => ClusterFacts;

  constructor(client: Client, clusterFacts: () => ClusterFacts) {
    this.client = client;
    this.#clusterFacts = clusterFacts;
  }

  /** The variant that this write would take at this moment. */
  variantOf(write: Write): Variant {
    return variantOf(this.#factsOf(write), this.#clusterFacts());
  }

  /** Without a full backlog, the write is sent before this call returns. */
  commit(write: Write): Promise<Result> {
    return this.client.router.backlogs.full.size === 0 ? this.#send(write) : this.#sendWhenRoom(write);
  }

  async #sendWhenRoom(write: Write): Promise<Result> {
    const { router } = this.client;
    const { txn, deadline } = write;
    for (;;) {
      const node = router.congested(this.#leaderOf(write));
      if (node === undefined) return this.#send(write);
      // A write is refused at once only if the node has been stalled for longer than this write would wait in all.
      const isHopeless = router.backlogs.waitedMs(node) >= Math.max(DEFAULT_DEADLINE_MS, deadline.withinMs);
      const patienceMs = deadline.patienceMs();
      if (isHopeless || patienceMs <= 0) {
        // The library does not retry `overloaded`. Retries of a refusal that takes no time would multiply the load.
        const why: Why = {
          code: isHopeless ? "overloaded" : "unavailable",
          node,
          detail: `${node} has not read the earlier writes yet`,
        };
        const refusal = await notBegun(txn, why);
        // STORE1. The deciding database commits only after every replica has prepared.
        return write.decider === undefined ? refusal : { ...refusal, outcome: "aborted", why };
      }
      await router.backlogs.room.wait(patienceMs);
    }
  }

  /** The node that would lead this write, unless the write goes straight to the replicas. */
  #leaderOf(write: Write): NodeId | undefined {
    const [transaction, cluster] = [this.#factsOf(write), this.#clusterFacts()];
    const variant = variantOf(transaction, cluster);
    const isDirect = variant === "one-phase" ? mayBypassCoordinator(transaction, cluster) : DIRECT.includes(variant);
    return isDirect ? undefined : this.client.router.coordinators.of(write.txn, write.protocol);
  }

  #send(write: Write): Promise<Result> {
    write.date = this.client.router.expiryClock.now();
    const transaction = this.#factsOf(write);
    const cluster = this.#clusterFacts();
    return COMMITS[variantOf(transaction, cluster)](this.client, write, transaction, cluster);
  }

  #factsOf(write: Write): TransactionFacts {
    const { protocol, namesProtocol, hasNewId, decider } = write;
    const isContested = hasNewId && this.client.hotKeys.isContested(write);
    return { protocol, namesProtocol, hasNewId, hasDecidingDatabase: decider !== undefined, isContested };
  }
}

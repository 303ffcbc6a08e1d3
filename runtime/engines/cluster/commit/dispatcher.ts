/** Commits one write: gathers the facts, lets `variant.ts` choose, and runs the chosen variant. */

import type { Result } from "../../../api/operations.js";
import { commitCounted } from "./counted.js";
import { commitWithDecidingDatabase } from "./deciding-database.js";
import { commitWithDecisionLog } from "./decision-log.js";
import { commitInOnePhase } from "./one-phase.js";
import { commitTextbook } from "./textbook.js";
import { commitInThreePhases } from "./three-phase.js";
import { type ClusterFacts, type TransactionFacts, type Variant, variantOf } from "./variant.js";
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

  commit(write: Write): Promise<Result> {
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

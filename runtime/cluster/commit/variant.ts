/** Chooses how a write commits. The table in `docs/architecture.md` is the test of this function. */

import type { ProtocolName } from "../../../actors/transaction.js";

/** Each variant has a file of the same name in this folder. */
export type Variant = "deciding-database" | "three-phase" | "decision-log" | "textbook" | "one-phase" | "counted";

export type TransactionFacts = {
  protocol: ProtocolName;
  /** The caller has asked for this protocol by name, and so gets all of its phases. */
  namesProtocol: boolean;
  /** A database that cannot prepare takes part. */
  hasDecidingDatabase: boolean;
  /** No request has used the id before. */
  hasNewId: boolean;
  /** Other transactions have lost one of its keys again and again (VOTE5). */
  isContested: boolean;
};

export type ClusterFacts = {
  replicas: number;
  /** An external decision log (a register in etcd) keeps the decisions. */
  hasDecisionLog: boolean;
  /** A person steps through transactions, or has set a crash point. */
  isStepped: boolean;
  /** A fault is injected, or a recording is in progress. Tracing does not count: it must show what runs without it. */
  isObserved: boolean;
  /** Every replica runs on this machine, is up and answers. */
  areReplicasReady: boolean;
  /** The coordinators retain enough outcomes to resolve a transaction that they have not led (VOTE4). */
  retainsOutcomes: boolean;
};

export function variantOf(transaction: TransactionFacts, cluster: ClusterFacts): Variant {
  if (transaction.hasDecidingDatabase) return "deciding-database";
  if (transaction.protocol === "3pc") return "three-phase";
  if (cluster.hasDecisionLog) return "decision-log";
  if (transaction.namesProtocol || cluster.isStepped) return "textbook";
  if (cluster.replicas === 1) return "one-phase";
  return mayBypassCoordinator(transaction, cluster) ? "counted" : "textbook";
}

/** VOTE1, ONE5. Whether the client may send the transaction straight to the replicas. */
export function mayBypassCoordinator(transaction: TransactionFacts, cluster: ClusterFacts): boolean {
  const isPlain = transaction.hasNewId && !transaction.isContested;
  return isPlain && cluster.areReplicasReady && cluster.retainsOutcomes && !cluster.isObserved;
}

/** Adds the application's databases and custom participants to a cluster, embedded or remote. */

import type { Log } from "../api/log.js";
import type { Stores } from "../api/participants.js";
import { madeAt } from "../encoding/ids.js";
import { Coordinator } from "../participants/coordinator.js";
import { requireStores } from "../participants/member.js";
import type { ClusterAdmin, ClusterEngine } from "./engine.js";

export type ParticipantOptions = {
  stores: Stores;
  /** Whether no other process uses this cluster, which is true for an embedded one. */
  isAlone: boolean;
  log: Log | undefined;
};

/** Opens the participants. Closes the cluster if one of them cannot take part. */
export async function withParticipants(cluster: ClusterEngine, options: ParticipantOptions): Promise<ClusterEngine> {
  const participants = await openParticipants(cluster.admin, options).catch(async (error: unknown) => {
    await cluster.close();
    throw error;
  });
  const { name, capabilities, admin, doubt } = cluster;
  return {
    name,
    capabilities: { ...capabilities, participants },
    admin: { ...admin, metrics: () => participants.look().then(admin.metrics) },
    doubt: {
      list: () => participants.lookForAll().then(() => doubt.list()),
      resolve: async (...order) => (await participants.resolveLost(...order)) ?? doubt.resolve(...order),
      forget: (...args) => doubt.forget(...args),
    },
    snapshot: (query, how) => cluster.snapshot(query, how),
    commit: (transaction) => cluster.commit(transaction),
    changes: (query) => cluster.changes(query),
    async outcome(txn) {
      const answer = await cluster.outcome(txn);
      // A transaction that wrote only to a deciding database leaves no record in the cluster.
      const mayHaveRun = answer.outcome === "not-found" && madeAt(txn) !== undefined && participants.mayDecideAlone;
      return mayHaveRun ? { outcome: "expired", txn } : answer;
    },
    async close() {
      await participants.close();
      await cluster.close();
    },
  };
}

async function openParticipants(
  { decisions, status }: ClusterAdmin,
  options: ParticipantOptions,
): Promise<Coordinator> {
  requireStores(options.stores);
  const { cluster: scope, membership, register } = await status();
  // STORE3. In other clusters the replicas end transactions without their coordinator, and would not ask the deciding database.
  const canPrepare = membership === "all" && !register;
  const participants = new Coordinator({ ...options, scope, judge: decisions, audience: decisions, canPrepare });
  await participants.open();
  return participants;
}

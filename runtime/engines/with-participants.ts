/** Gives a cluster, embedded or connected, the stores of a program. */

import type { Cluster } from "../api/cluster/cluster.js";
import type { Doubts } from "../api/in-doubt.js";
import type { Log } from "../api/log.js";
import type { OutcomeAnswer } from "../api/operations.js";
import type { Stores } from "../api/participants.js";
import { facadeOf } from "../async/handled-promises.js";
import { madeAt } from "../encoding/ids.js";
import { StoreService } from "../participants/coordinator.js";
import { requireStores } from "../participants/member.js";
import type { Verbs } from "../transactions/store.js";

export type HavingStores = {
  stores: Stores;
  /** Whether no other program has this cluster: one that is embedded. */
  isAlone: boolean;
  log: Log | undefined;
};

/** Opens the stores. Closes the cluster when one of them cannot take part. */
export async function withStores(cluster: Cluster, having: HavingStores): Promise<Cluster> {
  const service = await opened(cluster, having).catch(async (error: unknown) => {
    await cluster.close();
    throw error;
  });
  const { doubt } = cluster;
  const [close, metrics] = [cluster.close.bind(cluster), cluster.metrics.bind(cluster)];
  const outcome = cluster.outcome.bind(cluster);
  return Object.assign(cluster as Cluster & Verbs, {
    stores: service,
    doubt: facadeOf(doubt, {
      list: () => service.lookForAll().then(() => doubt.list()),
      resolve: async (...asked) => {
        const order = asked as Parameters<Doubts["resolve"]>;
        return (await service.resolveLost(...order)) ?? doubt.resolve(...order);
      },
    }),
    outcome: async (txn: string): Promise<OutcomeAnswer> => {
      const answer = await outcome(txn);
      // A transaction that wrote only to a deciding database leaves no record in the cluster.
      const mayHaveRun = answer.outcome === "not-found" && madeAt(txn) !== undefined && service.mayDecideAlone;
      return mayHaveRun ? { outcome: "expired", txn } : answer;
    },
    metrics: () => service.look().then(metrics),
    close: async () => {
      await service.close();
      await close();
    },
  });
}

async function opened(cluster: Cluster, having: HavingStores): Promise<StoreService> {
  requireStores(having.stores);
  const { decisions: judge } = cluster;
  const { cluster: scope, membership, register } = await cluster.status();
  // STORE3. Otherwise participants end transactions without their coordinator, and would not ask the store.
  const canPromise = membership === "all" && !register;
  const service = new StoreService({ ...having, scope, judge, audience: judge, canPromise });
  await service.open();
  return service;
}

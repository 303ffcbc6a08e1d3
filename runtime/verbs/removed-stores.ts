/** `doubt.forget` without a cluster: removes the decision of a commit that waits for a participant which no longer exists. */

import { AyesError } from "../api/errors.js";
import type { Judge } from "../api/participant-api.js";
import { checkId } from "../api/validation.js";
import { laneOf } from "../cluster/store-reports.js";
import type { StoreService } from "../stores/store-service.js";

/**
 * `coordinator` is the decision log in etcd, if there is one. A prepared transaction without a decision is rolled back. So this
 * refuses as long as a participant of this process, reachable or not, may still hold a part of the transaction.
 */
export async function forgetRemovedStores(
  txn: string,
  service: StoreService | undefined,
  coordinator?: Judge,
): Promise<{ txn: string; nodes: string[] }> {
  const id = checkId(txn);
  const reports = (await service?.lookForAll()) ?? [];
  const deciding = reports.flatMap(({ store }): Judge[] => {
    const member = service?.known(store);
    return member?.decider && member.scope !== undefined ? [member.decider] : [];
  });
  for (const log of [...(coordinator ? [coordinator] : []), ...deciding]) {
    const stores = (await log.decisions()).find((decision) => decision.txn === id)?.stores ?? [];
    const removed = stores.filter((name) => !reports.some(({ store }) => store === name));
    if (removed.length === 0) continue;
    const unfinished = reports.find(({ store, problem, promised }) => {
      return problem === undefined ? promised.some((branch) => branch.txn === id) : stores.includes(store);
    });
    if (unfinished) {
      const database = `database ${JSON.stringify(unfinished.store)}`;
      const detail = `${database} may still hold a prepared part of ${id}, so nothing was forgotten. Try again when it has committed`;
      throw new AyesError("contradicted", detail);
    }
    await log.forget([id]);
    return { txn: id, nodes: removed.map(laneOf) };
  }
  throw new AyesError(
    "contradicted",
    `transaction ${id} does not wait for a removed database, so nothing was forgotten`,
  );
}

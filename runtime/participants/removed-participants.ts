/** Lists and resolves in-doubt transactions where there is no cluster: with `join()` and with etcd. */

import { AyesError } from "../api/errors.js";
import type { Doubts } from "../api/in-doubt.js";
import type { Judge } from "../api/participants.js";
import { transactionOf } from "../encoding/batch-ids.js";
import { checkId } from "../validation/transactions.js";
import type { Coordinator } from "./coordinator.js";
import { unavailable } from "./error-labels.js";
import { withStoreDoubts } from "./recovery/in-doubt-list.js";
import { laneOf } from "./recovery/reports.js";

/** `coordinator` is the decision log in etcd, if there is one. */
export function doubtsOf(service: Coordinator | undefined, coordinator?: Judge): Doubts {
  return {
    async list() {
      const reports = (await service?.lookForAll()) ?? [];
      const decisions = await (service ?? coordinator)?.decisions().catch((error: unknown) => {
        const down = reports.find(({ problem }) => problem !== undefined);
        if (error instanceof AyesError || !service || !down?.problem) throw error;
        throw new AyesError("store-away", unavailable(service.labelOf(down.store), down.problem));
      });
      return withStoreDoubts([], reports, decisions ?? []);
    },
    async resolve(...order) {
      const resolved = await service?.resolveLost(...order);
      if (resolved) return resolved;
      throw new AyesError(
        "not-found",
        `there is no prepared transaction ${order[0]} whose deciding database is lost. Ayes resolves all other in-doubt transactions automatically`,
      );
    },
    forget: (...args) => forgetRemovedStores(args, service, coordinator),
  };
}

/**
 * Deletes the decision of a commit that waits for a removed participant. Recovery rolls back a prepared transaction that has no
 * decision, so this refuses while a participant of this process, reachable or not, may still hold a part of the transaction. A
 * process cannot tell a removed database from one that it was not given, so the caller must name each removed one.
 */
async function forgetRemovedStores(
  [txn, options]: Parameters<Doubts["forget"]>,
  service: Coordinator | undefined,
  coordinator?: Judge,
): Promise<{ txn: string; nodes: string[] }> {
  const id = transactionOf(checkId(txn));
  const reports = (await service?.lookForAll()) ?? [];
  const deciding = reports.flatMap(({ store }): Judge[] => {
    const member = service?.known(store);
    return member?.decider && member.scope !== undefined ? [member.decider] : [];
  });
  for (const log of [...(coordinator ? [coordinator] : []), ...deciding]) {
    const stores = (await log.decisions()).find((decision) => decision.txn === id)?.stores ?? [];
    const removed = stores.filter((name) => !reports.some(({ store }) => store === name));
    if (removed.length === 0) continue;
    requireNamed(id, removed, options?.removed ?? []);
    const unfinished = reports.find(({ store, problem, promised, strange = [] }) => {
      const isPrepared = [...promised, ...strange].some((branch) => branch.txn === id);
      return problem === undefined ? isPrepared : stores.includes(store);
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
    `transaction ${id} is not waiting for a removed database, so nothing was forgotten`,
  );
}

function requireNamed(txn: string, missing: readonly string[], named: readonly string[]): void {
  const others = missing.filter((name) => !named.includes(name)).map((name) => JSON.stringify(name));
  if (others.length === 0) return;
  const risk = `transaction ${txn} has committed, and its part in ${others.join(" and ")} may still be prepared. Without the decision that part would be rolled back`;
  const next =
    "If the database still exists, start the application. If it was removed for good, name it with --removed or the option `removed`";
  throw new AyesError("contradicted", `${risk}, so nothing was forgotten. ${next}`);
}

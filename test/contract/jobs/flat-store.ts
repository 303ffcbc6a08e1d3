/** All calls of a job store on one object, as the workers and the queue API make them. */

import { type BulkJobs, BulkRun } from "../../../runtime/addons/jobs/bulk-actions.js";
import { claimJobs } from "../../../runtime/addons/jobs/claim.js";
import type { ClaimRequest } from "../../../runtime/addons/jobs/job-store.js";
import type { Jobs } from "../../../runtime/addons/jobs/jobs.js";

export type FlatStore = ReturnType<typeof flatStore>;

export function flatStore(jobs: BulkJobs & Pick<Jobs, "internal">) {
  const { store, sagas } = jobs;
  return {
    ...bound(store, "subscribe", "close"),
    ...bound(store.writer, "send", "sendIn"),
    ...bound(store.leases, "renew", "expired", "leased"),
    ...bound(store.reader, "get", "list", "counts", "queues", "stats"),
    ...bound(sagas, "finish"),
    ...bound(sagas.operations, "cancel", "wake", "remove"),
    retry: async (queue: string, id?: string): Promise<number> => {
      if (id !== undefined) return sagas.operations.retry(queue, id);
      const bulk = new BulkRun(jobs, queue, "retry");
      await bulk.run();
      return bulk.changed;
    },
    claim: (request: ClaimRequest) => claimJobs(jobs, request),
  };
}

function bound<Role, Name extends keyof Role>(role: Role, ...names: Name[]): Pick<Role, Name> {
  return Object.fromEntries(names.map((name) => [name, (role[name] as () => void).bind(role)])) as Pick<Role, Name>;
}

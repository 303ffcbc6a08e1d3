/** All calls of a job store on one object, as the workers and the queue API make them. */

import { claimJobs } from "../../../runtime/jobs/claim.js";
import type { ClaimRequest } from "../../../runtime/jobs/job-store.js";
import type { Jobs } from "../../../runtime/jobs/jobs.js";

export type FlatStore = ReturnType<typeof flatStore>;

export function flatStore(jobs: Pick<Jobs, "store" | "sagas" | "internal">) {
  const { store, sagas } = jobs;
  return {
    ...bound(store, "subscribe", "close"),
    ...bound(store.writer, "send", "sendIn"),
    ...bound(store.leases, "renew", "expired", "leased"),
    ...bound(store.reader, "get", "list", "counts", "queues", "stats"),
    ...bound(sagas, "finish", "cancel", "wake", "remove", "retry"),
    claim: (request: ClaimRequest) => claimJobs(jobs, request),
  };
}

function bound<Role, Name extends keyof Role>(role: Role, ...names: Name[]): Pick<Role, Name> {
  return Object.fromEntries(names.map((name) => [name, (role[name] as () => void).bind(role)])) as Pick<Role, Name>;
}

/** What jobs add to the capabilities of an engine, and which job store follows from them. */

import type { Check, Operation, Result } from "../../api/operations.js";
import type { Outages } from "../../diagnostics/outages.js";
import type { Capabilities } from "../../engines/engine.js";
import type { Branches } from "../../participants/branches.js";
import type { JobChange, JobStore, KeyAccess } from "./job-store.js";
import type { DispatchCalls } from "./keys/dispatch/calls.js";
import { RemoteDispatcher } from "./keys/dispatch/remote-dispatcher.js";
import { KeyJobStore } from "./keys/key-job-store.js";

/** Is present if the transaction function of a write has only sent plain jobs. It is empty if those jobs are among the write's keys. */
export type WithSends = { sends?: readonly JobChange[] };

export type JobCapabilities = Partial<Capabilities> & {
  /** For keys and jobs that are rows in a participant: commits them in that participant's own transaction. */
  commitInBranch?: (
    branches: Branches,
    operations: readonly Operation[],
    checks: readonly Check[],
    jobs: readonly JobChange[],
  ) => Promise<Result>;
  /** Whether the job tables are ready, so that `commit` takes a write with `sends`. */
  hasJobTables?: () => boolean;
  /** Opens the engine's own job store. Without one, jobs are hidden keys. `outages` receives the failures of background work. */
  jobStore?: (keys: KeyAccess, outages: Outages) => JobStore;
};

export function openJobStore({ jobStore, jobCalls }: JobCapabilities, keys: KeyAccess, outages: Outages): JobStore {
  if (jobStore) return jobStore(keys, outages);
  return new KeyJobStore(keys, outages, jobCalls && new RemoteDispatcher(jobCalls as DispatchCalls, outages));
}

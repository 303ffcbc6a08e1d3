/** The steps of a claim, for workers in this process and over HTTP. */

import { hostname } from "node:os";
import type { Claim, ClaimRequest, JobStore } from "./job-store.js";
import type { InternalJobs } from "./sagas/internal-jobs.js";

export async function claimJobs(
  { store, internal }: { store: JobStore; internal: InternalJobs },
  request: ClaimRequest,
): Promise<Claim> {
  const { queue } = request;
  // An event that is being delivered can make a job due.
  if (internal.isBusy) await internal.ended(queue);
  await store.adopt?.(queue);
  return internal.startIn(await store.claimer.claim(request), queue);
}

let thisWorker: string | undefined;

/** What a claim records about its worker. A lease that is not renewed belongs to a client of the HTTP API. */
export function workerOf({ isRenewed }: Pick<ClaimRequest, "isRenewed">): string {
  thisWorker ??= `${hostname()}:${process.pid}`;
  return isRenewed ? thisWorker : "http";
}

/** Judges the health of a worker by its latest requests. */

import { causeOf } from "../../../api/errors.js";
import type { WorkerHealth } from "../../../api/jobs.js";
import type { LoopHealth } from "../../../diagnostics/outages.js";
import type { JobStore } from "../job-store.js";
import { nameOf } from "../reports.js";
import type { Leases } from "./leases.js";
import type { PollLoop } from "./poll-loop.js";
import type { RunningJob } from "./running-job.js";

/** How often an idle worker claims once its health is being checked. */
export const PROBE_MS = 2000;
const STALL_MS = 5000;

type Parts = {
  store: JobStore;
  leases: Leases;
  claiming: PollLoop;
  recording: LoopHealth;
  jobs: readonly RunningJob[];
};

export function healthOf(parts: Parts): WorkerHealth {
  const why = parts.claiming.isClosed ? "the worker is closed" : (failureIn(parts) ?? stallIn(parts));
  return why === undefined ? { ok: true } : { ok: false, why };
}

function failureIn({ store, leases, claiming, recording, jobs }: Parts): string | undefined {
  const claim = claiming.failure ?? store.pollFailure;
  if (claim) return `the worker cannot claim jobs: ${causeOf(claim.why)}`;
  // Without jobs, no further request would clear the other failures.
  if (jobs.length === 0) return undefined;
  if (leases.failure) return `the worker cannot renew its leases: ${causeOf(leases.failure.why)}`;
  return recording.failure && `the worker cannot record the end of a job: ${causeOf(recording.failure.why)}`;
}

function stallIn({ claiming, jobs }: Parts): string | undefined {
  const now = performance.now();
  if (now - (claiming.pollingSince ?? now) > STALL_MS)
    return `the worker cannot claim jobs: its claim got no response within ${STALL_MS} ms`;
  const overdue = jobs.find((job) => job.needsHeartbeat && now - job.renewedAt > job.claimed.leaseMs)?.claimed;
  return overdue && `the worker has not renewed its lease on ${nameOf(overdue)} within ${overdue.leaseMs} ms`;
}

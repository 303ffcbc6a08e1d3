/** Counts expired leases as failed attempts. */

import { AyesError } from "../../../api/errors.js";
import { eachOf } from "../../../async/each-of.js";
import { decodePayload } from "../../../encoding/payloads.js";
import type { ClaimedJob, JobStore } from "../job-store.js";
import { crashOf, type Failure, LEASE_EXPIRED } from "../policy.js";
import type { Sagas } from "../sagas/sagas.js";
import type { Task } from "../validation.js";
import { attemptOf, type WorkerEvents } from "./events.js";
import type { Leases } from "./leases.js";

const READ_CONCURRENCY = 4;

type Parts = { store: JobStore; sagas: Sagas; leases: Leases };

/** Resolves with the recorded failures, and the time until the next check. */
export async function rescue(
  { store, sagas, leases }: Parts,
  task: Task,
  events: WorkerEvents,
): Promise<{ failures: Failure[]; nextMs: number }> {
  const { jobs, nextMs } = await store.leases.expired(task.queue, (job) => leases.holds(job));
  if (jobs.length === 0) return { failures: [], nextMs };
  const data = new Map<ClaimedJob, unknown>();
  // The data is read only if a function of the application is going to get it.
  if (events.emitter.listenerCount("failed") > 0 || task.policy.hasOwnBackoff)
    await eachOf(jobs, READ_CONCURRENCY, async (job) => data.set(job, await dataOf(store, task, job)));
  const failures = jobs.map((job) => {
    const thrown = new AyesError("abandoned", LEASE_EXPIRED, { next: "if the worker was only slow, raise leaseMs" });
    const cause = data.has(job) ? { thrown, job: attemptOf(job, task.policy, data.get(job)) } : undefined;
    return { ...crashOf(job, task.policy, cause), message: LEASE_EXPIRED };
  });
  const recorded = await sagas.finish(failures);
  return { failures: failures.filter((_, index) => recorded[index]), nextMs };
}

/** Data that cannot be parsed must not keep its job from being rescued, so it is passed on as it is stored. */
async function dataOf(store: JobStore, { schema }: Task, { queue, id, data }: ClaimedJob): Promise<unknown> {
  let parsed: unknown = data ?? (await store.reader.get(queue, [id]))[0]?.data ?? "null";
  try {
    parsed = decodePayload(parsed as NonNullable<typeof data>);
    const answer = await schema?.["~standard"].validate(parsed);
    return answer && answer.issues === undefined ? answer.value : parsed;
  } catch {
    return parsed;
  }
}

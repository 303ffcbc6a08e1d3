/** The queues of the workload and the options of their workers. */

export type Policy = {
  concurrency: number;
  maxAttempts: number;
  globalConcurrency?: number;
  rateLimit?: { max: number; perMs: number };
};

export const LEASE_MS = 3000;
export const BACKOFF_MS = 200;
/** Every queue must move again within this time after a fault. */
export const RECOVERY_MS = 30_000;

/** This queue has no worker. The first process calls `drain` on it again and again. */
export const DRAINED = "drained";
/** Every process works on these queues. The handlers of `quick` return at once, so that its workers claim ahead. */
export const SHARED = ["plain", "quick", "limited", "rated"];

/** The first process pauses and resumes this queue again and again. */
export const PAUSED = "quick";
/** The `onFailure` of all workers. It has no worker itself. */
export const FAILURES = "failures";
/** A handler that works this long reports the name of its run as its progress. */
export const REPORTING_MS = 200;
/** The queue of the sagas, and the queue of their children and compensations. Only the rules for sagas and liveness apply to them. */
export const SAGA_QUEUES = ["sagas", "saga-parts"] as const;

const POLICIES: Record<string, Policy> = {
  plain: { concurrency: 4, maxAttempts: 3 },
  quick: { concurrency: 4, maxAttempts: 5 },
  limited: { concurrency: 3, maxAttempts: 3, globalConcurrency: 2 },
  rated: { concurrency: 4, maxAttempts: 3, rateLimit: { max: 3, perMs: 500 } },
  [DRAINED]: { concurrency: 2, maxAttempts: 3, globalConcurrency: 1 },
};
const PRIVATE_POLICY: Policy = { concurrency: 2, maxAttempts: 2 };

/** Only one process works on a private queue, so no other worker can take its leases or hide that it has stopped claiming. */
export function privateQueue(slot: number): string {
  return `private-${slot}`;
}

export function isPrivate(queue: string): boolean {
  return queue.startsWith("private-");
}

export function policyOf(queue: string): Policy {
  return POLICIES[queue] ?? PRIVATE_POLICY;
}

export function queuesOf(processes: number): string[] {
  return [...SHARED, DRAINED, ...Array.from({ length: processes }, (_, slot) => privateQueue(slot))];
}

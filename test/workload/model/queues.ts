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
/** The first process keeps this queue of sagas paused for about a third of the time. */
export const PAUSED_SAGAS = "paused-sagas";
/** The queues of sagas and their children. Only the rules for sagas and liveness apply to them and to the queue of compensations. */
export const SAGA_QUEUES = ["sagas", PAUSED_SAGAS, "limited-sagas"] as const;
export const UNDO_QUEUE = "compensations";
/** No fault may dead-letter a compensation, because that would rightly leave its saga half undone. */
const MANY_ATTEMPTS = 1000;

const POLICIES: Record<string, Policy> = {
  plain: { concurrency: 4, maxAttempts: 3 },
  quick: { concurrency: 4, maxAttempts: 5 },
  limited: { concurrency: 3, maxAttempts: 3, globalConcurrency: 2 },
  rated: { concurrency: 4, maxAttempts: 3, rateLimit: { max: 3, perMs: 500 } },
  [DRAINED]: { concurrency: 2, maxAttempts: 3, globalConcurrency: 1 },
  sagas: { concurrency: 4, maxAttempts: MANY_ATTEMPTS },
  [PAUSED_SAGAS]: { concurrency: 4, maxAttempts: MANY_ATTEMPTS },
  "limited-sagas": {
    concurrency: 2,
    maxAttempts: MANY_ATTEMPTS,
    globalConcurrency: 2,
    rateLimit: { max: 6, perMs: 500 },
  },
  [UNDO_QUEUE]: { concurrency: 3, maxAttempts: MANY_ATTEMPTS },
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

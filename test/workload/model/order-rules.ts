/** When jobs run: groups, priorities, delays and limits. A handler can outlive its lease, so it counts only while it holds the lease. */

import { finalRunOf, type Job, type Model, NEVER, precedes, runOf, type Span } from "./model.js";
import { BACKOFF_MS, isPrivate, policyOf, RECOVERY_MS } from "./queues.js";
import type { Finding, Rules } from "./rule.js";

/** Stored times are rounded to milliseconds. */
const ROUNDING_MS = 2;
/** A claim on PostgreSQL may overlook a job for some time if the job has taken longer than this to commit. */
const QUICK_COMMIT_MS = 200;

type Held = Span & { token: string };

export const ORDER_RULES: Rules = {
  *"group-order"(model) {
    for (const [group, jobs] of groupsOf(model)) {
      const placed = jobs.filter((job) => model.isAlone(job));
      for (const first of placed) {
        const freedAt = earliestEnd(model, first);
        const early = placed.find((job) => precedes(first, job) && job.runs.some(({ at }) => at < freedAt));
        if (early) yield [`job ${early.token} has overtaken job ${first.token} in group ${group}`, first, early];
      }
    }
  },

  *"group-overlap"(model) {
    for (const [group, jobs] of groupsOf(model)) yield* overlaps(`group ${group}`, jobs.flatMap(leasesOf), 1);
  },

  *"global-concurrency"(model) {
    for (const [queue, jobs] of Map.groupBy(model.jobs, ({ queue }) => queue))
      yield* overlaps(`queue ${queue}`, jobs.flatMap(leasesOf), policyOf(queue).globalConcurrency ?? NEVER);
  },

  *concurrency(model) {
    for (const [worker, runs] of Map.groupBy(model.runs, ({ worker }) => worker)) {
      const spans = runs.map(({ token, at, endedAt, signal }) => ({
        token,
        from: at,
        to: Math.min(endedAt, signal?.at ?? NEVER),
      }));
      yield* overlaps(`worker ${worker}`, spans, policyOf(runs[0]?.queue ?? "").concurrency);
    }
  },

  *"rate-limit"(model) {
    for (const [queue, jobs] of Map.groupBy(model.jobs, ({ queue }) => queue)) {
      const { rateLimit } = policyOf(queue);
      if (!rateLimit) continue;
      const windows = jobs.flatMap(({ token, stored }) => {
        const claims = new Set([stored, ...(stored?.errors ?? [])].flatMap((attempt) => attempt?.startedAt ?? []));
        return [...claims].map((from) => ({ token, from, to: from + rateLimit.perMs - ROUNDING_MS }));
      });
      yield* overlaps(`one window of the rate limit of queue ${queue}`, windows, rateLimit.max);
    }
  },

  *pause(model) {
    for (const { queue, from, at } of model.all("paused")) {
      // The `resume` of a process that was killed can still take effect.
      if (model.all("stopped").some((stop) => stop.at < at && from < stop.at + RECOVERY_MS)) continue;
      const claimed = model.stored.find(
        ({ startedAt = 0, ...job }) =>
          job.queue === queue && startedAt > from + ROUNDING_MS && startedAt < at - ROUNDING_MS,
      );
      if (claimed) yield [`job ${claimed.token} was claimed while queue ${queue} was paused`, claimed];
    }
  },

  *delay(model) {
    for (const job of model.jobs.filter((one) => model.changes("run", one).length === 0)) {
      const { runs, call, delayMs = 0, stored } = job;
      if (runs.some(({ at }) => at < call.from + delayMs - ROUNDING_MS))
        yield [`job ${job.token} has run before it was due`, job];
      if (model.changes("retry", job).length > 0) continue;
      for (const error of stored?.errors ?? []) {
        if (runs.some(({ attempt, at }) => attempt > error.attempt && at < error.at + BACKOFF_MS / 2))
          yield [`job ${job.token} had no backoff after attempt ${error.attempt}`, job];
      }
    }
  },

  /** Workers that compete skip each other's jobs, and a fault can undo a claim. So only an undisturbed private queue has an exact order. */
  *priority(model) {
    const isPlain = ({ queue, group, delayMs, id, runs, stored }: Job): boolean =>
      isPrivate(queue) && (group ?? delayMs ?? id) === undefined && runs.length === 1 && stored?.attempt === 1;
    for (const jobs of Map.groupBy(model.jobs.filter(isPlain), ({ queue }) => queue).values()) {
      for (const high of jobs) {
        const claimedAt = high.stored?.startedAt ?? 0;
        const { from, to } = high.call;
        // Among keys, a job without a priority can be overlooked until its notification arrives.
        if (!high.priority || to - from > QUICK_COMMIT_MS || model.isDisturbed({ from, to: claimedAt })) continue;
        const low = jobs
          .filter(
            (job) => (job.priority ?? 0) < (high.priority ?? 0) && (job.call === high.call || precedes(high, job)),
          )
          .find(({ stored }) => Number(stored?.startedAt) > to && Number(stored?.startedAt) < claimedAt - ROUNDING_MS);
        if (low)
          yield [`job ${low.token} was claimed before job ${high.token}, which has a higher priority`, high, low];
      }
    }
  },
};

/** A replacement can keep the group of the job that it replaces, so the stored group counts for it. */
function groupsOf({ jobs }: Model): Map<string, Job[]> {
  const groupOf = (job: Job): string | undefined => (job.replace ? job.stored?.group : job.group);
  return Map.groupBy(
    jobs.filter((job) => job.stored && groupOf(job) !== undefined),
    (job) => `${job.queue}/${groupOf(job)}`,
  );
}

/** The earliest time at which the job can have stopped holding up its group. */
function earliestEnd(model: Model, job: Job): number {
  if (job.stored?.state === "cancelled") return Math.min(...model.changes("cancel", job).map(({ from }) => from));
  return finalRunOf(job)?.endedAt ?? NEVER;
}

/** The run that has completed a job held its lease while it ran. A run that has failed held it until the failure was stored. */
function leasesOf(job: Job): Held[] {
  const { token, stored } = job;
  const final = finalRunOf(job);
  const failed = (stored?.errors ?? []).map((error) => ({
    token,
    from: runOf(job, error)?.at ?? NEVER,
    to: error.at - ROUNDING_MS,
  }));
  return final ? [...failed, { token, from: final.at, to: final.endedAt }] : failed;
}

function* overlaps(what: string, spans: readonly Held[], allowed: number): Iterable<Finding> {
  let held: Held[] = [];
  for (const span of spans.filter(({ from, to }) => from < to).sort((one, other) => one.from - other.from)) {
    held = [...held.filter(({ to }) => to > span.from), span];
    if (held.length > allowed) yield [`${what} had ${held.length} jobs at a time, but allows ${allowed}`, ...held];
  }
}

/** What goes wrong in a queue, and since when. Both reports follow from the stored jobs, so they cost the workers nothing. */

import { setImmediate } from "node:timers/promises";
import type { JobState } from "../../../api/jobs.js";
import type { JobReader } from "../job-store.js";
import { causeOf } from "../selection/cause.js";
import type { JobScan, JobSummary } from "../selection/summary.js";

/** The jobs of one state whose latest errors have the same cause. The times are those of their latest attempts. */
export type Cause = { cause: string; state: "failed" | "waiting"; count: number; firstAt: number; lastAt: number };
/** `others` counts the jobs whose causes are too rare to be listed. `isPartial` says that the time did not suffice for all jobs. */
export type Causes = { causes: Cause[]; others: number; isPartial: boolean };

/** `done` is null where the queue has too many done jobs to read that far back. */
export type Minute = { endsAt: number; done: number | null; failures: number };

export type Activity = {
  /** The last half hour, oldest first. */
  minutes: Minute[];
  /** The completions and the failed attempts of the last five minutes, or of as much of that time as was read. */
  recent: { done: number; failures: number };
  /** The commonest cause among the jobs that will be retried, and the earliest failure of those jobs. */
  commonest?: { cause: string; since: number };
  isPartial: boolean;
};

const CAUSES_LISTED = 20;
/** Errors that quote names can all be different. */
const CAUSES_TRACKED = 10_000;
/** The time for the scan of one state. A backlog of waiting jobs mostly has no errors, so it gets less. */
const CAUSES_MS = { failed: 15_000, waiting: 3000 };
const ACTIVITY_MS = 1500;
const ACTIVITY_JOBS = 20_000;
/** So many jobs are read however slow the store is. */
const MIN_JOBS = 1000;
/** A few old jobs can come out of order, so only a page of this many ends a scan. */
const MIN_OLD_JOBS = 100;
const MINUTE_MS = 60_000;
const MINUTES = 30;
const RECENT_MS = 5 * MINUTE_MS;

class Tally {
  total = 0;
  #causes = new Map<string, Cause>();

  add(job: JobSummary, state: Cause["state"], at: number): void {
    const cause = causeOf(job);
    if (cause === undefined) return;
    this.total += 1;
    const known = this.#causes.get(cause) ?? { cause, state, count: 0, firstAt: at, lastAt: at };
    known.count += 1;
    known.firstAt = Math.min(known.firstAt, at);
    known.lastAt = Math.max(known.lastAt, at);
    if (this.#causes.set(cause, known).size <= CAUSES_TRACKED) return;
    this.#causes = new Map(this.commonest(CAUSES_TRACKED / 2).map((kept) => [kept.cause, kept]));
  }

  commonest(count: number): Cause[] {
    return [...this.#causes.values()].sort((one, other) => other.count - one.count).slice(0, count);
  }
}

/** The commonest causes of the dead-lettered jobs and of those that will be retried, newest first. */
export async function causesOf(reader: JobReader, queue: string): Promise<Causes> {
  const found: Causes = { causes: [], others: 0, isPartial: false };
  for (const state of ["failed", "waiting"] as const) {
    const tally = new Tally();
    const budget = new Budget(CAUSES_MS[state]);
    for await (const { jobs } of reader.scan(queue, state, { error: "start", onlyWithError: state === "waiting" })) {
      for (const job of jobs) tally.add(job, state, job.finishedAt ?? job.startedAt ?? job.sentAt);
      if (await budget.lastsAfter(jobs)) continue;
      found.isPartial = true;
      break;
    }
    const listed = tally.commonest(CAUSES_LISTED);
    found.causes.push(...listed);
    found.others += listed.reduce((rest, { count }) => rest - count, tally.total);
  }
  found.causes.sort((one, other) => other.lastAt - one.lastAt);
  return found;
}

/** Limits the scan of one state. */
class Budget {
  readonly #deadline: number;
  readonly #maxJobs: number;
  #jobs = 0;

  constructor(ms: number, maxJobs = Number.POSITIVE_INFINITY) {
    this.#deadline = performance.now() + ms;
    this.#maxJobs = maxJobs;
  }

  /** It yields to the event loop, which a synchronous driver would otherwise block for the whole scan. */
  async lastsAfter(page: readonly JobSummary[]): Promise<boolean> {
    await setImmediate();
    this.#jobs += page.length;
    return this.#jobs < MIN_JOBS || (this.#jobs <= this.#maxJobs && performance.now() < this.#deadline);
  }
}

/** The times of the attempts in the pages that have been read. */
class Attempts {
  readonly done: number[] = [];
  readonly failures: number[] = [];
  readonly retrying = new Tally();
  now = Date.now();

  /** Resolves with false if the state has too many jobs. */
  async read(reader: JobReader, queue: string, state: JobState): Promise<boolean> {
    const budget = new Budget(ACTIVITY_MS, ACTIVITY_JOBS);
    const scan: JobScan = {
      withFailureTimes: true,
      onlyWithError: state !== "done",
      error: state === "waiting" ? "start" : undefined,
    };
    for await (const { jobs, now } of reader.scan(queue, state, scan)) {
      this.now = now;
      for (const job of jobs) this.#add(job);
      if (jobs.length >= MIN_OLD_JOBS && jobs.every((job) => endsScan(job, now))) break;
      if (!(await budget.lastsAfter(jobs))) return false;
    }
    return true;
  }

  #add(job: JobSummary): void {
    const { state, failureTimes, finishedAt = 0, attempt } = job;
    this.failures.push(...failureTimes);
    if (state === "done") this.done.push(finishedAt);
    // A job that was retried by hand also has the errors of its earlier attempts.
    if (state === "waiting") this.retrying.add(job, state, failureTimes.slice(-attempt)[0] ?? this.now);
  }
}

export async function activityOf(reader: JobReader, queue: string): Promise<Activity> {
  const attempts = new Attempts();
  const cutShort = new Set<JobState>();
  for (const state of ["failed", "running", "waiting", "done"] as const)
    if (!(await attempts.read(reader, queue, state))) cutShort.add(state);
  const { done, failures, retrying, now } = attempts;
  const [first] = retrying.commonest(1);
  return {
    ...overTime(done, failures, cutShort.has("done") ? (done.at(-1) ?? 0) : 0, now),
    ...(first && { commonest: { cause: first.cause, since: first.firstAt } }),
    isPartial: cutShort.size > 0,
  };
}

/** Finished jobs come newest first, except for the failed jobs in keys, which are sorted by id. */
function endsScan({ state, locator, finishedAt }: JobSummary, now: number): boolean {
  const isSorted = state === "done" || typeof locator === "number";
  return isSorted && finishedAt !== undefined && finishedAt < now - MINUTES * MINUTE_MS;
}

/** The completions are known only from `knownFrom` on. The minute in which that time falls is extrapolated. */
function overTime(
  done: number[],
  failures: number[],
  knownFrom: number,
  now: number,
): Pick<Activity, "minutes" | "recent"> {
  const between = (times: number[], start: number, end: number): number =>
    times.reduce((count, at) => count + Number(at > start && at <= end), 0);
  const minutes = Array.from({ length: MINUTES }, (_, index): Minute => {
    const endsAt = now - (MINUTES - 1 - index) * MINUTE_MS;
    const knownMs = Math.min(MINUTE_MS, endsAt - knownFrom);
    return {
      endsAt,
      done: knownMs > 0 ? Math.round((between(done, endsAt - knownMs, endsAt) * MINUTE_MS) / knownMs) : null,
      failures: between(failures, endsAt - MINUTE_MS, endsAt),
    };
  });
  const start = Math.max(knownFrom - 1, now - RECENT_MS);
  return { minutes, recent: { done: between(done, start, now), failures: between(failures, start, now) } };
}

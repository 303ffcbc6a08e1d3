/** Counts the attempts that the workers of this process run, and the duplicates that it sends. It is so cheap that it is always on. */

import { Buckets } from "../../../diagnostics/histogram.js";
import type { Metric } from "../../../diagnostics/prometheus.js";
import { format } from "../../../diagnostics/scrape.js";
import type { ClaimedJob, Ending, NewJob } from "../job-store.js";
import { QueueMap } from "../queue-map.js";

/** From a millisecond to an hour. */
const BOUNDS_MS = [
  1, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000, 30_000, 60_000, 300_000, 900_000, 3_600_000,
];
const OUTCOMES = ["done", "retry", "dead-letter", "postponed", "discarded"] as const;
const OWN_LINE = /^(?:# (?:HELP|TYPE) )?ayes_job_.*\n/gm;

/** `discarded`: the job was cancelled, its lease was lost, or the ending could not be written. */
export type AttemptOutcome = (typeof OUTCOMES)[number];

export class QueueMeter {
  /** All outcomes are listed from the start, because a counter that begins at 1 would hide the first failure. */
  readonly attempts: Record<AttemptOutcome, number> = {
    done: 0,
    retry: 0,
    "dead-letter": 0,
    postponed: 0,
    discarded: 0,
  };
  readonly stepFailures: Record<"retry" | "final", number> = { retry: 0, final: 0 };
  readonly durations: Buckets = new Buckets(BOUNDS_MS);
  readonly waits: Buckets = new Buckets(BOUNDS_MS);
  lostLeases = 0;
  expiredLeases = 0;
  duplicates = 0;
  /** The workers of this process that report to this meter. */
  readonly workers: Set<object> = new Set();

  noteClaim({ sentAt, dueAt, startedAt }: ClaimedJob): void {
    this.waits.add(Math.max(0, startedAt - Math.max(sentAt, dueAt)));
  }

  noteEnd(outcome: AttemptOutcome, tookMs: number): void {
    this.attempts[outcome] += 1;
    this.durations.add(tookMs);
  }
}

type Meters = readonly (readonly [queue: string, meter: QueueMeter])[];

export const ATTEMPT_METRICS: readonly Metric<Meters>[] = [
  {
    name: "ayes_job_attempts_total",
    help: "Attempts that have ended in this process, by outcome.",
    type: "counter",
    samples: (meters) =>
      meters.flatMap(([queue, { attempts }]) =>
        OUTCOMES.map((outcome) => ({ labels: { queue, outcome }, value: attempts[outcome] })),
      ),
  },
  {
    name: "ayes_job_step_failures_total",
    help: "Failed attempts of steps and calls with the option retry in this process, by outcome.",
    type: "counter",
    samples: (meters) =>
      meters.flatMap(([queue, { stepFailures }]) =>
        Object.entries(stepFailures).map(([outcome, value]) => ({ labels: { queue, outcome }, value })),
      ),
  },
  histogram("ayes_job_duration_seconds", "durations", "Duration of the attempts that have ended in this process."),
  histogram("ayes_job_wait_seconds", "waits", "Time from when a job was due until this process claimed it."),
  counter(
    "ayes_job_leases_lost_total",
    "lostLeases",
    "Leases that this process has lost while it was running the job.",
  ),
  counter(
    "ayes_job_leases_expired_total",
    "expiredLeases",
    "Expired leases of crashed or frozen workers that this process has found and counted as failed attempts.",
  ),
  counter(
    "ayes_job_duplicates_total",
    "duplicates",
    "Sends of this process that are known to have found their id taken.",
  ),
];

function histogram(name: string, field: "durations" | "waits", help: string): Metric<Meters> {
  const samples = (meters: Meters) =>
    meters.map(([queue, meter]) => ({ labels: { queue }, durations: meter[field].durations }));
  return { name, help, type: "histogram", samples };
}

function counter(name: string, field: "lostLeases" | "expiredLeases" | "duplicates", help: string): Metric<Meters> {
  const samples = (meters: Meters) => meters.map(([queue, meter]) => ({ labels: { queue }, value: meter[field] }));
  return { name, help, type: "counter", samples };
}

export class AttemptMeter {
  readonly #queues = new QueueMap<QueueMeter>(({ workers }) => workers.size > 0);

  of(queue: string): QueueMeter {
    return this.#queues.of(queue, () => new QueueMeter());
  }

  /** Call this when the jobs have been committed, or inserted in a transaction of the application. */
  noteSent(jobs: readonly NewJob[]): void {
    for (const { queue, isDuplicate } of jobs) if (isDuplicate) this.of(queue).duplicates += 1;
  }

  /** Appends these metrics. The text of a server can have the same metrics for its own workers, and no name may appear twice. */
  async addTo(text: string): Promise<string> {
    const meters = this.#queues.entries();
    if (meters.length === 0) return text;
    return `${text.replace(OWN_LINE, "").trimEnd()}\n\n${await format(ATTEMPT_METRICS, meters)}`;
  }
}

/** There is no ending if `job.transaction()` has completed the job. */
export function outcomeOf(ending: Ending | undefined): AttemptOutcome {
  if (!ending || ending.kind === "done") return "done";
  if (ending.kind !== "failed") return ending.stepError ? "retry" : "postponed";
  if (ending.cancels) return "discarded";
  return ending.retryMs === undefined ? "dead-letter" : "retry";
}

/** What becomes of a job: its attempts, its leases, its `job.transaction` and its last state. */

import type { StoredError, StoredJob } from "./history.js";
import { finalRunOf, isExpiry, type Job, type Model, pidOf, type Run, runOf } from "./model.js";
import { isPrivate, LEASE_MS, policyOf, REPORTING_MS } from "./queues.js";
import type { Rules } from "./rule.js";

export const ATTEMPT_RULES: Rules = {
  *state(model) {
    for (const job of model.jobs) {
      if (job.stored && !isExplained(model, job, job.stored))
        yield [
          `nothing explains that job ${job.token} is ${job.stored.state} after ${job.stored.attempt} attempts`,
          job,
        ];
    }
  },

  *"exactly-once"(model) {
    for (const job of model.jobs) {
      const commits = job.runs.filter(({ run }) => model.calls.get(run)?.outcome === "committed");
      const final = finalRunOf(job);
      const expected = final?.ending === "commit" ? final : undefined;
      if (commits.length > 1 || (job.stored && commits[0] !== expected))
        yield [
          `job ${job.token} has the result ${final?.run}, but [${commits.map(({ run }) => run)}] have committed`,
          job,
        ];
    }
  },

  *fencing({ jobs }) {
    for (const job of jobs) {
      const final = finalRunOf(job);
      if (final && final.attempt !== job.stored?.attempt)
        yield [
          `attempt ${final.attempt} has completed job ${job.token}, which was at attempt ${job.stored?.attempt}`,
          job,
        ];
    }
  },

  *cancel(model) {
    for (const job of model.jobs) {
      if (!job.stored || !model.isAlone(job)) continue;
      const { state, startedAt = 0 } = job.stored;
      const cancel = model.changes("cancel", job).find(({ answer }) => answer === true);
      if (cancel && (state !== "cancelled" || startedAt > cancel.to + 1))
        yield [`call ${cancel.name} has cancelled job ${job.token}, but the job went on and is ${state}`, job];
    }
  },

  *retry(model) {
    for (const job of model.jobs) {
      if (job.stored?.state !== "failed" || !model.isAlone(job)) continue;
      const failedAt = job.stored.errors.at(-1)?.at ?? 0;
      const retry = model.changes("retry", job).find(({ answer, from }) => answer === true && from > failedAt + 1);
      if (retry) yield [`call ${retry.name} has retried job ${job.token}, but the job has stayed failed`, job];
    }
  },

  *"failure-notice"(model) {
    for (const { tokens } of model.all("notices")) {
      const notices = Map.groupBy(tokens, String);
      for (const job of model.jobs) {
        const count = notices.get(job.token)?.length ?? 0;
        const state = job.stored?.state;
        // A dead letter can be cancelled or replaced later.
        const most = model.changes("retry", job).length + Number(state !== "done" && state !== "waiting");
        if (count > most || (state === "failed" && count === 0))
          yield [`job ${job.token} is ${state}, and has ${count} notices`, job];
      }
    }
  },

  *progress(model) {
    const current = new Map(model.all("stored").flatMap(({ current }) => current.map((job) => [job.token, job])));
    for (const job of model.jobs) {
      const [final, stored] = [finalRunOf(job), current.get(job.token)];
      if (!final || !stored || job.workMs !== REPORTING_MS || stored.progress === final.run) continue;
      if (stored.progress !== undefined || !model.isDisturbed({ from: final.at, to: final.endedAt + LEASE_MS }))
        yield [`run ${final.run} has completed job ${job.token}, whose progress is ${stored.progress}`, job];
    }
  },

  *"unused-attempt"(model) {
    for (const { job, error, run } of needlessExpiries(model)) {
      if (!run) yield [`job ${job.token} has used attempt ${error.attempt} without running, in a living worker`, job];
    }
    for (const [job, { state, attempt, errors }] of fullyRecorded(model)) {
      // A snooze uses no attempt, unless the lease has expired before the snooze was stored.
      const runs = job.runs.filter(({ ending }) => ending !== "snooze");
      const known = new Set([...runs, ...errors.filter(isExpiry)].map((some) => some.attempt));
      if ((state === "done" || state === "failed") && known.size < attempt)
        yield [`job ${job.token} has used ${attempt} attempts, but only ${known.size} have run or expired`, job];
    }
  },

  *"forgotten-result"(model) {
    for (const { job, error, run } of needlessExpiries(model)) {
      if (run && hasSucceeded(run, error))
        yield [`job ${job.token} has succeeded in run ${run.run}, but its living worker dropped the result`, job];
    }
  },

  *lease(model) {
    for (const { job, error, run } of needlessExpiries(model)) {
      if (run && !hasSucceeded(run, error))
        yield [`the lease on job ${job.token} has expired in run ${run.run} without a cause`, job];
    }
  },

  *"repeated-run"(model) {
    for (const [job, { errors }] of fullyRecorded(model)) {
      const counted = job.runs.filter(({ ending, signal }) => ending !== "snooze" && signal?.code !== "closed");
      for (const [attempt, { length }] of Map.groupBy(counted, (run) => String(run.attempt))) {
        if (length > 1) yield [`attempt ${attempt} of job ${job.token} has run ${length} times`, job];
      }
      for (const { attempt, ending } of counted) {
        const hasExpired = errors.some((error) => error.attempt === attempt && isExpiry(error));
        const isLast = attempt >= maxAttemptsOf(job) || (!hasExpired && (ending === "return" || ending === "fail"));
        if (isLast && job.runs.some((run) => run.attempt > attempt))
          yield [`job ${job.token} has run again, although attempt ${attempt} had to be its last`, job];
      }
    }
  },
};

/** The driver waits for unfinished jobs, and reports those that are overdue. */
function isExplained(model: Model, job: Job, { state, attempt }: StoredJob): boolean {
  if (state === "done") return ["return", "commit"].includes(finalRunOf(job)?.ending ?? "");
  if (state === "cancelled") return !model.isAlone(job) || model.changes("cancel", job).length > 0;
  if (state !== "failed") return true;
  return attempt >= maxAttemptsOf(job) || job.runs.some(({ ending }) => ending === "fail");
}

function maxAttemptsOf({ queue, maxAttempts }: Job): number {
  return maxAttempts ?? policyOf(queue).maxAttempts;
}

function hasSucceeded({ ending, endedAt }: Run, { at }: StoredError): boolean {
  return ending === "return" && endedAt < at;
}

/** The jobs whose attempts are all on record. `retry` counts from one again, and an import ends a lease without storing an error. */
function* fullyRecorded(model: Model): Iterable<[Job, StoredJob]> {
  for (const job of model.jobs) {
    const { stored, call } = job;
    if (!stored || model.changes("retry", job).length > 0) continue;
    const isMoved = model
      .all("healed")
      .some(({ fault, at }) => fault === "move" && call.from < at && (stored.startedAt ?? at) >= at);
    if (!isMoved) yield [job, stored];
  }
}

/** A lease may expire if its process was stopped. It may also expire if its worker was held up and the queue has another worker. */
function* needlessExpiries(model: Model): Iterable<{ job: Job; error: StoredError; run: Run | undefined }> {
  const stops = [...model.all("stopped"), ...model.all("crashed")];
  for (const job of model.jobs) {
    for (const error of job.stored?.errors.filter(isExpiry) ?? []) {
      if (stops.some(({ target, at }) => target === pidOf(error) && at <= error.at)) continue;
      if (!isPrivate(job.queue) && model.isDisturbed({ from: error.startedAt ?? 0, to: error.at })) continue;
      yield { job, error, run: runOf(job, error) };
    }
  }
}

/** Tells the application about failed attempts, lost leases and failing background loops of its workers. */

import type { Log } from "../../api/log.js";
import { Outages } from "../../diagnostics/outages.js";
import { printable, warn } from "../../diagnostics/warnings.js";
import { Bounded } from "../../support/bounded-map.js";
import { compact } from "../../support/defined-properties.js";
import type { ClaimedJob, Ending, JobRecord } from "./job-store.js";
import type { AttemptMeter, AttemptOutcome } from "./observability/attempt-meter.js";

type Reported = { queue: string; id: string; attempt?: number };
type FailedStep = { kind: string; name: string; attempt: number; retryMs: number | undefined };

export class JobReports {
  readonly outages: Outages = new Outages((says) => this.#report("background-failed", says));
  readonly meter: AttemptMeter;
  readonly #log: Log | undefined;
  /** By queue, when a job that waits for a commit was last reported. */
  readonly #pendingAt = new Bounded<number>(10_000);

  constructor(log: Log | undefined, meter: AttemptMeter) {
    this.meter = meter;
    this.#log = log;
  }

  failed({ job, error, retryMs, crash }: Ending & { kind: "failed" }, isRecorded: boolean): void {
    if (crash) this.meter.of(job.queue).expiredLeases += 1;
    const fate = isRecorded
      ? fateAfter(retryMs)
      : "stays claimed until its lease expires, because the failure could not be recorded";
    const says = `${nameOf(job)} failed on attempt ${job.attempt} and ${fate}: ${error}`;
    const outcome = !isRecorded ? "discarded" : retryMs === undefined ? "dead-letter" : "retry";
    this.#report(crash ? "job-lease-expired" : "job-failed", says, job, outcome);
  }

  /** For a step or call with attempts of its own. Without `retryMs`, the failure is final. */
  stepFailed(job: ClaimedJob, { kind, name, attempt, retryMs }: FailedStep, error: string): void {
    const outcome = retryMs === undefined ? "final" : "retry";
    this.meter.of(job.queue).stepFailures[outcome] += 1;
    const fate = retryMs === undefined ? "will not be retried" : fateAfter(retryMs);
    const says = `${kind} "${name}" of ${nameOf(job)} failed on attempt ${attempt} and ${fate}: ${error}`;
    this.#report("job-step-failed", says, { queue: job.queue, id: job.id, attempt }, outcome);
  }

  droppedDeletion({ queue, id, data }: JobRecord): void {
    const says = `${nameOf({ queue, id })} was removed, so Ayes will not delete this file. Delete it by hand: ${data}`;
    this.#report("job-deletion-dropped", says, { queue, id });
  }

  droppedRetry(job: ClaimedJob, kind: string, name: string): void {
    const says = `${nameOf(job)} has succeeded while its ${kind} "${name}" was waiting for another attempt, which will not run. Await the ${kind} if the job needs it`;
    this.#report("job-retry-dropped", says, job);
  }

  repeatedStep(job: Reported, name: string, later: string): void {
    const says = `the failed step "${name}" of ${nameOf(job)} runs again, although step "${later}" has begun after its failure. If "${later}" was a fallback or a refund, check the job's effects`;
    this.#report("job-step-repeated", says, job);
  }

  /** It reports at most one job of a queue in a minute. */
  pendingCommit(job: Reported, { txn, databases }: { txn: string; databases: readonly string[] }): void {
    if (Date.now() - (this.#pendingAt.get(job.queue) ?? 0) < 60_000) return;
    this.#pendingAt.set(job.queue, Date.now());
    const says = `${nameOf(job)} is waiting for "${databases[0]}" to commit the transaction ${txn}. Check that this database is reachable, and that a running process has joined it under that name`;
    this.#report("job-commit-pending", says, job);
  }

  keptChild(job: Reported, name: string): void {
    const says = `the retry of ${nameOf(job)} keeps the failure of its child "${name}", because the child was compensated after a pivot, was removed with its steps, or has ended with a final failure. Running it again could repeat a step. Finish its work by hand, or send a new job`;
    this.#report("job-failure-kept", says, job);
  }

  failedAfterCommit(job: ClaimedJob, error: string): void {
    const says = `${nameOf(job)} was completed by job.transaction(), but its handler failed afterwards: ${error}`;
    this.#report("job-failed", says, job, "done");
  }

  listenerFailed(job: Reported, event: string, error: string): void {
    const says = `a listener for the event "${event}" of ${nameOf(job)} has failed, which does not affect the job: ${error}`;
    this.#report("job-listener-failed", says, job);
  }

  lostLease(job: ClaimedJob): void {
    this.meter.of(job.queue).lostLeases += 1;
    const says = `this worker lost its lease on ${nameOf(job)} during attempt ${job.attempt}, so its outcome is not recorded and another worker may run the job. If the handler blocks the event loop or exhausts the connection pool for longer than ${job.leaseMs} ms, raise leaseMs`;
    this.#report("job-lease-lost", says, job);
  }

  wentOn(job: ClaimedJob, what: string): void {
    const says = `${nameOf(job)} was suspended while its handler awaited something that is not a step. The handler then ${what}, which has had no effect. The job is resumed, and will wait longer for that work. To avoid this, put the work into job.call()`;
    this.#report("job-suspended-early", says, job);
  }

  notResumed(job: ClaimedJob, error: string): void {
    const says = `${nameOf(job)} was suspended too early, and could not be resumed: ${error}. It runs again when it is due, or at once with "ayes jobs run"`;
    this.#report("background-failed", says, job);
  }

  missedStep(job: ClaimedJob, name: string): void {
    const says = `the replay of ${nameOf(job)} has waited half of its deadlineMs for the handler to reach the finished step "${name}", and holds back the later steps. If the handler no longer takes that step, a later attempt goes on without it. Otherwise put the slow work before the step into job.call()`;
    this.#report("job-step-missed", says, job);
  }

  notHandedBack(queue: string, count: number, waitedMs: number): void {
    const says = `close() stopped waiting ${waitedMs} ms after its deadline, before the end of all jobs of queue ${queue} was recorded (${count} left). Their leases may expire, which counts as a failed attempt. Check that the database is reachable, and that handlers release their connections when job.signal aborts`;
    this.#report("background-failed", says);
  }

  /** A handler often returns the value of its last call by accident, so this is no warning. */
  droppedResult(job: ClaimedJob, reason: string): void {
    const says = `${nameOf(job)} is done without a result, because the value of its handler cannot be stored: ${reason}`;
    this.#log?.({ level: "debug", event: "job-result-dropped", says, queue: job.queue, job: job.id });
  }

  unawaitedFailure(job: ClaimedJob, error: string): void {
    const says = `${nameOf(job)} is suspended, and its handler has not yet awaited a step that has failed: ${error}`;
    this.#report("job-step-failed", says, job);
  }

  /** A repeated or late event is no fault of the application, so it causes no process warning. */
  droppedEvent(queue: string, id: string, name: string): void {
    const says = `the event "${name}" was not delivered, because ${nameOf({ queue, id })} has ended, was replaced, no longer waits for the event or has received it already`;
    this.#log?.({ level: "warn", event: "job-event-dropped", says: printable(says), queue, job: id });
  }

  /** The process warning is emitted with a `log` too, because applications listen for it. */
  #report(event: string, says: string, job?: Reported, outcome?: AttemptOutcome | "final"): void {
    warn("AYES_JOB", says);
    const about = job && { queue: job.queue, job: job.id, ...compact({ attempt: job.attempt, outcome }) };
    this.#log?.({ level: "warn", event, says: printable(says), ...about });
  }
}

export function nameOf({ id, queue }: Pick<ClaimedJob, "id" | "queue">): string {
  return `job ${id} of queue ${queue}`;
}

function fateAfter(retryMs: number | undefined): string {
  return retryMs === undefined
    ? "was dead-lettered"
    : `will be retried at ${new Date(Date.now() + retryMs).toISOString()}`;
}

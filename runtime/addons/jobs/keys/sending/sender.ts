/** Writes the changes that a transaction function has made to jobs, and sends jobs in commits of their own. */

import { setImmediate } from "node:timers/promises";
import { AyesError, reasonOf } from "../../../../api/errors.js";
import { LIMITS } from "../../../../api/limits.js";
import type { FunctionResult } from "../../../../api/transactions.js";
import { within } from "../../../../async/deadline.js";
import { deferred } from "../../../../async/deferred.js";
import { KeyedQueue } from "../../../../async/keyed-queue.js";
import { grouped } from "../../../../support/text.js";
import { abortForLostLease } from "../../../databases/jobs/job-tables.js";
import { type JobChange, type JobTransaction, type KeyAccess, type NewJob, needsLease } from "../../job-store.js";
import { BATCH_SIZE, isSmall, isTooLarge, scannerOf } from "../../key-requests.js";
import { addressing, recipientsOf } from "../../sagas/recipients.js";
import { JOB_CHANGED } from "../../selection/summary.js";
import { isStill } from "../bulk-changes.js";
import type { KeyTransaction } from "../groups.js";
import { dataKey, groupKey, runningKey, sentKey } from "../layout.js";
import { sendTimesOf } from "../locating.js";
import { Transitions } from "../transitions.js";
import { repeatedSends } from "./repeated-ids.js";

type Writer = KeyTransaction & Pick<JobTransaction, "abort" | "afterAttempt">;
type Results = Promise<FunctionResult<void>>[];
type Batch = { jobs: NewJob[]; results: Promise<Results> };

/** How many sends with different ids share a commit. */
const BURST = { min: 32, max: 100 };
/** The next sender waits no longer than this for a commit, which may itself be waiting for a connection that the next sender holds. */
const TURN_MS = 1000;

export class Sender {
  readonly #keys: KeyAccess;
  readonly #queue = new KeyedQueue();
  /** The batches that still accept jobs, by queue and by group or id. */
  readonly #open = new Map<string, Batch>();
  #burst: { jobs: NewJob[]; shared: Promise<Results | undefined> } | undefined;

  constructor(keys: KeyAccess) {
    this.#keys = keys;
  }

  /** With `isWhole`, a transaction that is too large fails instead of leaving out the optional writes. */
  write(t: Writer, changes: readonly JobChange[], isWhole = false): Promise<void> | undefined {
    const transitions = new Transitions(t, this.#keys);
    const keepsAll = isWhole || changes.some((change) => "isOfTeardown" in change);
    const end = (): void => transitions.end((writes) => keepsAll || (t.hasRoomFor?.(writes) ?? true));
    const reads = [...new Set(changes.flatMap(firstReadsOf))];
    if (changes.some((change) => change.kind !== "send") || reads.length > 0) {
      return this.#writeInOrder(t, transitions, changes, reads).then(end);
    }
    for (const change of changes) if (change.kind === "send") transitions.sendPlain(change.job);
    end();
    return undefined;
  }

  async #writeInOrder(
    t: Writer,
    transitions: Transitions,
    changes: readonly JobChange[],
    reads: string[],
  ): Promise<void> {
    const contended = changes.flatMap(contendedKeysOf);
    if (contended.length > 0 && t.afterAttempt) await this.#takeTurn(t, contended);
    try {
      const [addressed] = await Promise.all([this.#checkOtherJobs(t, changes), reads.length > 0 && t.read(reads)]);
      for (const { expected } of changes.filter((change) => change.kind === "cancel"))
        if (expected && !(await isStill(t, this.#keys, expected))) t.abort(JOB_CHANGED);
      const repeated = await repeatedSends(t, this.#keys, changes);
      for (const change of changes.filter((one) => !repeated.has(one)))
        await apply(t, transitions, change.kind === "send" ? { ...change, job: addressed(change.job) } : change);
    } catch (error) {
      throw error instanceof AyesError && reasonOf(error.why) === "too-many-reads" ? tooManyReads(changes) : error;
    }
  }

  /**
   * Lets the transactions of one process that send to the same group commit one after the other. Otherwise all of them would read the
   * same sequence number, and all but one would be retried. It is no lock: the commit still checks what was read.
   */
  async #takeTurn(t: Writer, keys: readonly string[]): Promise<void> {
    const { turn, leave } = this.#queue.enter([...new Set(keys)], []);
    const ended = deferred();
    t.afterAttempt?.(() => ended.resolve());
    await turn;
    void within(TURN_MS, ended.promise, { ref: false }).then(leave);
  }

  /** Checks the changes `unreplaced`, and resolves with the function of `addressing`. The commit does not check what this reads. */
  async #checkOtherJobs(t: Writer, changes: readonly JobChange[]): Promise<(job: NewJob) => NewJob> {
    const required = changes.filter((change) => change.kind === "unreplaced");
    const jobs = changes.flatMap((change) => (change.kind === "send" ? change.job : []));
    const times = await sendTimesOf(scannerOf(t, this.#keys), [...required, ...recipientsOf(jobs)]);
    for (const [index, { sentAt }] of required.entries())
      if ((times[index]?.running ?? times[index]?.newest ?? sentAt) !== sentAt) abortForLostLease(t);
    return addressing(
      jobs,
      times.slice(required.length).map(({ newest }) => newest),
    );
  }

  /**
   * Jobs that are sent to one queue in one turn of the event loop share a commit if they have the same group or the same id, because
   * their commits could only run one at a time. The remaining small jobs with generated ids share a commit too.
   */
  async send(job: NewJob): Promise<FunctionResult<void>> {
    const isOrdered = job.isNamed || job.group !== undefined;
    if (!isOrdered && !isSmall(job.data)) return this.#commit([job]);
    const name = JSON.stringify([job.queue, job.group ?? (job.isNamed && [job.id])]);
    let batch = this.#open.get(name);
    if (!batch || batch.jobs.length === BATCH_SIZE) {
      const jobs: NewJob[] = [];
      // The batches of a group or an id commit in the order of the calls, even if one of them is retried.
      const results = Promise.all([setImmediate(), isOrdered && batch?.results]).then(() => {
        if (this.#open.get(name)?.jobs === jobs) this.#open.delete(name);
        const [only, other] = jobs;
        const mayShare = only?.isNamed && !other && only.group === undefined && !only.replace && isSmall(only.data);
        return mayShare ? this.#commitInBurst(only) : this.#commitAll(jobs);
      });
      batch = { jobs, results };
      this.#open.set(name, batch);
    }
    const index = batch.jobs.push(job) - 1;
    return { ...(await ((await batch.results)[index] as Promise<FunctionResult<void>>)) };
  }

  /** A send with an id normally has its own commit, so that a locked id delays no other. A burst of such commits would miss its deadline. */
  async #commitInBurst(job: NewJob): Promise<Results> {
    if (!this.#burst || this.#burst.jobs.length === BURST.max) {
      const jobs: NewJob[] = [];
      const shared = setImmediate().then(() => {
        if (this.#burst?.jobs === jobs) this.#burst = undefined;
        return jobs.length < BURST.min ? undefined : this.#commitAll(jobs);
      });
      this.#burst = { jobs, shared };
    }
    const { jobs, shared } = this.#burst;
    const index = jobs.push(job) - 1;
    const result = (await shared)?.[index];
    // The reason for an abort may be another job of the burst.
    const isAborted = await result?.then(
      ({ outcome }) => outcome === "aborted",
      (error: unknown) => error instanceof AyesError && error.definite,
    );
    return result && !isAborted ? [result] : this.#commitAll([job]);
  }

  /** Resolves with a settled result for each job. A batch that exceeds the limits of the engine is split, and keeps its order. */
  async #commitAll(jobs: readonly NewJob[]): Promise<Results> {
    const result = this.#commit(jobs);
    const isRefused = await result.then(() => false, isTooLarge);
    if (!isRefused || jobs.length === 1) return jobs.map(() => result);
    const half = jobs.length >> 1;
    return [...(await this.#commitAll(jobs.slice(0, half))), ...(await this.#commitAll(jobs.slice(half)))];
  }

  #commit(jobs: readonly NewJob[]): Promise<FunctionResult<void>> {
    const changes = jobs.map((job): JobChange => ({ kind: "send", job }));
    return this.#keys.transaction((t) => this.write(t, changes, true));
  }
}

async function apply(t: Writer, transitions: Transitions, change: JobChange): Promise<unknown> {
  switch (change.kind) {
    case "send":
      return transitions.send(change.job);
    case "cancel":
      return (await transitions.cancel(change.queue, change.id, change.keepMs)) && change.onChange?.();
    case "unreplaced":
      return undefined;
    case "withdraw":
      return transitions.withdraw(change);
    case "wake":
      return (await transitions.wake(change.queue, change.id)) && change.onChange?.();
    case "hold": {
      const job = await transitions.leased(change.job);
      return (job && !job.row.isCancelled) || abortForLostLease(t);
    }
    case "adopt":
      throw new AyesError("assertion", "only a job table can adopt jobs");
    default:
      return (await transitions.finish(change)) || abortForLostLease(t);
  }
}

/** The keys that a change is certain to read. One request reads them for all changes. */
function firstReadsOf(change: JobChange): string[] {
  if (needsLease(change)) return [runningKey(change.job.queue, change.job.id)];
  if (change.kind !== "send") return [];
  const { queue, id, isNamed, replace, group } = change.job;
  const keys = group === undefined ? [] : [groupKey(queue, group)];
  if (isNamed) keys.push(dataKey(queue, id), ...(replace ? [] : [sentKey(queue, id)]));
  return keys;
}

/** The keys that every concurrent sender would read and write too. The parallel steps of a job conflict likewise. */
function contendedKeysOf(change: JobChange): string[] {
  if (change.kind === "hold") return [runningKey(change.job.queue, change.job.id)];
  if (change.kind !== "send") return [];
  const { queue, id, replace, group } = change.job;
  return [...(group === undefined ? [] : [groupKey(queue, group)]), ...(replace ? [dataKey(queue, id)] : [])];
}

function tooManyReads(changes: readonly JobChange[]): AyesError {
  const count = changes.filter((change) => change.kind === "cancel" || firstReadsOf(change).length > 0).length;
  const rule = `A transaction can read ${grouped(LIMITS.checks)} keys. Each job id needs two reads or more, and each group needs one`;
  return new AyesError(
    "too-large",
    `the transaction sends or cancels ${grouped(count)} jobs with an id or a group, which is too many. ${rule}. Nothing was written`,
    { next: "send these jobs in several transactions" },
  );
}

/** What operators do with jobs. Each change keeps a job and its saga consistent, and resolves when the children have been cancelled. */

import { AyesError, asAyesError } from "../../../api/errors.js";
import type { FollowedFailure } from "../../../api/sagas.js";
import { isWithdrawable } from "../../../api/upload-queues.js";
import { eachOf } from "../../../async/each-of.js";
import { isRefusal } from "../../../diagnostics/outages.js";
import { decodeValue } from "../../../encoding/values.js";
import { draftOf } from "../job-draft.js";
import type { JobChange, JobRecord, JobStore, KeyAccess } from "../job-store.js";
import { commit, inBatches, readAll } from "../key-requests.js";
import { deleteProgress } from "../progress.js";
import { type JobReports, nameOf } from "../reports.js";
import type { BulkChange, JobSummary } from "../selection/summary.js";
import { isUploadQueue, refuseForUploads } from "../validation.js";
import type { Ancestors } from "./ancestors.js";
import { Bursts } from "./bursts.js";
import { withHandledFailures } from "./failures.js";
import { earlyKey, inboxesOf, leavesEarlyEvents } from "./inbox.js";
import { belongsToSaga, type Head, headKey, headsOf, isChild, type JobName, readHeads } from "./layout.js";
import { followedInParents, planRetry, type RetryPlan, refusedRetry } from "./retry-plan.js";
import type { Teardowns } from "./teardowns.js";
import type { SagaTransitions } from "./transitions.js";

/** A bulk action can run for minutes, so it leaves most of the pool to the application. */
const CONCURRENCY = 4;
const HEADS_PER_COMMIT = 50;

type Parts = {
  keys: KeyAccess;
  store: JobStore;
  teardowns: Teardowns;
  ancestors: Ancestors;
  reports?: JobReports | undefined;
};
type Cancellation = JobChange & { kind: "cancel" };
type Sent = JobName & { sentAt: number };
type Preview<Job> = RetryPlan & { jobs: Job[]; inParents: FollowedFailure[] };

/** `followers` receives the teardowns that the commit leads to. */
export type Followed = { followers?: Promise<void>[] };

export class Operations {
  readonly #parts: Parts;
  readonly #bursts: Bursts;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#bursts = new Bursts(parts);
  }

  /** Runs a call that changes one job when it has its turn. */
  inTurn<T>(call: () => Promise<T>): Promise<T> {
    return this.#bursts.inTurn(call);
  }

  /**
   * Cancels the waiting, running or failed job with this id, and its replacement. Resolves with whether there was one. A running job
   * keeps its lease until its worker finishes it or the lease expires, so its group and `globalConcurrency` still wait for it.
   */
  async cancel(queue: string, id: string, keepMs: number): Promise<boolean> {
    refuseForUploads(queue, "cancelled");
    const alone = async (): Promise<boolean> =>
      (await this.#mayBeUnfinished(queue, id)) && this.#cancel({ kind: "cancel", queue, id, keepMs });
    return (await this.#bursts.cancel(queue, id, keepMs)) ?? this.inTurn(alone);
  }

  /** Makes a delayed job due, and resolves with whether there was one. */
  async wake(queue: string, id: string): Promise<boolean> {
    return (await this.#mayBeUnfinished(queue, id)) && this.#commit({ kind: "wake", queue, id });
  }

  /** Like `wake`, and also ends the backoffs of the job's steps. */
  async run(queue: string, id: string): Promise<boolean> {
    const [job] = await this.#parts.store.reader.get(queue, [id]);
    if (job?.state !== "waiting") return false;
    if (job.errors.length === 0) refuseForUploads(queue, "run early unless they are retrying");
    await this.#skipBackoffs([job]);
    return this.#commit({ kind: "wake", queue, id });
  }

  remove(queue: string, id: string): Promise<boolean> {
    return this.inTurn(() => this.#remove(queue, id));
  }

  async #remove(queue: string, id: string): Promise<boolean> {
    const { store } = this.#parts;
    const [job] = await store.reader.get(queue, [id]);
    if (!job) return false;
    const change = { kind: "cancel", queue, id, keepMs: 0, isRemoval: true } as const;
    const isPending = isUploadQueue(queue) && job.errors.length === 0;
    const wasUnfinished = isPending
      ? await this.#withdrawDeletion(job, change)
      : isUnfinished(job) && (await this.#cancel(change));
    if (wasUnfinished && isUploadQueue(queue)) this.#parts.reports?.droppedDeletion(job);
    // The steps go first, because a repeated call finds them only while their job exists.
    if (!wasUnfinished) await this.#forget(job);
    try {
      await deleteProgress(this.#parts.keys, [job]);
      return (await store.writer.forget(queue, id)) || wasUnfinished;
    } catch (error) {
      if (!(error instanceof AyesError) || (isRefusal(error) && !wasUnfinished)) throw error;
      // The error of this commit may say that nothing was written, which is not true of the whole call.
      const detail = `${nameOf(job)} may have been removed only in part: ${error.why.detail}`;
      throw new AyesError(error.definite ? "timeout" : error.code, detail, { next: "repeat the call" });
    }
  }

  retry(queue: string, id: string, reopen?: readonly string[]): Promise<number> {
    return this.inTurn(() => this.#retry(queue, id, reopen));
  }

  async #retry(queue: string, id: string, reopen?: readonly string[]): Promise<number> {
    const { store } = this.#parts;
    const [job] = await store.reader.get(queue, [id]);
    if (job?.state !== "failed") return 0;
    const { jobs, refusal } = await this.#prepareRetry([job], reopen);
    if (refusal) throw refusedRetry(job, refusal);
    return jobs.length > 0 ? store.writer.retry(queue, id) : 0;
  }

  /** Finds out what a retry of these failed jobs would do. `failures` also has the final failures of the jobs that it would refuse. */
  async previewRetry<Job extends Sent>(
    given: readonly Job[],
    reopen?: readonly string[],
    known?: readonly (Head | undefined)[],
  ): Promise<Preview<Job>> {
    const heads = known ?? (await this.#headsInQueue(given));
    const allowed = await this.#retryable(given, heads);
    const all: RetryPlan = { failures: [], repairs: [] };
    const refused = new Set<Job>();
    await eachOf(allowed, CONCURRENCY, async (job) => {
      const stored = heads[given.indexOf(job)];
      const head = stored?.sentAt === job.sentAt ? stored : undefined;
      const { failures, repairs, refusal } = await planRetry(this.#parts, { ...job, head }, reopen);
      all.failures.push(...failures.filter(({ runsAgain }) => !refusal || !runsAgain));
      all.repairs.push(...repairs);
      if (!refusal) return;
      all.refusal = refusal;
      refused.add(job);
    });
    const jobs = allowed.filter((job) => !refused.has(job));
    const inParents = await followedInParents(this.#parts.keys, jobs);
    return { ...all, jobs, inParents, failures: [...all.failures, ...inParents] };
  }

  /** Leaves out the jobs that are being undone, and the children of such jobs and of parents that have gone on without them. */
  async #retryable<Job extends Sent>(jobs: readonly Job[], heads: readonly (Head | undefined)[]): Promise<Job[]> {
    const open = jobs.filter(({ sentAt }, index) => heads[index]?.sentAt !== sentAt || heads[index].state === "open");
    const mayRetry = new Map<Job, boolean>();
    // The children of one parent that are checked together share their reads.
    await eachOf(open.filter(isChild), 2 * CONCURRENCY, async (job) =>
      mayRetry.set(job, await this.#parts.ancestors.mayRetry(job)),
    );
    const allowed = open.filter((job) => mayRetry.get(job) ?? true);
    const handled = await withHandledFailures(this.#parts.keys, allowed, true);
    return allowed.filter(({ id }) => !handled.has(id));
  }

  async changeMany(change: BulkChange, reopen?: readonly string[]): Promise<number> {
    if (change.action !== "remove") return this.#changeMany(change, reopen);
    const ids = new Set<string>();
    const count = await this.#changeMany({ ...change, onChanged: (some) => some.map((id) => ids.add(id)) });
    const ran = change.jobs.filter((job) => ids.has(job.id) && (job.startedAt !== undefined || job.mayFollowAnother));
    await deleteProgress(this.#parts.keys, ran);
    return count;
  }

  /** A job without a head cannot begin a saga unless it runs, so only the other jobs need a commit each. */
  async #changeMany(change: BulkChange, reopen?: readonly string[]): Promise<number> {
    const { action, jobs, keepMs } = change;
    const write = (some: readonly JobSummary[]) =>
      some.length > 0 ? this.#parts.store.writer.changeMany({ ...change, jobs: some }) : 0;
    if (action === "retry") return write((await this.#prepareRetry(jobs, reopen)).jobs);
    if (action === "run") return this.#skipBackoffs(jobs).then(() => write(jobs));
    const stored = await readAll(
      this.#parts.keys,
      (await this.#mayHaveSagas(jobs)) ? [...jobs.map(headKey), ...jobs.map(earlyKey)] : [],
    );
    const heads = stored.slice(0, jobs.length).map(({ value }) => value as Head | undefined);
    const hasEvents = stored.slice(jobs.length).map(({ value }) => value !== undefined);
    if (!jobs.some(isUnfinished)) {
      const sagas = jobs.filter(({ sentAt }, index) => heads[index]?.sentAt === sentAt || hasEvents[index]);
      await eachOf(sagas, CONCURRENCY, (job) => this.#forget(job));
      return write(jobs);
    }
    const single = new Set(
      jobs.filter(
        (job, index) =>
          heads[index] || hasEvents[index] || job.state === "running" || job.mayFollowAnother || belongsToSaga(job),
      ),
    );
    let count = await write(jobs.filter((job) => !single.has(job)));
    await eachOf([...single], CONCURRENCY, async (job) => {
      const { queue, id } = job;
      if (!(await this.#cancelUnchanged({ kind: "cancel", queue, id, keepMs, isRemoval: action === "remove" }, job)))
        return;
      change.onChanged?.([id]);
      count += 1;
    });
    return count;
  }

  async #prepareRetry<Job extends Sent>(jobs: readonly Job[], reopen?: readonly string[]): Promise<Preview<Job>> {
    let heads = await this.#headsInQueue(jobs);
    const undecided = heads.flatMap((head) => (head?.tentative ? head.run : []));
    await eachOf(undecided, CONCURRENCY, (run) => this.#parts.teardowns.request(run));
    if (undecided.length > 0) heads = await this.#headsInQueue(jobs);
    const unlisted = jobs.filter((_, index) => heads[index]?.state === "open" && !heads[index].repair);
    await this.#changeHeads(unlisted, (sagas, job) => sagas.listFailures(job));
    if (unlisted.length > 0) heads = await this.#headsInQueue(jobs);
    const plan = await this.previewRetry(jobs, reopen, heads);
    await this.#changeHeads(plan.repairs, (sagas, repair) => sagas.extendRepair(repair));
    for (const one of plan.inParents) this.#parts.reports?.repeatedStep(one, one.step, one.followedBy);
    return plan;
  }

  async #skipBackoffs(jobs: readonly (JobName & Pick<JobRecord, "startedAt">)[]): Promise<void> {
    const started = jobs.filter(({ startedAt }) => startedAt !== undefined);
    const heads = await this.#headsInQueue(started);
    const mayBackOff = (head: Head | undefined): boolean =>
      head?.state === "open" && (head.waitingFor?.some(({ kind }) => kind === "sleep") ?? true);
    await this.#changeHeads(
      started.filter((_, index) => mayBackOff(heads[index])),
      (sagas, job) => sagas.skipBackoffs(job),
    );
  }

  #changeHeads<Job>(jobs: readonly Job[], change: (sagas: SagaTransitions, job: Job) => Promise<void>): Promise<void> {
    return inBatches(jobs, HEADS_PER_COMMIT, (some) =>
      this.#parts.teardowns.commit((sagas) => Promise.all(some.map((job) => change(sagas, job)))),
    );
  }

  async #forget(job: JobName): Promise<void> {
    const followers: Promise<void>[] = [];
    await this.#parts.teardowns.commit((sagas) => sagas.forget(job), followers);
    await Promise.all(followers);
  }

  /** In a database, a commit would create the job tables even for a job that does not exist. */
  async #mayBeUnfinished(queue: string, id: string): Promise<boolean> {
    const { store } = this.#parts;
    return !store.usesTables || isUnfinished((await store.reader.get(queue, [id]))[0]);
  }

  /** The parent of a child must know whether the child has started, also after the child's job has been deleted. */
  async #cancel(change: Cancellation): Promise<boolean> {
    const [{ newest } = {}] = isChild(change) ? await this.#parts.store.reader.locate(change.queue, [change.id]) : [];
    const isUnstarted = newest?.state === "waiting" && newest.startedAt === undefined;
    return (isUnstarted && (await this.#cancelUnchanged(change, newest))) || this.#commit(change);
  }

  /** A deletion that has been claimed may have deleted its file, so it must not count as withdrawn. */
  async #withdrawDeletion(job: JobRecord, change: Cancellation): Promise<true> {
    const [{ newest } = {}] = await this.#parts.store.reader.locate(job.queue, [job.id]);
    const mayGo = newest?.state === "waiting" && isWithdrawable(job, decodeValue(job.data), Date.now());
    if (!(mayGo && (await this.#cancelUnchanged(change, newest))))
      refuseForUploads(job.queue, "removed once they have begun, or while their file is provisional");
    return true;
  }

  async #cancelUnchanged(change: Cancellation, expected: JobSummary): Promise<boolean> {
    try {
      return await this.#commit({ ...change, expected });
    } catch (error) {
      if (asAyesError(error).code === "declined") return false;
      throw error;
    }
  }

  async #commit(change: JobChange & { kind: "cancel" | "wake" }): Promise<boolean> {
    const { keys, store } = this.#parts;
    const followers: Promise<void>[] = [];
    let hasChanged = false;
    await commit(keys, async (t) => {
      hasChanged = false;
      if (change.kind === "cancel" && (await leavesEarlyEvents(t, change))) {
        // A job in a table has been looked up already. The events of an id without a job stay for the first job.
        if (store.usesTables || (await store.reader.get(change.queue, [change.id]))[0]) t.del(earlyKey(change));
      }
      const followed: JobChange & Followed = { ...change, followers, onChange: () => (hasChanged = true) };
      draftOf(t).add(followed);
    });
    await Promise.all(followers);
    if (!hasChanged) await store.writer.requireChangeable?.(change.queue, change.id);
    return hasChanged;
  }

  /** For jobs of one queue. The answer is empty if that queue has no sagas. */
  async #headsInQueue(jobs: readonly JobName[]): Promise<(Head | undefined)[]> {
    return (await this.#mayHaveSagas(jobs)) ? readHeads(this.#parts.keys, jobs) : [];
  }

  /** Whether the queue of these jobs has heads or events. For a single job, reading its keys is as cheap as this check. */
  async #mayHaveSagas([, job]: readonly JobName[]): Promise<boolean> {
    if (!job) return true;
    const scans = [headsOf, inboxesOf].map((prefixOf) => ({ prefix: prefixOf(job.queue), limit: 1, values: false }));
    const { pages } = await this.#parts.keys.snapshot({ scans });
    return pages.some(({ entries, next }) => entries.length > 0 || next);
  }
}

function isUnfinished(job: Pick<JobRecord, "state"> | undefined): boolean {
  return job !== undefined && job.state !== "done" && job.state !== "cancelled";
}

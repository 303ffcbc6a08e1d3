/**
 * Writes the changes that can end a job, and ends the saga of that job in the same commit. A job that has no history and has used no
 * step costs no further request.
 */

import { AyesError, asAyesError } from "../../api/errors.js";
import { LIMITS } from "../../api/limits.js";
import { eachOf } from "../../async/each-of.js";
import { isRefusal } from "../../diagnostics/outages.js";
import { draftOf } from "../job-draft.js";
import type { ClaimedJob, Ending, JobChange, JobRecord, JobStore, JobTransaction, KeyAccess } from "../job-store.js";
import { needsLease } from "../job-store.js";
import { commit, readAll } from "../key-requests.js";
import { DEFAULT_POLICY, variantsOf } from "../policy.js";
import type { BulkChange, JobSummary } from "../selection/summary.js";
import { type Orphans, reportToParent } from "./children.js";
import {
  childId,
  type Head,
  headKey,
  headsOf,
  internalId,
  internalKindOf,
  type JobName,
  parentStepOf,
  type StepRow,
  stepUndoneBy,
} from "./layout.js";
import { SagaTransitions } from "./transitions.js";

/** How many sagas of one batch end concurrently. It is below 10, the default size of most connection pools. */
const CONCURRENCY = 8;
/** A bulk action can run for minutes, so it leaves most of the pool to the application. */
const BULK_CONCURRENCY = 4;

/** What an attempt knows about its saga. */
export type KnownSteps = {
  /** All steps of the job, if the attempt is certain of them. */
  stored(): StepRow[] | undefined;
  /** The step whose final failure has ended the handler. */
  readonly blamed: string | undefined;
  readonly lingerMs: number;
};

/** The claims whose handlers have used a step. */
export const withSteps: WeakMap<ClaimedJob, KnownSteps> = new WeakMap();

/** `onOrphans` is called before the commit. */
type SagaChange = JobChange & { onOrphans?(orphans: readonly Orphans[]): void };

export class Sagas {
  readonly #store: JobStore;
  readonly #keys: KeyAccess;

  constructor(store: JobStore, keys: KeyAccess) {
    this.#store = store;
    this.#keys = keys;
  }

  write(t: JobTransaction, changes: readonly JobChange[]): Promise<void> | undefined {
    return changes.some(mayConcernSaga) ? this.#writeWithSagas(t, changes) : this.#store.writer.write(t, changes);
  }

  async #writeWithSagas(t: JobTransaction, changes: readonly SagaChange[]): Promise<void> {
    const sagas = new SagaTransitions(t, this.#keys);
    const cancelled = changes.filter((change) => change.kind === "cancel");
    requireCancellable(cancelled, changes);
    // One request reads the heads that the loop needs.
    if (cancelled.length > 1) await t.read(cancelled.map(headKey));
    const written: JobChange[] = [];
    for (const change of changes) {
      if (mayConcernSaga(change)) written.push(await apply(sagas, change), ...(await reportToParent(t, change)));
      else written.push(change);
      change.onOrphans?.(sagas.orphans);
    }
    await this.#store.writer.write(t, [...written, ...sagas.sends]);
  }

  finish(given: readonly Ending[]): Promise<boolean[]> {
    const endings = given.map(sparingInternalJobs);
    return endings.some(mayConcernSaga) ? this.#finishWithSagas(endings) : this.#store.writer.finish(endings);
  }

  async #finishWithSagas(endings: readonly Ending[]): Promise<boolean[]> {
    const candidates = endings.filter(mayConcernSaga);
    const doubtful = candidates.filter(
      (one) => !withSteps.has(one.job) && !belongsToSaga(one.job) && !("crash" in one) && !("cancels" in one),
    );
    const heads = await this.#headsOf(doubtful.map(({ job }) => job));
    const plain = new Set(doubtful.filter((_, index) => !heads[index]));
    const results = new Map<Ending, boolean>();
    // An expired lease needs the commit even without a head, because its worker may be committing the first step.
    const ofSagas = candidates.filter((ending) => !plain.has(ending));
    await eachOf(ofSagas, CONCURRENCY, async (ending) => (await this.#finishSaga(ending)) && results.set(ending, true));
    const others = endings.filter((ending) => !results.has(ending));
    const held = others.length > 0 ? await this.#store.writer.finish(others) : [];
    return endings.map((ending) => results.has(ending) || held.shift() === true);
  }

  /** Resolves with false if the job is no longer running under this lease. */
  async #finishSaga(ending: Ending): Promise<boolean> {
    let refusal: unknown;
    for (const variant of variantsOf(ending)) {
      try {
        await this.#commit(() => variant);
        return true;
      } catch (error) {
        if (asAyesError(error).code === "declined") return false;
        if (!isRefusal(asAyesError(error))) throw error;
        refusal = error;
      }
    }
    throw refusal;
  }

  /**
   * Cancels the waiting, running or failed job with this id, and its replacement. Resolves with whether there was one. A running job
   * keeps its lease until its worker finishes it or the lease expires, so its group and `globalConcurrency` still wait for it.
   */
  async cancel(queue: string, id: string, keepMs: number): Promise<boolean> {
    return (await this.#mayBeUnfinished(queue, id)) && this.#commitOne({ kind: "cancel", queue, id, keepMs });
  }

  /** Makes a delayed job due, and resolves with whether there was one. */
  async wake(queue: string, id: string): Promise<boolean> {
    return (await this.#mayBeUnfinished(queue, id)) && this.#commitOne({ kind: "wake", queue, id });
  }

  /** In a database, a commit would create the job tables even for a job that does not exist. */
  async #mayBeUnfinished(queue: string, id: string): Promise<boolean> {
    return !this.#store.usesTables || isUnfinished((await this.#store.reader.get(queue, [id]))[0]);
  }

  async #commitOne(change: JobChange & { kind: "cancel" | "wake" }): Promise<boolean> {
    let hasChanged = false;
    await this.#commit(() => {
      hasChanged = false;
      return { ...change, onChange: () => (hasChanged = true) };
    });
    if (!hasChanged) await this.#store.writer.requireChangeable?.(change.queue, change.id);
    return hasChanged;
  }

  /** Then cancels the children of a saga that the change has ended, because its queue may have no worker with a free slot. */
  async #commit(changeOf: () => JobChange): Promise<void> {
    let found: readonly Orphans[] = [];
    await commit(this.#keys, (t) => {
      const change: SagaChange = { ...changeOf(), onOrphans: (orphans) => (found = orphans) };
      draftOf(t).add(change);
    });
    for (const orphans of found) {
      const removeJob = () => this.#store.writer.remove(orphans.queue, internalId("cancel", orphans.run));
      // After a failure the internal job is left, which repeats the work and reports its errors.
      await this.cancelChildren(orphans)
        .then(removeJob)
        .catch(() => undefined);
    }
  }

  cancelChildren({ run, children }: Orphans): Promise<void> {
    return eachOf(children, CONCURRENCY, ({ queue, order }) =>
      this.cancel(queue, childId({ run, order }), DEFAULT_POLICY.keepMs),
    );
  }

  async remove(queue: string, id: string): Promise<boolean> {
    const [job] = await this.#store.reader.get(queue, [id]);
    if (!job) return false;
    const wasUnfinished = isUnfinished(job) && (await this.#commitOne({ kind: "cancel", queue, id, keepMs: 0 }));
    const wasKept = await this.#store.writer.remove(queue, id);
    if (!wasUnfinished) await commit(this.#keys, (t) => new SagaTransitions(t, this.#keys).forget(job));
    return wasUnfinished || wasKept;
  }

  async retry(queue: string, id: string): Promise<number> {
    const [job] = await this.#store.reader.get(queue, [id]);
    return job?.state === "failed" && (await this.retryable([job])).length > 0
      ? this.#store.writer.retry(queue, id)
      : 0;
  }

  /** Leaves out the jobs whose compensation has begun. A job that slips through by a race fails at its first step. */
  async retryable<Job extends JobName & { sentAt: number }>(jobs: readonly Job[]): Promise<Job[]> {
    const heads = await this.#headsInQueue(jobs);
    return jobs.filter(({ sentAt }, index) => heads[index]?.sentAt !== sentAt || heads[index].state === "open");
  }

  /** A job without a head cannot begin a saga unless it runs, so only the other jobs need a commit each. */
  async changeMany(change: BulkChange): Promise<number> {
    const { action, jobs, keepMs } = change;
    const write = (some: readonly JobSummary[]) =>
      some.length > 0 ? this.#store.writer.changeMany({ ...change, jobs: some }) : 0;
    if (action === "retry" || action === "run") return write(action === "retry" ? await this.retryable(jobs) : jobs);
    const heads = await this.#headsInQueue(jobs);
    if (!jobs.some(isUnfinished)) {
      const sagas = jobs.filter(({ sentAt }, index) => heads[index]?.sentAt === sentAt);
      await eachOf(sagas, BULK_CONCURRENCY, (job) =>
        commit(this.#keys, (t) => new SagaTransitions(t, this.#keys).forget(job)),
      );
      return write(jobs);
    }
    const single = new Set(
      jobs.filter(
        (job, index) => heads[index] || job.state === "running" || job.mayFollowAnother || belongsToSaga(job),
      ),
    );
    let count = await write(jobs.filter((job) => !single.has(job)));
    await eachOf([...single], BULK_CONCURRENCY, async (job) => {
      if (await this.#cancelUnchanged(job, keepMs)) count += 1;
    });
    return count;
  }

  async #cancelUnchanged(expected: JobSummary, keepMs: number): Promise<boolean> {
    try {
      return await this.#commitOne({ kind: "cancel", queue: expected.queue, id: expected.id, keepMs, expected });
    } catch (error) {
      if (asAyesError(error).code === "declined") return false;
      throw error;
    }
  }

  /** For jobs of one queue. The answer is empty if that queue has no sagas. */
  async #headsInQueue(jobs: readonly JobName[]): Promise<(Head | undefined)[]> {
    return jobs[1] && !(await this.#hasSagas(jobs[1].queue)) ? [] : this.#headsOf(jobs);
  }

  async #hasSagas(queue: string): Promise<boolean> {
    const { pages } = await this.#keys.snapshot({ scans: [{ prefix: headsOf(queue), limit: 1, values: false }] });
    return pages.some(({ entries, next }) => entries.length > 0 || next);
  }

  async #headsOf(jobs: readonly JobName[]): Promise<(Head | undefined)[]> {
    return (await readAll(this.#keys, jobs.map(headKey))).map(({ value }) => value as Head | undefined);
  }
}

function requireCancellable(cancelled: readonly JobName[], changes: readonly JobChange[]): void {
  if (cancelled.length > LIMITS.checks) {
    const detail = `the transaction cancels ${cancelled.length} jobs, and the limit is ${LIMITS.checks}. Nothing was written`;
    throw new AyesError("too-large", detail, { next: "cancel these jobs in several transactions" });
  }
  // The cancellation would not see the compensation of the step that commits with it, and a completion drops all compensations.
  const own = changes.filter(needsLease).find(({ job }) => withSteps.has(job))?.job;
  if (!cancelled.some(({ queue, id }) => queue === own?.queue && id === own.id)) return;
  throw new AyesError("invalid", "a saga cannot cancel its own job with t.cancel(). Nothing was written", {
    next: "make the writes in a step, and call job.cancel() after it",
  });
}

function isUnfinished(job: Pick<JobRecord, "state"> | undefined): boolean {
  return job !== undefined && job.state !== "done" && job.state !== "cancelled";
}

function mayConcernSaga(change: JobChange): boolean {
  if (change.kind === "cancel" || "cancels" in change) return true;
  if (change.kind === "released") return change.waitingFor !== undefined;
  if (change.kind !== "done" && (change.kind !== "failed" || change.retryMs !== undefined)) return false;
  const { job } = change;
  return job.hasHistory || withSteps.has(job) || belongsToSaga(job);
}

/** Whether the job is a compensation or a child. */
function belongsToSaga({ id }: JobName): boolean {
  return (stepUndoneBy(id) ?? parentStepOf(id)) !== undefined;
}

/** Resolves with the change to write. */
async function apply(sagas: SagaTransitions, change: JobChange): Promise<JobChange> {
  if (change.kind === "released") {
    const lingeredMs = withSteps.get(change.job)?.lingerMs ?? 0;
    return (await sagas.suspend(change.job, change.waitingFor ?? [], lingeredMs)) ? change : { ...change, delayMs: 0 };
  }
  if (change.kind === "failed" && !change.cancels) await sagas.fail(change.job, withSteps.get(change.job)?.blamed);
  else if (change.kind === "done") {
    await sagas.advance(change.job, "done");
    await sagas.succeed(change.job, change.keepMs, withSteps.get(change.job)?.stored());
  } else if (change.kind === "cancel" || change.kind === "failed") {
    const job = change.kind === "cancel" ? change : change.job;
    await sagas.advance(job, "cancelled");
    await sagas.cancel(job, change.keepMs);
  }
  return change;
}

/** A worker rescues all jobs of its queue by its own `maxAttempts`, which must not dead-letter an event. */
function sparingInternalJobs(ending: Ending): Ending {
  return ending.kind === "failed" && internalKindOf(ending.job.id) ? { ...ending, retryMs: 0 } : ending;
}

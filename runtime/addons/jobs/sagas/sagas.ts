/**
 * Writes the changes that can end a job, and ends the saga of that job in the same commit. A job that has no history and has used no
 * step costs no further request.
 */

import { AyesError, asAyesError } from "../../../api/errors.js";
import { LIMITS } from "../../../api/limits.js";
import { eachOf } from "../../../async/each-of.js";
import { currentScope } from "../../../async/nesting.js";
import { isRefusal, type Outages } from "../../../diagnostics/outages.js";
import { abortForLostLease } from "../../databases/jobs/job-tables.js";
import { transactionsOf, withTransaction } from "../commits/origin.js";
import { PendingCommits, pendingTxn } from "../commits/pending-commits.js";
import { draftOf } from "../job-draft.js";
import type { ClaimedJob, Ending, JobChange, JobStore, JobTransaction, KeyAccess } from "../job-store.js";
import { needsLease } from "../job-store.js";
import { commit, readAll } from "../key-requests.js";
import { type Policy, variantsOf } from "../policy.js";
import type { JobReports } from "../reports.js";
import { Ancestors } from "./ancestors.js";
import { noteUnstarted, reportToParent } from "./children.js";
import type { SeenFailures } from "./failures.js";
import { earlyKey, isReplacement, leavesEarlyEvents, type Received } from "./inbox.js";
import {
  belongsToSaga,
  headKey,
  internalKindOf,
  isChild,
  type JobName,
  parentStepOf,
  readHeads,
  type StepRow,
} from "./layout.js";
import { type Followed, Operations } from "./operations.js";
import { Replacements } from "./replacements.js";
import { Teardowns } from "./teardowns.js";
import { SagaTransitions, type Suspended } from "./transitions.js";

/** How many sagas of one batch end concurrently. It is below 10, the default size of most connection pools. */
const CONCURRENCY = 8;
const PARENT_ENDED = "cancelled, because its parent has failed, or was cancelled or replaced";

/** What an attempt knows about its saga. */
export type KnownSteps = Suspended & {
  /** All steps of the job, if the attempt is certain of them. */
  stored(): { run: string; steps: StepRow[] } | undefined;
  failures(): SeenFailures;
};

/** The claims whose handlers have used a step. */
export const withSteps: WeakMap<ClaimedJob, KnownSteps> = new WeakMap();

/** An ending whose ancestors have just been checked has `onStopped`. It is called if one of them has ended since. */
type SagaChange = JobChange & Followed & { onStopped?(): void };

export class Sagas {
  readonly operations: Operations;
  readonly commits: PendingCommits;
  readonly ancestors: Ancestors;
  readonly teardowns: Teardowns;
  readonly replacements: Replacements;
  readonly #store: JobStore;
  readonly #keys: KeyAccess;
  readonly #reports: JobReports;

  constructor(store: JobStore, keys: KeyAccess, outages: Outages, reports: JobReports) {
    const teardowns = new Teardowns(store, keys, outages);
    this.#store = store;
    this.#keys = keys;
    this.#reports = reports;
    this.commits = new PendingCommits(keys, reports);
    this.teardowns = teardowns;
    this.replacements = new Replacements({ keys, store, teardowns });
    this.ancestors = new Ancestors({ keys, store, teardowns });
    this.operations = new Operations({ keys, store, teardowns, ancestors: this.ancestors, reports });
  }

  /** Whether a commit of this process has left work to do. */
  get isBusy(): boolean {
    return this.replacements.isBusy || this.teardowns.isBusy;
  }

  /** Does that work without further delay. */
  async catchUp(): Promise<void> {
    await this.replacements.check();
    await this.teardowns.idle();
  }

  close(): void {
    this.replacements.close();
    this.teardowns.close();
  }

  write(t: JobTransaction, changes: readonly JobChange[]): Promise<void> | undefined {
    if (changes.some((change) => change.kind === "send" && change.job.replace)) {
      const jobs = changes.flatMap((change) => (change.kind === "send" ? change.job : []));
      t.afterAttempt?.(() => this.replacements.note(jobs));
    }
    return changes.some(mayConcernSaga) ? this.#writeWithSagas(t, changes) : this.#write(t, changes);
  }

  async #writeWithSagas(t: JobTransaction, changes: readonly SagaChange[]): Promise<void> {
    const sagas = new SagaTransitions(t, this.#keys);
    const cancelled = changes.filter((change) => change.kind === "cancel");
    requireCancellable(cancelled, changes);
    // One request reads the heads that the loop needs.
    if (cancelled.length > 1) await t.read(cancelled.map(headKey));
    const written: JobChange[] = [];
    for (const change of changes) {
      if (!mayConcernSaga(change)) written.push(change);
      else {
        if ("cancels" in change && (await leavesEarlyEvents(t, change.job))) t.del(earlyKey(change.job));
        const [fences, reports] = await Promise.all([this.#fence(t, change), reportToParent(t, change)]);
        written.push(await apply(sagas, change), ...fences, ...reports);
      }
    }
    if (sagas.touched.size > 0) t.afterAttempt?.(() => this.teardowns.follow(sagas, changes[0]?.followers));
    await this.#write(t, [...written, ...sagas.changes]);
  }

  /** The completion of a plain job causes nothing that would have to wait for the other databases, unless it ends its turn. */
  #write(t: JobTransaction, changes: readonly JobChange[]): Promise<void> | undefined {
    const txn = pendingTxn(t.branches);
    const isPlain = (change: JobChange): boolean => change.kind === "done" && !isChild(change.job);
    const turn = txn ? this.commits.turnIn(changes) : undefined;
    if (txn && t.branches && (turn || currentScope()?.hasInsertedJobs || !changes.every(isPlain))) {
      const sendsJobs = currentScope()?.hasInsertedJobs || changes.some(({ kind }) => kind === "send");
      this.commits.add(t, t.branches, sendsJobs, turn);
      for (const one of changes)
        if (one.kind === "send") one.job.traceparent = withTransaction(one.job.traceparent, txn);
    }
    return this.#store.writer.write(t, changes);
  }

  async #fence(t: JobTransaction, change: SagaChange): Promise<JobChange[]> {
    if (!needsLease(change) || "cancels" in change) return [];
    const changes = await this.ancestors.fence(t, change.job, change.onStopped !== undefined);
    if (changes) return changes;
    change.onStopped?.();
    return abortForLostLease(t);
  }

  /** Resolves with the ending to write instead of running the handler, if the job must not start. */
  async refusalOf(job: ClaimedJob, keepMs: number, policy?: Policy): Promise<Ending | undefined> {
    const delay = await this.commits.refusalOf(job, keepMs, policy);
    if (delay || !isChild(job)) return delay;
    return (await this.ancestors.mayRun(job)) ? undefined : { ...stopped({ job, keepMs }), isUnstarted: true };
  }

  finish(given: readonly Ending[]): Promise<boolean[]> {
    const endings = given.map(sparingInternalJobs);
    const finish = (): Promise<boolean[]> =>
      endings.some(({ job }) => isChild(job)) ? this.#finishWithChildren(endings) : this.#finish(endings);
    const failed = endings.flatMap(({ kind, job }) => (kind === "failed" && mayBeNewReplacement(job) ? job : []));
    return failed.length > 0 ? this.dropEarlyEvents(failed).then(finish) : finish();
  }

  /** Call this before the first step or the first failure of a job. A replacement must not get the events of the job that it replaces. */
  async dropEarlyEvents(claimed: readonly ClaimedJob[]): Promise<void> {
    const jobs = claimed.filter(mayBeNewReplacement);
    for (const [index, { key, value }] of (await readAll(this.#keys, jobs.map(earlyKey))).entries()) {
      const { queue, id, sentAt } = jobs[index] as ClaimedJob;
      const [record] = value ? await this.#store.reader.get(queue, [id]) : [];
      if (record?.sentAt !== sentAt || !isReplacement(record)) continue;
      await commit(this.#keys, (t) => t.del(key));
      for (const { name } of value as Received[]) this.#reports.droppedEvent(queue, id, name);
    }
  }

  /** A child whose parent has ended is cancelled, however its handler has ended. It then counts as fenced off. */
  async #finishWithChildren(given: readonly Ending[]): Promise<boolean[]> {
    const unstarted = given.filter(({ isUnstarted, job }) => isUnstarted && !job.hasHistory && isChild(job));
    await noteUnstarted(
      this.#keys,
      unstarted.map(({ job }) => job),
    );
    const endings = await Promise.all(given.map((ending) => this.#screened(ending)));
    const held = await this.#finish(endings);
    return endings.map((ending, index) => {
      const parent = parentStepOf(ending.job.id);
      // The parent may be waiting for this lease to end.
      if (parent && (!held[index] || "cancels" in ending)) void this.teardowns.request(parent.run);
      return held[index] === true && ending === given[index];
    });
  }

  /** A job that goes back to its queue is checked at its next start. */
  async #screened(ending: Ending): Promise<Ending> {
    const isExempt = "cancels" in ending || "keepsPlace" in ending || !isChild(ending.job);
    return isExempt || (await this.ancestors.mayRun(ending.job)) ? ending : stopped(ending);
  }

  #finish(endings: readonly Ending[]): Promise<boolean[]> {
    return endings.some(mayConcernSaga) ? this.#finishWithSagas(endings) : this.#store.writer.finish(endings);
  }

  async #finishWithSagas(endings: readonly Ending[]): Promise<boolean[]> {
    const candidates = endings.filter(mayConcernSaga);
    const doubtful = candidates.filter(
      (one) => !withSteps.has(one.job) && !belongsToSaga(one.job) && !("crash" in one) && !("cancels" in one),
    );
    const heads = await readHeads(
      this.#keys,
      doubtful.map(({ job }) => job),
    );
    const plain = new Set(doubtful.filter((_, index) => !heads[index]));
    const results = new Map<Ending, boolean | undefined>();
    // An expired lease needs the commit even without a head, because its worker may be committing the first step.
    const ofSagas = candidates.filter((ending) => !plain.has(ending));
    await eachOf(ofSagas, CONCURRENCY, async (ending) => results.set(ending, await this.#finishSaga(ending)));
    const others = endings.filter((ending) => results.get(ending) === undefined);
    const held = others.length > 0 ? await this.#store.writer.finish(others) : [];
    return endings.map((ending) => results.get(ending) ?? held.shift() === true);
  }

  /** Resolves with whether the ending was written as it is, or with undefined if the job is no longer running under this lease. */
  async #finishSaga(ending: Ending): Promise<boolean | undefined> {
    let [refusal, isStopped]: [unknown, boolean] = [undefined, false];
    for (const variant of variantsOf(ending)) {
      try {
        const change: SagaChange = { ...variant, onStopped: () => (isStopped = true) };
        await commit(this.#keys, (t) => draftOf(t).add(change));
        return true;
      } catch (error) {
        if (asAyesError(error).code === "declined")
          return isStopped ? (await this.#finishWithChildren([ending]))[0] : undefined;
        if (!isRefusal(asAyesError(error))) throw error;
        refusal = error;
      }
    }
    throw refusal;
  }
}

/** Whether `refusalOf` has anything to check besides the turn of the job. */
export function mayBeRefused(job: ClaimedJob): boolean {
  return isChild(job) || transactionsOf(job).length > 0;
}

function mayBeNewReplacement(job: ClaimedJob): boolean {
  return job.hasHistory && job.attempt === 1 && !belongsToSaga(job);
}

function stopped({ job, keepMs }: Pick<Ending, "job" | "keepMs">): Ending {
  return { kind: "failed", job, keepMs, error: PARENT_ENDED, retryMs: 0, cancels: true, isStopped: true };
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

function mayConcernSaga(change: JobChange): boolean {
  if (change.kind === "cancel") return !change.isOfTeardown;
  if ("cancels" in change) return true;
  if (change.kind === "hold") return isChild(change.job);
  if (change.kind === "released") return change.waitingFor !== undefined;
  if (change.kind !== "done" && (change.kind !== "failed" || change.retryMs !== undefined)) return false;
  const { job } = change;
  return job.hasHistory || withSteps.has(job) || belongsToSaga(job);
}

/** Resolves with the change to write. */
async function apply(sagas: SagaTransitions, change: JobChange): Promise<JobChange> {
  const known = needsLease(change) ? withSteps.get(change.job) : undefined;
  if (change.kind === "released") {
    const waits = await sagas.suspend(
      change.job,
      change.waitingFor ?? [],
      known ?? { lingerMs: 0, awaitsTeardown: false },
    );
    return waits ? change : { ...change, delayMs: 0 };
  }
  if (change.kind === "failed" && !change.cancels) await sagas.fail(change.job, known?.failures(), change.error);
  else if (change.kind === "done") {
    await sagas.advance(change.job, "done");
    await sagas.succeed(change.job, change.keepMs, known?.stored());
  } else if (change.kind === "cancel" || change.kind === "failed") {
    const job = change.kind === "cancel" ? change : change.job;
    await sagas.advance(job, "cancelled");
    await sagas.cancel(job, change.keepMs, change.kind === "cancel" && change.isRemoval);
  }
  return change;
}

/** A worker rescues all jobs of its queue by its own `maxAttempts`, which must not dead-letter an event. */
function sparingInternalJobs(ending: Ending): Ending {
  return ending.kind === "failed" && internalKindOf(ending.job.id) ? { ...ending, retryMs: 0 } : ending;
}

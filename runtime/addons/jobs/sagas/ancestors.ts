/**
 * Finds out whether a child may run. A child checks its ancestors before each attempt and in each of its commits, so the one commit
 * that ends a parent stops all of its descendants, however long it takes to cancel them.
 *
 * A teardown cancels the next generation and then clears its `stops`, so a check on its way up can miss a stop on its way down.
 * A check that finds a teardown, or a saga that has ended, therefore reads the generation below again, down to the lease of the child.
 */

import { setImmediate } from "node:timers/promises";
import { AyesError } from "../../../api/errors.js";
import type { ClaimedJob, JobChange, JobStore, JobTransaction, KeyAccess, Located, NewJob } from "../job-store.js";
import { scannerOf } from "../key-requests.js";
import { nameOf } from "../reports.js";
import {
  type Head,
  headKey,
  type JobName,
  parentStepOf,
  type StepName,
  type StepRow,
  stepKey,
  type Teardown,
  teardownKey,
} from "./layout.js";
import { wasReplaced } from "./replacements.js";
import type { Teardowns } from "./teardowns.js";

const MAX_PARENTS = 1000;

type Ancestor = JobName & { run: string; sentAt: number; group: string | undefined };
type Lineage = {
  /** The unfinished ancestors, nearest first. They end before a parent that has succeeded, because its children go on alone. */
  ancestors: Ancestor[];
  stoppedBy?: string;
  /** Whether a teardown of the parent may have cancelled the job and cleared its `stops` already. */
  mayBeCancelled?: boolean;
};
type Parts = { keys: KeyAccess; store: JobStore; teardowns: Teardowns };

export class Ancestors {
  readonly #parts: Parts;
  /** The job of each run. It never changes. */
  readonly #parents = new Map<string, JobName>();
  /** By the run of a parent, the read that has not begun yet. Its children share that read. */
  readonly #queued = new Map<string, Promise<Lineage>>();
  readonly #ofClaims = new WeakMap<ClaimedJob, Ancestor[]>();
  /** The parents whose own groups have been looked up. */
  readonly #located = new WeakMap<ClaimedJob, Located | undefined>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Call this for a child before its handler starts, and before its ending is written. */
  async mayRun(job: ClaimedJob): Promise<boolean> {
    const { ancestors, stoppedBy, mayBeCancelled } = await this.#lineageOf(job);
    this.#ofClaims.set(job, ancestors);
    if (stoppedBy !== undefined) return false;
    const [located] = mayBeCancelled ? await this.#parts.store.reader.locate(job.queue, [job.id]) : [];
    return !located?.lease?.isCancelled;
  }

  /** A parent that can be retried stops its children only until they are cancelled, so this finishes that work first. */
  async mayRetry(job: JobName): Promise<boolean> {
    const { stoppedBy } = await this.#lineageOf(job);
    if (stoppedBy === undefined) return true;
    await this.#parts.teardowns.request(stoppedBy);
    return (await this.#lineageOf(job)).stoppedBy === undefined;
  }

  /**
   * Makes a commit of a child depend on its ancestors. Resolves with the changes to add, or with undefined if the child is stopped.
   * The commit checks only the teardowns, because a head changes with each step. `isFresh` says that `mayRun` has just been called.
   */
  async fence(t: JobTransaction, job: ClaimedJob, isFresh: boolean): Promise<JobChange[] | undefined> {
    const ancestors = this.#ofClaims.get(job) ?? [];
    if (ancestors.length === 0) return [];
    const [teardowns, heads] = await Promise.all([
      t.read(ancestors.map(({ run }) => teardownKey(run))),
      isFresh ? undefined : scannerOf(t, this.#parts.keys).snapshot({ keys: ancestors.map(headKey) }),
    ]);
    const changes: JobChange[] = [];
    for (const [index, { queue, id, run, sentAt }] of ancestors.entries()) {
      if ((teardowns[index]?.value as Teardown | undefined)?.stops) return undefined;
      if (!heads) continue;
      const head = heads.entries[index]?.value as Head | undefined;
      if (head?.run !== run || head.state === "ended") break;
      if (head.state !== "open") return undefined;
      changes.push({ kind: "unreplaced", queue, id, sentAt });
    }
    return changes;
  }

  /** Throws if the child would wait in its group for its parent or another ancestor, which waits for the child. */
  async requireStartable(parent: ClaimedJob, { queue, group }: NewJob): Promise<void> {
    if (group === undefined) return;
    if (queue === parent.queue && !this.#located.has(parent))
      this.#located.set(parent, (await this.#parts.store.reader.locate(queue, [parent.id]))[0]);
    const own = this.#located.get(parent);
    const holder = [own?.newest, ...(this.#ofClaims.get(parent) ?? [])].find(
      (job) => job?.queue === queue && job.group === group,
    );
    if (!holder) return;
    const detail = `a child in the group "${group}" of queue ${queue} could never start, because its ancestor, ${nameOf(holder)}, holds up that group until it ends. The child was not sent`;
    throw new AyesError("invalid", detail, { next: "give the child another group or none, or use another queue" });
  }

  #lineageOf({ id }: JobName): Promise<Lineage> {
    const step = parentStepOf(id);
    if (!step) return Promise.resolve({ ancestors: [] });
    const queued =
      this.#queued.get(step.run) ??
      setImmediate().then(() => {
        this.#queued.delete(step.run);
        return this.#read(step);
      });
    this.#queued.set(step.run, queued);
    return queued;
  }

  async #read(step: StepName): Promise<Lineage> {
    const first = await this.#readParent(step);
    const [parent] = first.ancestors;
    if (!parent) return first;
    const above = await this.#lineageOf(parent);
    const own = above.mayBeCancelled ? await this.#readParent(step) : first;
    if (own.ancestors.length === 0) return own;
    return { ...above, ...own, ancestors: [...own.ancestors, ...above.ancestors] };
  }

  /** Like `#read`, for one generation. */
  async #readParent(step: StepName): Promise<Lineage> {
    const { keys, store, teardowns } = this.#parts;
    const { run } = step;
    const free = { ancestors: [], mayBeCancelled: true };
    const stopped = { ancestors: [], stoppedBy: run };
    const parent = await this.#parentOf(step);
    if (!parent) return free;
    const [storedHead, teardown] = await keys.read([headKey(parent), teardownKey(run)]);
    const head = storedHead?.value as Head | undefined;
    if ((teardown?.value as Teardown | undefined)?.stops) {
      void teardowns.request(run);
      return stopped;
    }
    if (head?.run !== run) return free;
    if (head.parked || (head.state !== "open" && head.state !== "ended")) return stopped;
    const [located = {}] = await store.reader.locate(parent.queue, [parent.id]);
    const { sentAt } = head;
    const { newest } = located;
    // A parent that was cancelled before 0.3.0 has no teardown.
    if (head.state === "ended") return newest?.sentAt === sentAt && newest.state === "cancelled" ? stopped : free;
    if (wasReplaced(located, sentAt)) {
      await teardowns.commit((sagas) => sagas.endReplaced(parent, sentAt));
      return this.#readParent(step);
    }
    // The removal of a replacement hides that the parent was replaced, but the same commit changes the head.
    if (!newest && (await keys.read([headKey(parent)]))[0]?.version !== storedHead?.version)
      return this.#readParent(step);
    const ancestor = { ...parent, run, sentAt, group: newest?.group };
    return { ancestors: [ancestor], mayBeCancelled: teardown?.value !== undefined };
  }

  async #parentOf(step: StepName): Promise<JobName | undefined> {
    const known = this.#parents.get(step.run);
    if (known) return known;
    const parent = ((await this.#parts.keys.read([stepKey(step)]))[0]?.value as StepRow | undefined)?.child?.parent;
    if (this.#parents.size >= MAX_PARENTS) this.#parents.clear();
    if (parent) this.#parents.set(step.run, parent);
    return parent;
  }
}

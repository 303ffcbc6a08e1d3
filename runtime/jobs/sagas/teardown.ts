/**
 * Carries out the teardown of one saga: cancels its children, waits until they have ended, and drops the compensations that they do not
 * need. It acts only on what is stored, so any process can begin it again at any time, and several can work on it together.
 */

import { asAyesError } from "../../api/errors.js";
import type { StoreTransaction } from "../../api/store.js";
import type { JobStore, KeyAccess } from "../job-store.js";
import { inBatches, readAll } from "../key-requests.js";
import { DEFAULT_POLICY } from "../policy.js";
import type { JobSummary } from "../selection/summary.js";
import { type Child, isUndoneWholly, locateChildren } from "./children.js";
import {
  hasSucceeded,
  heldUndos,
  isUnsettled,
  readSteps,
  type StepRow,
  stepKey,
  type Teardown,
  teardownKey,
} from "./layout.js";
import type { SagaTransitions } from "./transitions.js";

const SAGAS_PER_COMMIT = 50;
const ROWS_PER_COMMIT = 250;
/** A pass that needs more rounds is competing with other changes, and leaves the rest to a later pass. */
const MAX_ROUNDS = 10;
const { keepMs: KEEP_MS } = DEFAULT_POLICY;

export type Transit = (sagas: SagaTransitions, t: StoreTransaction) => Promise<unknown>;
/** The key of a row whose compensation is not needed, because its child has not started or has undone itself. */
type Needless = { key: string; isCovered: true | undefined };
type Parts = { keys: KeyAccess; store: JobStore; commit(work: Transit): Promise<void> };

/** Resolves when the teardown has ended, or has to wait for a child. */
export async function advanceTeardown(parts: Parts, run: string): Promise<void> {
  for (let rounds = 0; rounds < MAX_ROUNDS; rounds += 1) {
    const [stored] = await parts.keys.read([teardownKey(run)]);
    if (!stored?.value) return;
    try {
      if (!(await new Round(parts, stored.value as Teardown, stored.version).run())) return;
    } catch (error) {
      if (asAyesError(error).code !== "declined") throw error;
    }
  }
}

/** Each commit of a round aborts with `declined` if the teardown has changed since the round began. */
class Round {
  readonly #parts: Parts;
  readonly #teardown: Teardown;
  readonly #version: string | undefined;

  constructor(parts: Parts, teardown: Teardown, version: string | undefined) {
    this.#parts = parts;
    this.#teardown = teardown;
    this.#version = version;
  }

  /** Resolves with whether another round can get further. */
  async run(): Promise<boolean> {
    const { run, stops, outcome } = this.#teardown;
    const all = await readSteps(this.#parts.keys, run);
    const steps = all.filter(isUnsettled);
    const children = await locateChildren(this.#parts, run, steps);
    const targets = children.filter((child) => this.#mustCancel(child));
    if (targets.length > 0) await this.#cancel(targets);
    else if (stops) await this.#endStopping(children);
    if (targets.length > 0 || stops) return true;
    const ending = outcome === "expire" ? new Set() : await this.#stillEnding(children);
    if (outcome === "tentative") return ending.size === 0 && this.#decide(all, children);
    if (outcome === "undo") await this.#dropUndos(children.filter((child) => !ending.has(child)));
    if (ending.size > 0 || (outcome === "undo" && (await this.#hasEarlyUndos(steps)))) return false;
    await this.#commit((sagas) => sagas.endTeardown(this.#teardown));
    return false;
  }

  #commit(work: Transit): Promise<void> {
    return this.#parts.commit(async (sagas, t) => {
      if ((await t.get(teardownKey(this.#teardown.run))).version !== this.#version) t.abort("the teardown has changed");
      await work(sagas, t);
    });
  }

  /** The saga of a cancelled child is still open if it is parked, or if a replacement has ended its job. */
  #mustCancel({ row, newest, head }: Child): boolean {
    const { stops, outcome } = this.#teardown;
    if (hasSucceeded(row) || newest?.state === "done") return false;
    if (newest?.state === "failed") return stops === "all";
    if (newest && newest.state !== "cancelled") return stops !== undefined;
    return (
      head !== undefined && head.keepMs === undefined && (outcome === "undo" || outcome === "expire" || !head.parked)
    );
  }

  /** A child that is not running cannot begin a saga, so most children need only the bulk change of their store. */
  async #cancel(children: readonly Child[]): Promise<void> {
    const { keys, store } = this.#parts;
    const batches = new Map<string, JobSummary[]>();
    const others: Child[] = [];
    for (const child of children) {
      const { newest: job, head, lease } = child;
      const name = `${job?.queue} ${job?.state} ${typeof job?.locator}`;
      if (!job || head || lease || job.state === "running") others.push(child);
      else if (!batches.get(name)?.push(job)) batches.set(name, [job]);
    }
    // The bulk change spares a job that has changed. This read shows that the jobs were found while they still had to stop.
    if ((await keys.read([teardownKey(this.#teardown.run)]))[0]?.version !== this.#version) return;
    for (const jobs of batches.values())
      await store.writer.changeMany({
        action: "cancel",
        queue: jobs[0]?.queue ?? "",
        jobs,
        keepMs: KEEP_MS,
        isUrgent: true,
      });
    await inBatches(others, SAGAS_PER_COMMIT, (some) =>
      this.#commit(async (sagas) => {
        for (const { queue, id } of some) {
          sagas.changes.push({ kind: "cancel", queue, id, keepMs: KEEP_MS, isOfTeardown: true });
          await sagas.cancel({ queue, id }, KEEP_MS);
        }
      }),
    );
  }

  /** A child that is retried by hand may run from this commit on, provided that its parent can be retried too. */
  async #endStopping(children: readonly Child[]): Promise<void> {
    const deadLetters = children.filter(({ newest, head }) => newest?.state === "failed" && head?.state === "open");
    await inBatches(deadLetters, SAGAS_PER_COMMIT, (some) =>
      this.#commit(async (sagas) => {
        for (const child of some) await sagas.awaitChildren(child, false);
      }),
    );
    const teardown = { ...this.#teardown, stops: undefined };
    await this.#commit(async (_, t) => t.put<Teardown>(teardownKey(teardown.run), teardown));
  }

  /** The children that have a running handler, a teardown or a compensation. A parent that stays open ignores handlers that may run. */
  async #stillEnding(children: readonly Child[]): Promise<Set<Child>> {
    const { keys } = this.#parts;
    const runsOf = ({ row, head }: Child): string[] => [...(row.child.runs ?? []), ...(head ? [head.run] : [])];
    const runs = [...new Set(children.flatMap(runsOf))];
    const teardowns = await readAll(keys, runs.map(teardownKey));
    const unfinished = new Set(runs.filter((_, index) => teardowns[index]?.value));
    // The saga of a replaced child has lost its head, so only its steps show a compensation.
    for (const run of children.flatMap((child) => runsOf(child).filter((one) => one !== child.head?.run)))
      if ((await readSteps(keys, run)).some(({ undo }) => undo?.state === "sent")) unfinished.add(run);
    const isRunning = ({ lease }: Child): boolean =>
      lease !== undefined && !lease.isExpired && (lease.isCancelled || this.#teardown.outcome === "undo");
    const isUndoing = (child: Child): boolean =>
      child.head?.state === "compensating" || runsOf(child).some((run) => unfinished.has(run));
    return new Set(children.filter((child) => isRunning(child) || isUndoing(child)));
  }

  /** Whether a compensation that `undoIfFailed` has sent is unfinished. */
  async #hasEarlyUndos(steps: readonly StepRow[]): Promise<boolean> {
    const copies = steps.flatMap(({ undo, order }) => (undo?.run ? stepKey({ run: undo.run, order }) : []));
    return (await readAll(this.#parts.keys, copies)).some(({ value }) => value !== undefined);
  }

  /** A saga whose compensations are all for children that have not started has nothing to undo. */
  async #decide(steps: readonly StepRow[], children: readonly Child[]): Promise<true> {
    const { run } = this.#teardown;
    const unstarted = new Set(
      (await this.#needlessUndos(children)).flatMap(({ key, isCovered }) => (isCovered ? [] : key)),
    );
    const isNeeded = heldUndos(steps).some(({ order }) => !unstarted.has(stepKey({ run, order })));
    await this.#commit((sagas) => sagas.decide(this.#teardown, isNeeded));
    return true;
  }

  /** The rows are read again, because a child can have written its last notes after the round had read its head. */
  async #needlessUndos(children: readonly Child[]): Promise<Needless[]> {
    const { keys } = this.#parts;
    const held = children.filter(({ row, newest }) => row.undo?.state === "held" && newest?.state !== "done");
    const keyOf = ({ row: { order } }: Child): string => stepKey({ run: this.#teardown.run, order });
    const rows = await readAll(keys, held.map(keyOf));
    const dropped: Needless[] = [];
    for (const [index, found] of held.entries()) {
      const child = { ...found, row: (rows[index]?.value ?? found.row) as Child["row"] };
      if (hasSucceeded(child.row)) continue;
      const isUndone = await isUndoneByItself(keys, child);
      if (isUndone || !mayHaveStarted(child)) dropped.push({ key: keyOf(child), isCovered: isUndone || undefined });
    }
    return dropped;
  }

  async #dropUndos(children: readonly Child[]): Promise<void> {
    await inBatches(await this.#needlessUndos(children), ROWS_PER_COMMIT, (some) =>
      this.#commit(async (_, t) => {
        for (const [index, { key, value }] of (await t.read(some.map((one) => one.key))).entries()) {
          const row = value as StepRow | undefined;
          if (row?.undo?.state === "held")
            t.put<StepRow>(key, { ...row, undo: { ...row.undo, state: "dropped", isCovered: some[index]?.isCovered } });
        }
      }),
    );
  }
}

/** In doubt, the child has started, because a missing compensation is worse than a needless one. */
function mayHaveStarted(child: Child): boolean {
  const { newest, row } = child;
  return newest ? newest.mayFollowAnother || hasNewestStarted(child) : row.child.unstartedAt === undefined;
}

function hasNewestStarted({ newest, row }: Child): boolean {
  return newest?.startedAt !== undefined && newest.startedAt !== row.child.unstartedAt;
}

/** A replacement of the child can have had new effects since. An earlier release leaves no note, so the child's head must tell. */
async function isUndoneByItself(keys: KeyAccess, child: Child): Promise<boolean> {
  const { row, head, newest } = child;
  const isUnnoted = head !== undefined && !row.child.runs?.includes(head.run);
  const undoneAt = isUnnoted && (await isUndoneWholly(keys, head)) ? head.sentAt : row.child.undoneAt;
  return undoneAt !== undefined && (newest?.sentAt === undoneAt || !hasNewestStarted(child));
}

/**
 * Carries out the teardown of one saga: cancels its children, waits until they have ended, and drops the compensations that they do not
 * need. It acts only on what is stored, so any process can begin it again at any time, and several can work on it together.
 */

import { asAyesError } from "../../../api/errors.js";
import type { StoreTransaction } from "../../../api/store.js";
import type { JobStore, KeyAccess } from "../job-store.js";
import { inBatches, readAll } from "../key-requests.js";
import { DEFAULT_POLICY } from "../policy.js";
import { type Child, locateChildren } from "./children.js";
import { withHandledFailures } from "./failures.js";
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
import { isUndoneWithoutNote } from "./old-sagas.js";
import { nextAction, type SagaFacts } from "./states.js";
import type { SagaTransitions } from "./transitions.js";

const SAGAS_PER_COMMIT = 50;
const ROWS_PER_COMMIT = 250;
/** A pass that needs more rounds is competing with other changes, and leaves the rest to a later pass. */
const MAX_ROUNDS = 10;

export type Transit = (sagas: SagaTransitions, t: StoreTransaction) => Promise<unknown>;
/** The key of a row whose compensation is not needed, because its child has not started, has undone itself, or had to be done. */
type Needless = { key: string; isCovered: true | undefined };
type Source = { keys: KeyAccess; store: JobStore };
type Parts = Source & { commit(work: Transit): Promise<void> };
/** Each commit of a round aborts with `declined` if the teardown has changed since the round began. */
type Round = Parts & { teardown: Teardown; version: string | undefined };

/** Resolves when the teardown has ended, or has to wait for a child. */
export async function advanceTeardown(parts: Parts, run: string): Promise<void> {
  for (let rounds = 0; rounds < MAX_ROUNDS; rounds += 1) {
    const [stored] = await parts.keys.read([teardownKey(run)]);
    if (!stored?.value) return;
    const commit = (work: Transit): Promise<void> =>
      parts.commit(async (sagas, t) => {
        if ((await t.get(teardownKey(run))).version !== stored.version) t.abort("the teardown has changed");
        await work(sagas, t);
      });
    try {
      if (!(await runRound({ ...parts, commit, teardown: stored.value as Teardown, version: stored.version }))) return;
    } catch (error) {
      if (asAyesError(error).code !== "declined") throw error;
    }
  }
}

/** Resolves with whether another round can get further. */
async function runRound(round: Round): Promise<boolean> {
  const steps = await readSteps(round.keys, round.teardown.run);
  const { kind, children } = nextAction(await readFacts(round, steps.filter(isUnsettled)));
  if (kind === "cancel") await cancel(round, children);
  else if (kind === "allow") await allowRetries(round, children);
  else if (kind === "decide") await decide(round, steps, children);
  else await dropUndos(round, children);
  if (kind === "end") await round.commit((sagas) => sagas.endTeardown(round.teardown));
  return kind !== "wait" && kind !== "end";
}

async function readFacts({ keys, store, teardown }: Round, steps: readonly StepRow[]): Promise<SagaFacts> {
  const located = await locateChildren({ keys, store }, teardown.run, steps);
  const runsOf = ({ row, head }: Child): string[] => [...(row.child.runs ?? []), ...(head ? [head.run] : [])];
  const runs = [...new Set(located.flatMap(runsOf))];
  const teardowns = await readAll(keys, runs.map(teardownKey));
  const unfinished = new Set(runs.filter((_, index) => teardowns[index]?.value));
  // The saga of a replaced child has lost its head, so only its steps show a compensation.
  for (const run of located.flatMap((child) => runsOf(child).filter((one) => one !== child.head?.run)))
    if ((await readSteps(keys, run)).some(({ undo }) => undo?.state === "sent")) unfinished.add(run);
  const isUndoing = (child: Child): boolean =>
    child.head?.state === "compensating" || runsOf(child).some((run) => unfinished.has(run));
  const copies = steps.flatMap(({ undo, order }) => (undo?.run ? stepKey({ run: undo.run, order }) : []));
  const hasEarlyUndos = (await readAll(keys, copies)).some(({ value }) => value !== undefined);
  const blocking = await blockingChildren({ keys, store }, located, teardown.outcome === "undo");
  const factsOf = (child: Child) => ({ ...child, isUndoing: isUndoing(child), isBlocking: blocking.includes(child) });
  return { ...teardown, children: located.map(factsOf), hasEarlyUndos };
}

/** The dead letters that nobody may retry, and that hold up a group, or have a dead-lettered descendant that does. */
async function blockingChildren(source: Source, children: readonly Child[], isFinal: boolean): Promise<Child[]> {
  const found: Child[] = [];
  for (const child of children.filter(({ newest }) => newest?.state === "failed")) {
    const { newest, head } = child;
    const steps = newest?.group === undefined && head?.state === "open" ? await readSteps(source.keys, head.run) : [];
    const below = await locateChildren(source, head?.run ?? "", steps.filter(isUnsettled));
    if (newest?.group !== undefined || (await blockingChildren(source, below, true)).length > 0) found.push(child);
  }
  const handled = isFinal ? undefined : await withHandledFailures(source.keys, found);
  return found.filter(({ id }) => handled?.has(id) ?? true);
}

/** For a saga that goes on after these children have failed. Its fallback may be waiting in one of their groups. */
export async function freeGroups(parts: Parts, run: string, rows: readonly StepRow[]): Promise<void> {
  await cancelWithSagas(parts, await blockingChildren(parts, await locateChildren(parts, run, rows), true));
}

/** A child that is not running cannot begin a saga, so most children need only the bulk change of their store. */
async function cancel({ keys, store, commit, teardown, version }: Round, children: readonly Child[]): Promise<void> {
  const others = children.filter(({ newest, head, lease }) => !newest || head || lease || newest.state === "running");
  const plain = children.flatMap((child) => (!others.includes(child) && child.newest) || []);
  const batches = Map.groupBy(plain, ({ queue, state }) => `${queue} ${state}`);
  // The bulk change spares a job that has changed. This read shows that the jobs were found while they still had to stop.
  if ((await keys.read([teardownKey(teardown.run)]))[0]?.version !== version) return;
  const change = { action: "cancel", keepMs: DEFAULT_POLICY.keepMs, isUrgent: true } as const;
  for (const jobs of batches.values()) await store.writer.changeMany({ ...change, queue: jobs[0]?.queue ?? "", jobs });
  await cancelWithSagas({ commit }, others);
}

function cancelWithSagas({ commit }: Pick<Parts, "commit">, children: readonly Child[]): Promise<void> {
  return inBatches(children, SAGAS_PER_COMMIT, (some) =>
    commit(async (sagas) => {
      for (const { queue, id } of some) {
        sagas.changes.push({ kind: "cancel", queue, id, keepMs: DEFAULT_POLICY.keepMs, isOfTeardown: true });
        await sagas.cancel({ queue, id }, DEFAULT_POLICY.keepMs);
      }
    }),
  );
}

/** A child that is retried by hand may run from this commit on, provided that its parent can be retried too. */
async function allowRetries({ commit, teardown }: Round, deadLetters: readonly Child[]): Promise<void> {
  await inBatches(deadLetters, SAGAS_PER_COMMIT, (some) =>
    commit((sagas) => Promise.all(some.map((child) => sagas.awaitChildren(child, false)))),
  );
  await commit(async (_, t) => t.put<Teardown>(teardownKey(teardown.run), { ...teardown, stops: undefined }));
}

/** A saga whose compensations are all for children that have not started has nothing to undo. */
async function decide(round: Round, steps: readonly StepRow[], children: readonly Child[]): Promise<void> {
  const needless = await needlessUndos(round, children);
  const unstarted = new Set(needless.flatMap(({ key, isCovered }) => (isCovered ? [] : key)));
  const isNeeded = heldUndos(steps).some(({ order }) => !unstarted.has(stepKey({ run: round.teardown.run, order })));
  await round.commit((sagas) => sagas.decide(round.teardown, isNeeded));
}

/** The rows are read again, because a child can have written its last notes after the round had read its head. */
async function needlessUndos({ keys, teardown }: Round, children: readonly Child[]): Promise<Needless[]> {
  const held = children.filter(({ row, newest }) => row.undo?.state === "held" && newest?.state !== "done");
  const keyOf = ({ row: { order } }: Child): string => stepKey({ run: teardown.run, order });
  const rows = await readAll(keys, held.map(keyOf));
  const dropped: Needless[] = [];
  for (const [index, found] of held.entries()) {
    const child = { ...found, row: (rows[index]?.value ?? found.row) as Child["row"] };
    if (hasSucceeded(child.row)) continue;
    const isUndone = await isUndoneByItself(keys, child);
    const isNeedless = child.row.undo?.onlyIfDone || isUndone || !mayHaveStarted(child);
    if (isNeedless) dropped.push({ key: keyOf(child), isCovered: isUndone || undefined });
  }
  return dropped;
}

async function dropUndos(round: Round, children: readonly Child[]): Promise<void> {
  await inBatches(await needlessUndos(round, children), ROWS_PER_COMMIT, (some) =>
    round.commit(async (_, t) => {
      for (const [index, { key, value }] of (await t.read(some.map((one) => one.key))).entries()) {
        const row = value as StepRow | undefined;
        if (row?.undo?.state === "held")
          t.put<StepRow>(key, { ...row, undo: { ...row.undo, state: "dropped", isCovered: some[index]?.isCovered } });
      }
    }),
  );
}

/** In doubt, the child has started, because a missing compensation is worse than a needless one. */
function mayHaveStarted({ newest, row }: Child): boolean {
  return newest ? newest.mayFollowAnother || hasNewestStarted({ newest, row }) : row.child.unstartedAt === undefined;
}

function hasNewestStarted({ newest, row }: Pick<Child, "newest" | "row">): boolean {
  return newest?.startedAt !== undefined && newest.startedAt !== row.child.unstartedAt;
}

/** A replacement of the child can have had new effects since. */
async function isUndoneByItself(keys: KeyAccess, child: Child): Promise<boolean> {
  const { row, head, newest } = child;
  const undoneAt = (await isUndoneWithoutNote(keys, child)) ? head?.sentAt : row.child.undoneAt;
  return undoneAt !== undefined && (newest?.sentAt === undoneAt || !hasNewestStarted(child));
}

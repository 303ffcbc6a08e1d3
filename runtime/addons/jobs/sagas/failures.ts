/** Decides which failures a retry of a saga repeats. A failure that the handler has gone on from stays, so that a replay takes the same way. */

import { propertyOf } from "../../../support/thrown-values.js";
import type { KeyAccess } from "../job-store.js";
import {
  childId,
  type Head,
  hasSucceeded,
  type JobName,
  parentStepOf,
  type Repair,
  readHeads,
  readSteps,
  type StepRow,
} from "./layout.js";

const MAX_CAUSES = 8;

type Rules = Pick<Head, "repair" | "strict">;

/** What the last attempt knows, by the names of the steps. */
export type SeenFailures = {
  /** The steps whose stored failures have ended the handler, in the order of their arrival. */
  thrown: readonly string[];
  reached: ReadonlySet<string>;
  /** For each failure that the handler was given: whether it has awaited that step, and has then begun a step that is not clean-up. */
  wentOn: ReadonlyMap<string, boolean>;
};

/** Lists the unhandled failures and the unfinished children. What `earlier` has listed and no attempt has reopened stays listed. */
export function repairOf(
  steps: readonly StepRow[],
  { repair: earlier, strict }: Rules,
  seen?: SeenFailures,
  error?: string,
): Repair {
  const isListed = (row: StepRow): boolean => {
    if (row.child && row.state === "waiting") return !hasSucceeded(row);
    if (row.state !== "failed" || !row.thrown || hasSucceeded(row)) return false;
    return awaitsRepair(row, earlier) || !isHandled(row, steps, strict, seen);
  };
  const thrown = steps.flatMap(({ name, order }) => (seen?.thrown.includes(name) ? order : []));
  const isUnchanged = earlier?.orders.length === 0 && !steps.some((row) => row.repair === earlier.id);
  return {
    id: Math.max(Date.now(), (earlier?.id ?? 0) + 1),
    orders: steps.filter(isListed).map(({ order }) => order),
    thrown,
    error,
    isFutile: (isUnchanged && error !== undefined && error === earlier.error) || undefined,
  };
}

/** The unhandled failures that are older than the last retry, but that it has not reopened. A newer failure that ends the job comes first. */
export function missedFailures(steps: readonly StepRow[], repair: Repair, seen: SeenFailures): number[] {
  const missed = keptFailures(steps, repair).filter((row) => !row.undo?.run && !isHandled(row, steps, false, seen));
  const blamed = seen.thrown.at(-1);
  return !blamed || missed.some(({ name }) => name === blamed) ? missed.map(({ order }) => order) : [];
}

/** The final failures that are older than this repair, and that it does not list. */
function keptFailures(steps: readonly StepRow[], { id, orders }: Repair): StepRow[] {
  return steps.filter(
    (row) => row.state === "failed" && row.thrown && row.repair !== id && !orders.includes(row.order),
  );
}

/** Finds the failures in the causes of an error. An aggregate counts only as a whole, because another member may be what the job needs. */
export function causesIn(error: unknown, isFailure: (error: unknown) => boolean, depth = 0): unknown[] {
  if (isFailure(error)) return [error];
  if (error === undefined || depth === MAX_CAUSES) return [];
  const [errors, within] = [propertyOf(error, "errors"), (one: unknown) => causesIn(one, isFailure, depth + 1)];
  const members = Array.isArray(errors) ? errors.map(within) : [];
  const isWhole = members.length > 0 && members.every(({ length }) => length > 0);
  return isWhole ? members.flat() : within(propertyOf(error, "cause"));
}

/** Whether the step has no attempt left of its own. A reopened child is `waiting`, and keeps its error until it runs again. */
export function hasFailed({ state, thrown, retryAt }: StepRow): boolean {
  return (state === "failed" && retryAt === undefined) || (state === "waiting" && thrown !== undefined);
}

export function isLater({ order, startedAt }: StepRow, failed: StepRow): boolean {
  return order > failed.order && startedAt >= (failed.finishedAt ?? Number.POSITIVE_INFINITY);
}

/** Without `strict`, a step that the last attempt has not reached counts too, because an earlier attempt may have got further. */
function isHandled(row: StepRow, steps: readonly StepRow[], strict: boolean | undefined, seen?: SeenFailures): boolean {
  if (strict) return row.followedBy !== undefined;
  if (row.name === seen?.thrown.at(-1)) return false;
  const wentOn = seen?.wentOn.get(row.name);
  const unknown = wentOn === undefined ? steps : steps.filter(({ name }) => !seen?.reached.has(name));
  return (wentOn ?? row.followedBy !== undefined) || unknown.some((other) => isLater(other, row));
}

export function handledChildren(steps: readonly StepRow[], { repair, strict }: Rules): StepRow[] {
  return steps.filter(
    (row) => row.child && row.state === "failed" && !awaitsRepair(row, repair) && isHandled(row, steps, strict),
  );
}

/**
 * The ids of the children whose parents, or whose further ancestors, have gone on from their failures. A retry of such a child would charge
 * the card after the wallet has paid. `orPending` adds the failures from which a parent with `strict` can still go on.
 */
export async function withHandledFailures(
  keys: KeyAccess,
  jobs: readonly JobName[],
  orPending = false,
): Promise<Set<string>> {
  const ids = new Set<string>();
  for (const run of new Set(jobs.flatMap(({ id }) => parentStepOf(id)?.run ?? []))) {
    const steps = await readSteps(keys, run);
    const parent = steps.find(({ child }) => child)?.child?.parent;
    if (!parent) continue;
    const [head] = await readHeads(keys, [parent]);
    const hasEnded = head?.run !== run || head.state === "ended";
    const isAbandoned = !hasEnded && (await withHandledFailures(keys, [parent], orPending)).has(parent.id);
    const rows = hasEnded ? steps.filter(({ state }) => state === "failed") : handledChildren(steps, head);
    if (orPending && !hasEnded && head.strict)
      rows.push(...steps.filter((row) => row.thrown && !awaitsRepair(row, head.repair)));
    for (const { order } of isAbandoned ? steps : rows) ids.add(childId({ run, order }));
  }
  return ids;
}

export function awaitsRepair(row: StepRow, repair: Repair | undefined): boolean {
  return repair !== undefined && row.repair !== repair.id && row.state !== "done" && repair.orders.includes(row.order);
}

/** A child keeps its failure until it is known to run again. */
export function reopened(row: StepRow): StepRow {
  if (!row.child) return { ...row, position: undefined, thrown: undefined };
  const success = hasSucceeded(row) && { thrown: undefined, error: undefined };
  return { ...row, position: undefined, state: "waiting", ...success };
}

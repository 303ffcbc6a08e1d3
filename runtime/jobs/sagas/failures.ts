/** Decides which failures a retry of a saga repeats. A failure that the handler has gone on from stays, so that a replay takes the same way. */

import { propertyOf } from "../../support/thrown-values.js";
import type { KeyAccess } from "../job-store.js";
import {
  childId,
  hasSucceeded,
  type JobName,
  parentStepOf,
  type Repair,
  readHeads,
  readSteps,
  type StepRow,
} from "./layout.js";

const MAX_CAUSES = 8;

/** What the last attempt knows, by the names of the steps. */
export type SeenFailures = {
  /** The step whose final failure has ended the handler. */
  blamed: string | undefined;
  reached: ReadonlySet<string>;
  /** For each failure that the handler was given: whether it has awaited that step, and a later step may depend on that. */
  wentOn: ReadonlyMap<string, boolean>;
};

/** Lists the unhandled failures and the unfinished children. What `earlier` has listed and no attempt has reopened stays listed. */
export function repairOf(steps: readonly StepRow[], earlier: Repair | undefined, seen?: SeenFailures): Repair {
  const isListed = (row: StepRow): boolean => {
    if (row.child && row.state === "waiting") return !hasSucceeded(row);
    if (row.state !== "failed" || !row.thrown) return false;
    return awaitsRepair(row, earlier) || !isHandled(row, steps, seen);
  };
  return { id: Math.max(Date.now(), (earlier?.id ?? 0) + 1), orders: steps.filter(isListed).map(({ order }) => order) };
}

/** The unhandled failures that are older than the last retry, but that it has not reopened. A newer failure that ends the job comes first. */
export function missedFailures(steps: readonly StepRow[], repair: Repair, seen: SeenFailures): number[] {
  const missed = keptFailures(steps, repair).filter((row) => !row.undo?.run && !isHandled(row, steps, seen));
  return !seen.blamed || missed.some(({ name }) => name === seen.blamed) ? missed.map(({ order }) => order) : [];
}

/** The final failures that are older than this repair, and that it does not list. */
export function keptFailures(steps: readonly StepRow[], { id, orders }: Repair): StepRow[] {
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

/** A step that the last attempt has not reached can be from an earlier attempt that got further. Only its start time then tells. */
function isHandled({ name, order, finishedAt = 0 }: StepRow, steps: readonly StepRow[], seen?: SeenFailures): boolean {
  if (name === seen?.blamed) return false;
  const wentOn = seen?.wentOn.get(name);
  const unknown = wentOn === undefined ? steps : steps.filter((row) => !seen?.reached.has(row.name));
  return wentOn || unknown.some((row) => row.order > order && row.startedAt >= finishedAt);
}

export function handledChildren(steps: readonly StepRow[], repair: Repair | undefined): StepRow[] {
  return steps.filter(
    (row) => row.child && row.state === "failed" && !awaitsRepair(row, repair) && isHandled(row, steps),
  );
}

/**
 * The ids of the children whose parents, or whose further ancestors, have gone on from their failures. A retry of such a child would charge
 * the card after the wallet has paid.
 */
export async function withHandledFailures(keys: KeyAccess, jobs: readonly JobName[]): Promise<Set<string>> {
  const ids = new Set<string>();
  for (const run of new Set(jobs.flatMap(({ id }) => parentStepOf(id)?.run ?? []))) {
    const steps = await readSteps(keys, run);
    const parent = steps.find(({ child }) => child)?.child?.parent;
    if (!parent) continue;
    const [head] = await readHeads(keys, [parent]);
    const hasEnded = head?.run !== run || head.state === "ended";
    const isAbandoned = !hasEnded && (await withHandledFailures(keys, [parent])).has(parent.id);
    const rows = hasEnded ? steps.filter(({ state }) => state === "failed") : handledChildren(steps, head.repair);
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

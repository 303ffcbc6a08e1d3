/** Decides which failures a retry of a saga repeats. A failure that the handler has gone on from stays, so that a replay takes the same way. */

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

/** What the last attempt knows, by the names of the steps. */
export type SeenFailures = {
  /** The step whose final failure has ended the handler. */
  blamed: string | undefined;
  reached: ReadonlySet<string>;
  /** For each failure that the handler was given: whether it has awaited that step, and has begun another step afterwards. */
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

/** A step that the last attempt has not reached can be from an earlier attempt that got further. Only its start time then tells. */
function isHandled({ name, order, finishedAt = 0 }: StepRow, steps: readonly StepRow[], seen?: SeenFailures): boolean {
  if (name === seen?.blamed) return false;
  const wentOn = seen?.wentOn.get(name);
  const unknown = wentOn === undefined ? steps : steps.filter((row) => !seen?.reached.has(row.name));
  return wentOn || unknown.some((row) => row.order > order && row.startedAt >= finishedAt);
}

/** The ids of the children whose parents have gone on from their failures. A retry of such a child would charge the card after the wallet has paid. */
export async function withHandledFailures(keys: KeyAccess, jobs: readonly JobName[]): Promise<Set<string>> {
  const ids = new Set<string>();
  for (const run of new Set(jobs.flatMap(({ id }) => parentStepOf(id)?.run ?? []))) {
    const steps = await readSteps(keys, run);
    const failed = steps.filter(({ child, state }) => child && state === "failed");
    const parent = failed[0]?.child?.parent;
    if (!parent) continue;
    const [head] = await readHeads(keys, [parent]);
    const hasEnded = head?.run !== run || head.state === "ended";
    for (const row of failed)
      if (hasEnded || (!awaitsRepair(row, head.repair) && isHandled(row, steps)))
        ids.add(childId({ run, order: row.order }));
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

/**
 * Reads the sagas that releases before 0.5.0 have stored. An import or a restore can bring such a saga at any time, so what it lacks is
 * derived when it is needed, and not in one pass at the start.
 */

import type { KeyAccess } from "../job-store.js";
import type { Child } from "./children.js";
import { hasFailed, isLater } from "./failures.js";
import { childId, type Head, type JobName, readSteps, type StepRow } from "./layout.js";

/** The step that has begun after the failure of this step. A saga without `strict` has not marked it, so the stored times must tell. */
export function followerOf(row: StepRow, steps: readonly StepRow[], { strict }: Head): string | undefined {
  if (!hasFailed(row)) return undefined;
  return row.followedBy ?? (strict === undefined ? steps.find((other) => isLater(other, row))?.name : undefined);
}

/** The data of the internal job `cancel`: the unfinished children of a saga that has ended without a teardown. */
export type Orphans = { run: string; children: { queue: string; order: number }[] };

export function orphansIn({ run, children }: Orphans): JobName[] {
  return children.map(({ queue, order }) => ({ queue, id: childId({ run, order }) }));
}

/**
 * Whether the saga of a child has been undone as a whole, if the parent's row has no note of that saga. Resolves with undefined if
 * the row has the note, or if the child has no saga.
 */
export async function isUndoneWithoutNote(keys: KeyAccess, { row, head }: Child): Promise<boolean | undefined> {
  if (!head || row.child.runs?.includes(head.run)) return undefined;
  if (head.state === "open" || head.state === "ended") return false;
  return !(await readSteps(keys, head.run)).some(({ pivot }) => pivot);
}

/** A row without `end` does not show whether a dead-lettered child, which is gone now, has succeeded after a retry. */
export function mayHaveSucceeded({ row, newest }: Child): boolean {
  return !newest && !row.child.end && row.thrown?.why?.code === "job-failed";
}

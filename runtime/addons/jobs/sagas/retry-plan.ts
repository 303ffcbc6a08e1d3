/** What a retry of a dead-lettered saga would do with the failures that other steps have followed, in the saga and in its children. */

import { AyesError } from "../../../api/errors.js";
import type { FollowedFailure } from "../../../api/sagas.js";
import type { JobStore, KeyAccess } from "../job-store.js";
import { isUnstorable } from "../outcomes.js";
import { nameOf } from "../reports.js";
import { type Child, locateChildren } from "./children.js";
import { hasFailed, repairOf } from "./failures.js";
import { type Head, type JobName, parentStepOf, type Repair, readHeads, readSteps, type StepRow } from "./layout.js";
import { followerOf } from "./old-sagas.js";

type Source = { keys: KeyAccess; store: JobStore };
type Causes = ReadonlyMap<string, FollowedFailure>;
type Saga = JobName & { head: Head | undefined };

export type RetryPlan = {
  failures: FollowedFailure[];
  /** The lists that must be stored before the retry, because `reopen` has extended them. */
  repairs: (JobName & { repair: Repair })[];
  /** Why the retry cannot help, and the names that `reopen` would need. */
  refusal?: { cause: FollowedFailure | undefined; steps: string[]; isFutile: boolean } | undefined;
};

/**
 * A child that is named in `reopen` also reopens the failures that have ended it, which the value `"thrown"` selects. An empty `reopen`
 * asks for a retry although the last one has changed nothing, because the cause of a failure need not be a step.
 */
export async function planRetry(source: Source, saga: Saga, reopen?: readonly string[] | "thrown"): Promise<RetryPlan> {
  const { queue, id, head } = saga;
  const steps = head?.state === "open" ? await readSteps(source.keys, head.run) : [];
  const repair = head?.repair ?? repairOf(steps, {});
  const thrown = steps.filter(({ order }) => repair.thrown?.includes(order));
  const named = reopen === "thrown" ? thrown : (reopen ?? []).map((name) => failureNamed(saga, steps, name));
  const orders = new Set([...repair.orders, ...named.map(({ order }) => order)]);
  if (!head) return { failures: [], repairs: [] };
  const repairs: RetryPlan["repairs"] =
    named.length > 0 ? [{ queue, id, repair: { ...repair, orders: [...orders] } }] : [];
  const failures = steps.flatMap((row) => {
    const followedBy = !row.undo?.run && followerOf(row, steps, head);
    return followedBy ? { queue, id, step: row.name, followedBy, runsAgain: orders.has(row.order) || !row.thrown } : [];
  });
  const causes = new Map(failures.flatMap((one) => (one.runsAgain ? [] : [[one.step, one]])));

  const refusals = new Map<string, RetryPlan["refusal"]>();
  const reopened = steps.filter(({ order }) => orders.has(order));
  for (const child of (await locateChildren(source, head.run, reopened)).filter(isFailedSaga)) {
    const below = await planRetry(source, child, named.includes(child.row) ? "thrown" : reopen && []);
    const cause = below.refusal?.cause;
    refusals.set(child.row.name, below.refusal);
    if (cause) causes.set(child.row.name, cause);
    failures.push(...failuresAbove(below, { queue, id, step: child.row.name }));
    repairs.push(...below.repairs);
  }

  const names = thrown.map(({ name }) => name);
  const isFutile = !reopen && repair.isFutile && orders.size === 0;
  const refusal = refusalOf(named.length > 0 ? [] : names, causes, refusals) ?? futileIn(steps, causes, isFutile);
  return { failures, repairs, refusal };
}

/** The final failure of a child is shown as a failure of its step. */
function failuresAbove({ refusal, failures }: RetryPlan, step: JobName & { step: string }): FollowedFailure[] {
  return refusal?.cause ? [{ ...refusal.cause, ...step }] : failures.filter(({ runsAgain }) => runsAgain);
}

/** One member of an aggregate that runs again may be all that the handler needs. */
function refusalOf(
  names: string[],
  causes: Causes,
  below: ReadonlyMap<string, RetryPlan["refusal"]>,
): RetryPlan["refusal"] {
  const cause = names.every((name) => causes.has(name)) ? causes.get(names[0] ?? "") : undefined;
  return cause && { cause, steps: names, isFutile: names.every((name) => below.get(name)?.isFutile) };
}

/** A saga without a failed step has failed for another reason, which may have passed. */
function futileIn(steps: readonly StepRow[], causes: Causes, isFutile: boolean | undefined): RetryPlan["refusal"] {
  const unfinished = steps.filter(({ state }) => state === "started" || state === "failed");
  if (!isFutile || unfinished.length === 0 || !unfinished.every((row) => row.thrown)) return undefined;
  const kept = unfinished.filter(isReopenable).map(({ name }) => name);
  return { cause: causes.get(kept[0] ?? ""), steps: kept, isFutile: true };
}

function isFailedSaga({ newest, head }: Child): boolean {
  return newest?.state === "failed" && head?.sentAt === newest.sentAt;
}

/** The children among these jobs whose parents have begun another step after their failures, as steps of those parents. */
export async function followedInParents(keys: KeyAccess, jobs: readonly JobName[]): Promise<FollowedFailure[]> {
  const names = jobs.flatMap(({ id }) => parentStepOf(id) ?? []);
  const failures: FollowedFailure[] = [];
  for (const run of new Set(names.map((name) => name.run))) {
    const steps = await readSteps(keys, run);
    const rows = steps.filter(({ order }) => names.some((name) => name.run === run && name.order === order));
    const parent = rows[0]?.child?.parent;
    const [head] = parent ? await readHeads(keys, [parent]) : [];
    for (const row of rows) {
      const followedBy = head?.state === "open" && followerOf(row, steps, head);
      if (parent && followedBy) failures.push({ ...parent, step: row.name, followedBy, runsAgain: true });
    }
  }
  return failures;
}

export function refusedRetry(job: JobName, { cause, steps, isFutile }: NonNullable<RetryPlan["refusal"]>): AyesError {
  if (isFutile || !cause) {
    const detail = `${nameOf(job)} was not retried, because its last retry has changed nothing: its failed steps are final, and run again only if the option reopen names them`;
    const choice =
      steps.length > 0
        ? `if it is safe to run these steps again, retry with reopen: ${JSON.stringify(steps.slice(0, 20))} (--reopen on the command line). `
        : "";
    const next = `${choice}${choice ? "If" : "if"} you have fixed a cause outside the steps, retry with reopen: [] (--reopen "")`;
    return new AyesError("invalid", detail, { next });
  }
  const owner = cause.id === job.id ? "" : ` in its child "${steps[0]}"`;
  const detail = `${nameOf(job)} was not retried, because step "${cause.step}"${owner} has failed, and step "${cause.followedBy}" has followed it. The failure is final unless the option reopen names "${steps[0]}"`;
  const next = `check what the later step has done. If it is safe to run the failed step again, retry with reopen: ${JSON.stringify(steps.slice(0, 20))} (--reopen on the command line). Otherwise cancel the job`;
  return new AyesError("invalid", detail, { next });
}

/** A call that has been undone must not act again under its key, and a child that is done keeps its result. */
function isReopenable(row: StepRow): boolean {
  return !row.undo?.run && !isUnstorable(row.value);
}

function failureNamed(job: JobName, steps: readonly StepRow[], name: string): StepRow {
  const failed = steps.filter(hasFailed);
  const row = failed.find((one) => one.name === name);
  if (row && isReopenable(row)) return row;
  const reason = row
    ? `its ${row.kind} "${name}" ${row.child ? "is done" : "has been undone by undoIfFailed"}`
    : `it has no failed step "${name}" to reopen`;
  const names = failed.flatMap((one) => (isReopenable(one) ? `"${one.name}"` : [])).slice(0, 20);
  const next = names.length > 0 ? `choose from these steps: ${names.join(", ")}` : "retry it without reopen";
  throw new AyesError("invalid", `${nameOf(job)} was not retried, because ${reason}`, { next });
}

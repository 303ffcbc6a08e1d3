/** Lets the children run again that a retry of their parent reopens. The replay does it, because only the handler has their data. */

import type { StoreTransaction } from "../../../../api/store.js";
import { draftOf } from "../../job-draft.js";
import type { NewJob } from "../../job-store.js";
import { inBatches } from "../../key-requests.js";
import { type Child, type ChildEnd, endedChildren, locateChildren, withEnd } from "../children.js";
import { reopened } from "../failures.js";
import { type Head, hasSucceeded, headKey, type StepRow, stepKey } from "../layout.js";
import { isUndoneWithoutNote, mayHaveSucceeded } from "../old-sagas.js";
import { planRetry } from "../retry-plan.js";
import type { StepHost } from "./host.js";
import type { Journal } from "./journal.js";

const CHILDREN_PER_COMMIT = 100;

/** `job` is the child as the handler sends it now. */
export type Reopening = { row: StepRow; job: NewJob };
/** A child that is waiting or running only needs its row to be cleared. One that must not run again keeps its outcome. */
type Plan = { child: Child; job: NewJob; action: "await" | "retry" | "send" | "keep"; end?: ChildEnd | undefined };

/** Resolves with the new rows, by their names. */
export async function reopenChildren(
  host: StepHost,
  journal: Journal,
  given: readonly Reopening[],
): Promise<Map<string, StepRow>> {
  const rows = new Map<string, StepRow>();
  const plans = await plansFor(host, journal.run, given);
  // A crash after a retry leaves its row to be reopened again, and the child then only needs to be awaited.
  await retryAll(host, plans);
  await inBatches(plans, CHILDREN_PER_COMMIT, (some) =>
    journal.inTurn(async (t) => {
      const keys = some.map(({ child }) => stepKey({ run: journal.run, order: child.row.order }));
      const stored = await t.read([
        ...keys,
        ...some.flatMap(({ child, action }) => (action === "send" ? headKey(child) : [])),
      ]);
      for (const [index, plan] of some.entries()) {
        const row = await carryOut(t, journal.run, plan, reopened((stored[index]?.value ?? plan.child.row) as StepRow));
        rows.set(row.name, journal.write(t, row));
      }
    }),
  );
  return rows;
}

async function plansFor(host: StepHost, run: string, given: readonly Reopening[]): Promise<Plan[]> {
  const jobs = new Map(given.map(({ row, job }) => [row.order, job]));
  const keys = given.map(({ row: { order } }) => stepKey({ run, order }));
  const rows = (await host.keys.read(keys)).map(({ value }, index) => (value ?? given[index]?.row) as StepRow);
  const plans: Plan[] = [];
  for (const child of await locateChildren(host, run, rows)) {
    const [action, { order, name, followedBy }] = [await actionFor(host, child), child.row];
    const isRefused =
      action === "retry" && child.head?.sentAt === child.newest?.sentAt && (await planRetry(host, child, [])).refusal;
    if (action === "send" && followedBy) host.reports.repeatedStep(host.job, name, followedBy);
    plans.push({ child, job: jobs.get(order) as NewJob, action: isRefused ? "keep" : action });
  }
  const kept = plans.filter(({ action }) => action === "keep").map(({ child }) => child.row);
  const ends = await endedChildren(host.store, run, kept);
  for (const { name } of kept) if (!("result" in (ends.get(name) ?? {}))) host.reports.keptChild(host.job, name);
  return plans.map((plan) => ({ ...plan, end: ends.get(plan.child.row.name) }));
}

/** No step may commit twice. So a child is sent again only if it has no steps, can continue after them, or has been undone as a whole. */
async function actionFor({ keys }: StepHost, child: Child): Promise<Plan["action"]> {
  const { row, newest, head } = child;
  if (hasSucceeded(row) || newest?.state === "waiting" || newest?.state === "running") return "await";
  if (newest?.state === "done") return "keep";
  if (newest?.state === "failed" && (head?.sentAt !== newest.sentAt || head.state === "open")) return "retry";
  if (head?.parked) return "send";
  return ((await isUndoneWithoutNote(keys, child)) ?? row.child.canRepeat ?? !mayHaveSucceeded(child))
    ? "send"
    : "keep";
}

async function retryAll({ sagas }: StepHost, plans: readonly Plan[]): Promise<void> {
  const failed = plans.flatMap(({ action, child }) => (action === "retry" && child.newest) || []);
  for (const [queue, jobs] of Map.groupBy(failed, (job) => job.queue))
    await sagas.operations.changeMany({ action: "retry", queue, jobs, keepMs: 0 }, []);
}

async function carryOut(
  t: StoreTransaction,
  run: string,
  { child, job, action, end }: Plan,
  row: StepRow,
): Promise<StepRow> {
  const { queue, parent, runs, reusesId, endedAt } = row.child ?? child.row.child;
  // The child has reported another outcome since it was looked up.
  if (hasSucceeded(row) || endedAt !== child.row.child.endedAt) return row;
  if (action === "keep") return end && ("result" in end || !row.thrown) ? withEnd(t, run, row, end) : row;
  if (action === "send") {
    const { value: head } = await t.get<Head>(headKey(child));
    if (head?.parked) t.put<Head>(headKey(child), { ...head, parked: "resent" });
    // Only a replacement reads an earlier head. But it counts as having started, so a child without a history is an ordinary job.
    const replace = !reusesId || head !== undefined || child.newest?.state === "failed";
    draftOf(t).add({ kind: "send", job: { ...job, queue, replace } });
  }
  return {
    ...row,
    thrown: undefined,
    error: undefined,
    finishedAt: undefined,
    child: { queue, parent, runs, reusesId },
  };
}

/**
 * The commit that ends a child writes its outcome into the step of its parent, and sends the parent an event. It touches no key that
 * another child touches, and the parent gets the outcome whatever the child's `keepMs` is.
 */

import type { Value as Encoded } from "../../../../actors/transaction.js";
import { AyesError } from "../../../api/errors.js";
import { truncate } from "../../../support/thrown-values.js";
import { pendingTxn } from "../commits/pending-commits.js";
import type { ClaimedJob, JobChange, JobRecord, JobStore, JobTransaction, KeyAccess, Located } from "../job-store.js";
import { BATCH_SIZE, chunksOf, commit, inBatches, readAll } from "../key-requests.js";
import { errorOfJob, isUnstorable } from "../outcomes.js";
import { nameOf } from "../reports.js";
import {
  type ChildState,
  childId,
  eventJob,
  type Head,
  hasSucceeded,
  type JobName,
  parentStepOf,
  partKey,
  readHeads,
  type StepName,
  type StepRow,
  stepKey,
  writePart,
} from "./layout.js";
import { storedError } from "./stored-errors.js";

/** A stored error has room for this much of the child's error, and for the child's name. */
const REASON_CHARACTERS = 300;

export type ChildEnd = { result: Encoded | undefined } | { error: AyesError };
type ChildRow = StepRow & { child: ChildState };
/** A child as its parent's row, its job store and its own saga show it. */
export type Child = JobName & Located & { row: ChildRow; head: Head | undefined };
type Writer = Pick<JobTransaction, "get" | "put">;

/** Resolves with the row that the parent has for this job, unless the job is no child or the parent's keys are expiring. */
export async function openRowOf(t: Writer, { queue, id }: JobName): Promise<ChildRow | undefined> {
  const name = parentStepOf(id);
  const row = name && (await t.get<StepRow>(stepKey(name))).value;
  return row?.child?.queue === queue && !row.child.isClosed ? (row as ChildRow) : undefined;
}

/** Does nothing unless the change ends a child. Resolves with the jobs to send in the same commit. */
export async function reportToParent(t: JobTransaction, change: JobChange): Promise<JobChange[]> {
  if (change.kind !== "done" && change.kind !== "failed" && change.kind !== "cancel") return [];
  const job = change.kind === "cancel" ? change : change.job;
  const [name, stored] = [parentStepOf(job.id), await openRowOf(t, job)];
  // A result is final. A failure is replaced if the child is retried by hand.
  if (!name || !stored || hasSucceeded(stored)) return [];
  const unstartedAt = unstartedAfter(change, stored.child);
  const txn = pendingTxn(t.branches);
  const row = withEnd(t, name.run, { ...stored, txn, child: { ...stored.child, unstartedAt } }, endBy(change));
  // A failure that the handler has seen stays in its replays, until a retry of the parent reopens it.
  const { state, thrown, error, child } = stored;
  t.put<StepRow>(stepKey(name), state === "waiting" ? row : { ...row, thrown, error });
  if (state !== "waiting" || "isStopped" in change) return [];
  const event = { id: child.parent.id, name: row.name, value: null, at: Date.now(), parentRun: name.run };
  return [{ kind: "send", job: eventJob(child.parent.queue, event) }];
}

/** Only `expected` shows the state of the job that a cancellation finds. */
function unstartedAfter(change: JobChange, { unstartedAt }: ChildState): number | undefined {
  if (change.kind !== "cancel") return "isUnstarted" in change && !change.job.hasHistory ? unstartedAt : undefined;
  const { expected } = change;
  if (expected && expected.startedAt === undefined) return expected.mayFollowAnother ? undefined : 0;
  return expected?.startedAt === unstartedAt ? unstartedAt : undefined;
}

function endBy(change: JobChange & { kind: "done" | "failed" | "cancel" }): ChildEnd {
  if (change.kind === "done") return { result: change.result };
  if (change.kind === "cancel") return { error: errorOfJob({ ...change, state: "cancelled", attempt: 0 }) };
  return { error: errorOfChild({ ...change.job, state: change.cancels ? "cancelled" : "failed" }, change.error) };
}

/** The child's own error comes first, so that it is the cause of a parent that fails with this error. */
function errorOfChild(job: Pick<JobRecord, "queue" | "id" | "state" | "attempt">, lastError = ""): AyesError {
  if (job.state !== "failed") return errorOfJob(job, lastError);
  const [reason = ""] = lastError.replace(/^AyesError: /, "").split("\n", 1);
  const detail = `${truncate(reason, REASON_CHARACTERS)} (${nameOf(job)} has failed on attempt ${job.attempt})`;
  return new AyesError("job-failed", detail);
}

/** If the job is a child, notes in its parent's row that this saga of it has ended without success. */
export async function noteInParent(t: Writer, job: JobName, run: string, notes: Partial<ChildState>): Promise<void> {
  const row = await openRowOf(t, job);
  const runs = [...new Set([...(row?.child.runs ?? []), run])];
  if (row)
    t.put<StepRow>(stepKey(parentStepOf(job.id) as StepName), { ...row, child: { ...row.child, ...notes, runs } });
}

/** For the first claims of children whose handlers have not run. Only a child with a compensation needs the note. */
export async function noteUnstarted(keys: KeyAccess, jobs: readonly ClaimedJob[]): Promise<void> {
  const keyOf = ({ id }: JobName): string => stepKey(parentStepOf(id) as StepName);
  const rows = await readAll(keys, jobs.map(keyOf));
  const undone = jobs.filter((_, index) => (rows[index]?.value as StepRow | undefined)?.undo?.state === "held");
  const note = async (t: Writer, job: ClaimedJob): Promise<void> => {
    const row = await openRowOf(t, job);
    if (row) t.put<StepRow>(keyOf(job), { ...row, child: { ...row.child, unstartedAt: job.startedAt } });
  };
  await inBatches(undone, BATCH_SIZE, (some) => commit(keys, (t) => Promise.all(some.map((job) => note(t, job)))));
}

/** The jobs are read before their heads, so a head is at least as new as the state of its job. */
export async function locateChildren(
  { keys, store }: { keys: KeyAccess; store: JobStore },
  run: string,
  rows: readonly StepRow[],
): Promise<Child[]> {
  const all = rows.flatMap((row) =>
    row.child ? { row: row as ChildRow, queue: row.child.queue, id: childId({ run, order: row.order }) } : [],
  );
  const children: Child[] = [];
  for (const queue of new Set(all.map((child) => child.queue))) {
    const some = all.filter((child) => child.queue === queue);
    const located = await store.reader.locate(
      queue,
      some.map(({ id }) => id),
    );
    const heads = await readHeads(keys, some);
    children.push(...some.map((child, index) => ({ ...child, ...located[index], head: heads[index] })));
  }
  return children;
}

/** Returns the row with the outcome of its child. A large result is written to a key of its own. */
export function withEnd(t: Pick<JobTransaction, "put">, run: string, row: StepRow, end: ChildEnd): StepRow {
  const thrown = "error" in end ? storedError(end.error) : undefined;
  const result = "error" in end ? undefined : end.result;
  const value =
    result === undefined || isUnstorable(result)
      ? result
      : writePart(t, partKey({ run, order: row.order }, "value"), result);
  const how = "error" in end ? (end.error.code === "job-cancelled" ? "cancelled" : "failed") : "done";
  const endedAt = Math.max(Date.now(), (row.child?.endedAt ?? 0) + 1);
  return { ...row, child: row.child && { ...row.child, endedAt, end: how }, value, thrown, error: thrown?.message };
}

/** Looks up the children whose rows have no outcome, as after a child's job was deleted by hand. The map has the names of the steps. */
export async function endedChildren(
  store: JobStore,
  run: string,
  rows: readonly StepRow[],
): Promise<Map<string, ChildEnd>> {
  const ends = new Map<string, ChildEnd>();
  const children = rows.flatMap(({ child, name, order }) =>
    child ? { name, queue: child.queue, id: childId({ run, order }) } : [],
  );
  for (const queue of new Set(children.map((child) => child.queue))) {
    const inQueue = children.filter((child) => child.queue === queue);
    for (const some of chunksOf(inQueue, BATCH_SIZE)) {
      const records = await store.reader.get(
        queue,
        some.map(({ id }) => id),
      );
      for (const [index, child] of some.entries()) {
        const end = endOf(child, records[index]);
        if (end) ends.set(child.name, end);
      }
    }
  }
  return ends;
}

function endOf(child: JobName, record: JobRecord | undefined): ChildEnd | undefined {
  if (!record)
    return { error: new AyesError("not-found", `${nameOf(child)} no longer exists, and its outcome is unknown`) };
  if (record.state === "waiting" || record.state === "running") return undefined;
  return record.state === "done"
    ? { result: record.result }
    : { error: errorOfChild(record, record.errors.at(-1)?.error) };
}

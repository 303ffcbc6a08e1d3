/**
 * The commit that ends a child writes its outcome into the step of its parent, and sends the parent an event. It touches no key that
 * another child touches, and the parent gets the outcome whatever the child's `keepMs` is.
 */

import type { Value as Encoded } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import type { JobChange, JobRecord, JobStore, JobTransaction } from "../job-store.js";
import { BATCH_SIZE, chunksOf } from "../key-requests.js";
import { errorOfJob } from "../outcomes.js";
import { nameOf } from "../reports.js";
import { childId, eventJob, type JobName, parentStepOf, partKey, type StepRow, stepKey, writePart } from "./layout.js";
import { storedError } from "./stored-errors.js";

export type ChildEnd = { result: Encoded | undefined } | { error: AyesError };

/** The unfinished children of a saga that has failed or was cancelled. `queue` is the queue of the saga. */
export type Orphans = { queue: string; run: string; children: { queue: string; order: number }[] };

export function orphansAmong(steps: readonly StepRow[], queue: string, run: string): Orphans {
  const children = steps.flatMap(({ child, order }) => (child && !child.endedAt ? { queue: child.queue, order } : []));
  return { queue, run, children };
}

/** Does nothing unless the change ends a child. Resolves with the jobs to send in the same commit. */
export async function reportToParent(t: JobTransaction, change: JobChange): Promise<JobChange[]> {
  if (change.kind !== "done" && change.kind !== "failed" && change.kind !== "cancel") return [];
  const job = change.kind === "cancel" ? change : change.job;
  const name = parentStepOf(job.id);
  if (!name) return [];
  const { value: row } = await t.get<StepRow>(stepKey(name));
  if (row?.state !== "waiting" || row.child?.queue !== job.queue || row.child.isClosed) return [];
  // A result is final. A failure is replaced if the child is retried by hand.
  if (row.child.endedAt && !row.thrown) return [];
  t.put<StepRow>(stepKey(name), withEnd(t, name.run, row, endBy(change)));
  const { queue, id } = row.child.parent;
  return [
    { kind: "send", job: eventJob(queue, { id, name: row.name, value: null, at: Date.now(), parentRun: name.run }) },
  ];
}

function endBy(change: JobChange & { kind: "done" | "failed" | "cancel" }): ChildEnd {
  if (change.kind === "done") return { result: change.result };
  if (change.kind === "cancel") return { error: errorOfJob({ ...change, state: "cancelled", attempt: 0 }) };
  return { error: errorOfJob({ ...change.job, state: change.cancels ? "cancelled" : "failed" }, change.error) };
}

/** Returns the row with the outcome of its child. A large result is written to a key of its own. */
export function withEnd(t: Pick<JobTransaction, "put">, run: string, row: StepRow, end: ChildEnd): StepRow {
  const thrown = "error" in end ? storedError(end.error) : undefined;
  const result = "error" in end ? undefined : end.result;
  const value = result === undefined ? undefined : writePart(t, partKey({ run, order: row.order }, "value"), result);
  return { ...row, child: row.child && { ...row.child, endedAt: Date.now() }, value, thrown, error: thrown?.message };
}

/** Looks children up, because a process of an earlier release ends a child without reporting it. The map has the names of the steps. */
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
    : { error: errorOfJob(record, record.errors.at(-1)?.error) };
}

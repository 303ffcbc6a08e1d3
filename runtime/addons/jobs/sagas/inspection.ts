/** Reads what is stored about sagas, for `queue.get()` and for the handlers of compensations. */

import type { SagaInfo, StepInfo, Undoing } from "../../../api/sagas.js";
import { compact } from "../../../support/defined-properties.js";
import type { JobRecord, JobStore, KeyAccess } from "../job-store.js";
import { readAll } from "../key-requests.js";
import { resultIn } from "../outcomes.js";
import {
  childId,
  type Head,
  headKey,
  idempotencyKey,
  owesUndo,
  parentStepOf,
  partKey,
  readPart,
  readSteps,
  type StepRow,
  stepKey,
  stepUndoneBy,
  undoId,
} from "./layout.js";

type Source = { keys: KeyAccess; store: JobStore };

/** The answer for a job without steps is empty. */
export async function sagasOf(source: Source, jobs: readonly JobRecord[], withSteps: boolean): Promise<SagaInfo[]> {
  const started = jobs.filter(({ startedAt }) => startedAt !== undefined);
  const read = await readAll(source.keys, started.map(headKey));
  const heads = new Map(started.map((job, index) => [job, read[index]?.value as Head | undefined]));
  const infos: SagaInfo[] = [];
  for (const job of jobs) {
    const head = heads.get(job);
    const saga = head?.sentAt === job.sentAt && (await sagaOf(source, job, head, withSteps));
    const undoing = withSteps ? await undoingOf(source.keys, job.id, false) : undefined;
    const parent = withSteps || job.state === "failed" ? await parentOf(source.keys, job) : undefined;
    const [above] = parent && job.state === "failed" ? await source.keys.read([headKey(parent)]) : [];
    const isParentUndone = isUndone(above?.value as Head | undefined) || undefined;
    infos.push({ ...saga, ...compact({ undoing, parent: withSteps ? parent : undefined, isParentUndone }) });
  }
  return infos;
}

function isUndone(head: Head | undefined): boolean {
  return head?.state === "compensating" || head?.state === "compensated";
}

async function sagaOf(source: Source, job: JobRecord, head: Head, withSteps: boolean): Promise<SagaInfo> {
  const rows = withSteps || isUndone(head) ? await readSteps(source.keys, head.run) : [];
  const pivot = rows.filter((row) => row.pivot).at(-1)?.order ?? 0;
  // A step that has failed without the option `retry` has written nothing. Unless its failure is final, its row only keeps its position.
  const shown = rows.filter((row) => row.kind !== "step" || row.state !== "failed" || row.failures || row.thrown);
  const steps = await Promise.all(shown.map((row) => stepOf(source.store, head, withStop(row, job), pivot)));
  const progress = steps.some(({ undo }) => undo?.state === "failed") ? "blocked" : "running";
  const compensations = { open: undefined, ended: undefined, compensating: progress, compensated: "done" } as const;
  // An attempt that fails before it reaches its wait leaves the head unchanged, but the job is then in its backoff.
  const failure = job.errors.at(-1);
  const isSuspended = job.state === "waiting" && (failure?.startedAt !== job.startedAt || failure?.step !== undefined);
  const waitingFor = head.waitingFor?.map((wait) =>
    wait.name === failure?.step ? { ...wait, retrying: true as const } : wait,
  );
  const notUndone = steps.flatMap(({ name, undo }) => (undo?.state === "cancelled" ? name : []));
  return compact({
    steps: withSteps && steps.length > 0 ? steps : undefined,
    waitingFor: isSuspended ? waitingFor : undefined,
    compensation: compensations[head.state],
    notUndone: notUndone.length > 0 ? notUndone : undefined,
  });
}

/** A teardown cancels the children of a saga without writing their rows. */
function withStop(row: StepRow, { state }: JobRecord): StepRow {
  const isStopped = (state === "failed" || state === "cancelled") && row.child && row.child.endedAt === undefined;
  return isStopped ? { ...row, state: "failed", error: "the child was cancelled with its parent" } : row;
}

async function stepOf(store: JobStore, head: Head, row: StepRow, lastPivot: number): Promise<StepInfo> {
  const { name, kind, order, startedAt, until, error, value, failures, retryAt, pivot } = row;
  const key = kind === "call" ? idempotencyKey(head.run, row) : undefined;
  // A child that was retried by hand has stored its value, but its parent keeps the failure that it has seen.
  const { result } = resultIn(value === true || row.thrown ? undefined : value);
  const undo = await undoOf(store, head, row, lastPivot);
  const child = row.child && { queue: row.child.queue, id: childId({ run: head.run, order }) };
  // A child is shown as ended even before its parent has resumed.
  const finishedAt = row.child?.endedAt ?? row.finishedAt;
  const state = row.child?.endedAt === undefined ? row.state : row.thrown ? "failed" : "done";
  const details = compact({ finishedAt, until, key, result, error, failures, retryAt, pivot, child, undo });
  return { name, kind, state, startedAt, ...details };
}

async function parentOf(keys: KeyAccess, { queue, id }: JobRecord): Promise<SagaInfo["parent"]> {
  const name = parentStepOf(id);
  const row = name && ((await keys.read([stepKey(name)]))[0]?.value as StepRow | undefined);
  return row?.child?.queue === queue ? { ...row.child.parent, step: row.name } : undefined;
}

async function undoOf(store: JobStore, head: Head, row: StepRow, pivot: number): Promise<StepInfo["undo"]> {
  const { order, undo } = row;
  if (!undo) return undefined;
  const { queue, state, run = head.run } = undo;
  const id = undoId({ run, order });
  if (state === "held" && !owesUndo(row) && (head.state === "ended" || order < pivot))
    return { queue, id, state: "dropped" };
  if (state !== "sent" && !undo.run) return { queue, id, state };
  // The job can have finished since its step was read.
  return { queue, id, state: (await store.reader.get(queue, [id]))[0]?.state ?? "done" };
}

/** Resolves with undefined unless the id is that of a compensation. */
export async function undoingOf(keys: KeyAccess, id: string, withLargeResult = true): Promise<Undoing | undefined> {
  const name = stepUndoneBy(id);
  if (!name) return undefined;
  const row = (await keys.read([stepKey(name)]))[0]?.value as StepRow | undefined;
  if (!row?.undo?.saga) return undefined;
  const part = row.value === true && !withLargeResult ? undefined : row.value;
  const result = part === true ? await readPart(keys, partKey(name, "value"), part) : resultIn(part).result;
  return {
    step: row.name,
    key: idempotencyKey(name.run, row),
    result,
    queue: row.undo.saga.queue,
    id: row.undo.saga.id,
  };
}

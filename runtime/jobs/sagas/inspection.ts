/** Reads what is stored about sagas, for `queue.get()` and for the handlers of compensations. */

import type { SagaInfo, StepInfo, Undoing } from "../../api/sagas.js";
import { decodeValue } from "../../encoding/values.js";
import { compact } from "../../support/defined-properties.js";
import type { JobRecord, JobStore, KeyAccess } from "../job-store.js";
import { readAll } from "../key-requests.js";
import {
  type Head,
  headKey,
  idempotencyKey,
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
    infos.push({ ...saga, ...compact({ undoing }) });
  }
  return infos;
}

async function sagaOf(source: Source, job: JobRecord, head: Head, withSteps: boolean): Promise<SagaInfo> {
  const rows = withSteps || head.state === "compensating" ? await readSteps(source.keys, head.run) : [];
  const steps = await Promise.all(rows.map((row) => stepOf(source.store, head, row)));
  const progress = steps.some(({ undo }) => undo?.state === "failed") ? "blocked" : "running";
  const compensations = { open: undefined, ended: undefined, compensating: progress, compensated: "done" } as const;
  // An attempt that fails before it reaches its wait leaves the head unchanged, but the job is then in its backoff.
  const isSuspended = job.state === "waiting" && job.errors.at(-1)?.startedAt !== job.startedAt;
  return compact({
    steps: withSteps ? steps : undefined,
    waitingFor: isSuspended ? head.waitingFor : undefined,
    compensation: compensations[head.state],
  });
}

async function stepOf(store: JobStore, head: Head, row: StepRow): Promise<StepInfo> {
  const { name, kind, state, startedAt, finishedAt, until, error, value } = row;
  const key = kind === "call" ? idempotencyKey(head.run, name) : undefined;
  const result = typeof value === "string" ? decodeValue(value) : undefined;
  const undo = await undoOf(store, head, row);
  return { name, kind, state, startedAt, ...compact({ finishedAt, until, key, result, error, undo }) };
}

async function undoOf(store: JobStore, head: Head, { order, undo }: StepRow): Promise<StepInfo["undo"]> {
  if (!undo) return undefined;
  const { queue, state } = undo;
  const id = undoId({ run: head.run, order });
  if (state !== "sent") return { queue, id, state: head.state === "ended" ? "dropped" : state };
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
  const result = await readPart(keys, partKey(name, "value"), part);
  return { step: row.name, key: idempotencyKey(name.run, row.name), result, ...row.undo.saga };
}

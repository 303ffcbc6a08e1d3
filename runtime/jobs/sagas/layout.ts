/**
 * The hidden keys of sagas, which are the same in every engine. A saga has one head, and one row for each step.
 *
 * Every commit of a step also writes the head. So a transaction that has read the head can read the steps without a check of their range,
 * which would block all other commits in a SQL database.
 */

import { createHash } from "node:crypto";
import type { Value as Encoded } from "../../../actors/transaction.js";
import type { Value } from "../../api/operations.js";
import type { SagaInfo, StepInfo } from "../../api/sagas.js";
import { hiddenKey } from "../../encoding/hidden-keys.js";
import { decodeValue, encodeValue } from "../../encoding/values.js";
import type { JobTransaction, KeyAccess, NewJob } from "../job-store.js";
import { entriesOf, isSmall, type KeyReader } from "../key-requests.js";

export type JobName = { readonly queue: string; readonly id: string };

export type Head = {
  /** Names the saga in the keys of its steps. */
  run: string;
  /** An id can be used again, and `sentAt` tells its jobs apart. */
  sentAt: number;
  /** A saga is `open` until it is `ended` with nothing to undo, or until its compensation begins. */
  state: "open" | "ended" | "compensating" | "compensated";
  waitingFor?: SagaInfo["waitingFor"] | undefined;
  /** Is set when the job is done or cancelled. The keys expire this long after that, or after the last compensation. */
  keepMs?: number | undefined;
};

/** Small JSON text, or true for a value that has a key of its own. */
export type Part = string | true;

export type StepRow = Pick<StepInfo, "name" | "kind" | "state" | "startedAt"> & {
  /** Steps are numbered in the order of their starts. */
  order: number;
  finishedAt?: number | undefined;
  until?: number | undefined;
  error?: string | undefined;
  value?: Part | undefined;
  /** `saga` is set when the compensation is sent. It inherits the `traceparent` of the saga's job. */
  undo?:
    | {
        queue: string;
        data: Part;
        state: "held" | "sent" | "done" | "cancelled";
        saga?: JobName;
        traceparent?: string | undefined;
      }
    | undefined;
};

export type StepName = { run: string; order: number };

export function headKey({ queue, id }: JobName): string {
  return hiddenKey(["saga", queue, id]);
}

export function headsOf(queue: string): string {
  return hiddenKey(["saga", queue]);
}

export function stepKey({ run, order }: StepName): string {
  return hiddenKey(["step", run, order]);
}

export function partKey({ run, order }: StepName, part: "value" | "undo"): string {
  return hiddenKey([`step-${part}`, run, order]);
}

/** It follows from the job, so the idempotency keys stay the same even after a restore to before the first step. */
export function runOf({ queue, id, sentAt }: JobName & { sentAt: number }): string {
  return digest(queue, id, sentAt);
}

export function idempotencyKey(run: string, name: string): string {
  return digest(run, name);
}

function digest(...parts: readonly (string | number)[]): string {
  return createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, 32);
}

export async function readSteps(keys: Pick<KeyAccess, "snapshot">, run: string): Promise<StepRow[]> {
  const rows: StepRow[] = [];
  for await (const { value } of entriesOf<StepRow>(keys, { prefix: hiddenKey(["step", run]) })) rows.push(value);
  return rows;
}

/** Returns what stands in the row. A large value is written to `key`. */
export function writePart(t: Pick<JobTransaction, "put">, key: string, value: Encoded): Part {
  if (isSmall(value)) return value;
  t.put(key, decodeValue(value));
  return true;
}

export async function readPart(reader: KeyReader, key: string, part: Part | undefined): Promise<Value | undefined> {
  if (part !== true) return part === undefined ? undefined : decodeValue(part);
  return (await reader.read([key]))[0]?.value;
}

/** The id of a compensation names its step, so that no other job needs a read to find out that it is none. */
export function undoId({ run, order }: StepName): string {
  return `ayes-undo-${run}-${order}`;
}

export function stepUndoneBy(id: string): StepName | undefined {
  const [, run, order] = /^ayes-undo-([0-9a-f]{32})-(\d{1,9})$/.exec(id) ?? [];
  return run === undefined ? undefined : { run, order: Number(order) };
}

/** Internal jobs deliver an event, or expire the steps of a long saga. They wait in the saga's queue, and no handler sees them. */
export type InternalKind = "event" | "expire";

export function internalId(kind: InternalKind, ...about: readonly string[]): string {
  return `ayes-${kind}-${digest(...about)}`;
}

export function internalKindOf(id: string): InternalKind | undefined {
  return /^ayes-(event|expire)-[0-9a-f]{32}$/.exec(id)?.[1] as InternalKind | undefined;
}

/** It has the highest priority, so that it does not wait behind a backlog. */
export function internalJob(queue: string, id: string, data: Encoded): NewJob {
  const unscheduled = { group: undefined, delayMs: undefined, at: undefined };
  return { queue, id, isNamed: true, replace: true, data, priority: 2 ** 31 - 1, ...unscheduled };
}

export type JobEvent = { id: string; name: string; value: Value };

export function eventJob(queue: string, event: JobEvent): NewJob {
  return internalJob(queue, internalId("event", event.id, event.name), encodeValue(event, "the event"));
}

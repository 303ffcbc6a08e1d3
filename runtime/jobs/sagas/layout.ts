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
import type { StoredError } from "./stored-errors.js";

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
  /** How long the handler must be idle before the job is suspended. It is set after a suspension has come too early. */
  lingerMs?: number | undefined;
};

/** Small JSON text, or true for a value that has a key of its own. */
export type Part = string | true;

export type StepRow = Pick<StepInfo, "name" | "kind" | "state" | "startedAt"> & {
  /** Steps are numbered in the order of their starts. */
  order: number;
  /** Orders the steps by when they have settled. See `SettlementOrder`. */
  position?: number | undefined;
  finishedAt?: number | undefined;
  until?: number | undefined;
  error?: string | undefined;
  value?: Part | undefined;
  /** The idempotency key, if it differs from the key that earlier releases compute. */
  key?: string | undefined;
  /** See `storedForm`. */
  isCall?: true | undefined;
  pivot?: true | undefined;
  /** The number of failed attempts, for a step with the option `retry`. */
  failures?: number | undefined;
  retryAt?: number | undefined;
  /** The final failure, which every replay throws. */
  thrown?: StoredError | undefined;
  /** Set if the step has succeeded after the handler had seen it fail. */
  hasRecovered?: true | undefined;
  /** The commit that ends the child sets `endedAt`, and `value` or `thrown`. The row of a parent that has ended `isClosed`. */
  child?: { queue: string; parent: JobName; endedAt?: number; isClosed?: true } | undefined;
  /** `saga` is set when the compensation is sent. It inherits the `traceparent` of the saga's job. */
  undo?:
    | {
        queue: string;
        data: Part;
        state: "held" | "sent" | "done" | "cancelled";
        /** Earlier releases pass all of its fields on to the handler, so they get the right key too. */
        saga?: JobName & { key?: string | undefined };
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

export function idempotencyKey(run: string, { key, name }: StepRow): string {
  return key ?? digest(run, name);
}

/** An earlier release would repeat an unfinished call with another key. It refuses to run a call that is stored as a step. */
export function storedForm(row: StepRow): StepRow {
  return row.kind === "call" && row.key && row.state !== "done" ? { ...row, kind: "step", isCall: true } : row;
}

export function digest(...parts: readonly (string | number)[]): string {
  return createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, 32);
}

export async function readSteps(keys: Pick<KeyAccess, "snapshot">, run: string): Promise<StepRow[]> {
  const rows: StepRow[] = [];
  for await (const { value } of entriesOf<StepRow>(keys, { prefix: hiddenKey(["step", run]) })) {
    rows.push(value.isCall ? { ...value, kind: "call", isCall: undefined } : value);
  }
  return rows;
}

/** The steps before this one, newest first. The pages are small, because most callers stop after a few steps. */
export async function* stepsBefore(keys: Pick<KeyAccess, "snapshot">, name: StepName): AsyncGenerator<StepRow> {
  const range = { start: stepKey({ ...name, order: 0 }), end: stepKey(name), reverse: true, limit: 16 };
  for await (const { value } of entriesOf<StepRow>(keys, range)) yield value;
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
  return stepIn(/^ayes-undo-([0-9a-f]{32})-(\d{1,9})$/, id);
}

/** The id of a child names the step of its parent, for the same reason. */
export function childId({ run, order }: StepName): string {
  return `ayes-child-${run}-${order}`;
}

export function parentStepOf(id: string): StepName | undefined {
  return stepIn(/^ayes-child-([0-9a-f]{32})-(\d{1,9})$/, id);
}

function stepIn(pattern: RegExp, id: string): StepName | undefined {
  const [, run, order] = pattern.exec(id) ?? [];
  return run === undefined ? undefined : { run, order: Number(order) };
}

/** Internal jobs deliver an event, expire the steps of a long saga, or cancel children. They wait in the saga's queue, unseen by handlers. */
export type InternalKind = "event" | "expire" | "cancel";

export function internalId(kind: InternalKind, ...about: readonly string[]): string {
  return `ayes-${kind}-${digest(...about)}`;
}

export function internalKindOf(id: string): InternalKind | undefined {
  return /^ayes-(event|expire|cancel)-[0-9a-f]{32}$/.exec(id)?.[1] as InternalKind | undefined;
}

/** It has the highest priority, so that it does not wait behind a backlog. */
export function internalJob(queue: string, id: string, data: Encoded): NewJob {
  const unscheduled = { group: undefined, delayMs: undefined, at: undefined };
  return { queue, id, isNamed: true, replace: true, data, priority: 2 ** 31 - 1, ...unscheduled };
}

/** `at` is when the event was sent. An event with `parentRun` reports the end of a child of that saga. */
export type JobEvent = { id: string; name: string; value: Value; at?: number; parentRun?: string };

export function eventJob(queue: string, event: JobEvent): NewJob {
  return internalJob(
    queue,
    internalId("event", event.parentRun ?? event.id, event.name),
    encodeValue(event, "the event"),
  );
}

/**
 * The hidden keys of sagas, which are the same in every engine. A saga has one head, and one row for each step.
 *
 * Every commit of a step also writes the head. So a transaction that has read the head can read the steps without a check of their range,
 * which would block all other commits in a SQL database.
 */

import { createHash } from "node:crypto";
import type { Value as Encoded } from "../../../../actors/transaction.js";
import type { Value } from "../../../api/operations.js";
import type { SagaInfo, StepInfo } from "../../../api/sagas.js";
import { hiddenKey } from "../../../encoding/hidden-keys.js";
import { decodeValue, encodeValue } from "../../../encoding/values.js";
import type { JobTransaction, KeyAccess, NewJob } from "../job-store.js";
import { entriesOf, isSmall, type KeyReader, readAll } from "../key-requests.js";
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
  /** Is set when the job is dead-lettered or parked. */
  repair?: Repair | undefined;
  /** Earlier releases have begun sagas without these two rules. See `old-sagas.ts` for a head without `strict`. */
  strict?: boolean | undefined;
  undoesFailedCalls?: true | undefined;
  /** A cancelled child with nothing to undo keeps its steps while its parent can run. It continues after them when it is `resent`. */
  parked?: "cancelled" | "resent" | undefined;
  /**
   * All compensations are for children that may not have started. If none has, the saga is `open` again after its teardown, and until then
   * it only looks `compensating`. `keepMs` is that of a cancellation.
   */
  tentative?: { keepMs?: number | undefined } | undefined;
  /** An operator has asked to run the job now, so its next attempt does not wait for the backoffs of its steps. */
  skipsBackoff?: true | undefined;
};

/** The steps that a retry reopens, by their `order`. A row that has been written since has the `id` in its field `repair`. */
export type Repair = {
  id: number;
  orders: number[];
  /** The failures that have ended the handler. */
  thrown?: number[];
  /** The digest of the error that has ended the job. */
  error?: string | undefined;
  /** The last retry has reopened no step, and the job has failed with the same error without running any. */
  isFutile?: true | undefined;
};

/** Exists from the commit that ends a saga with unfinished children until those children have ended. See `teardown.ts`. */
export type Teardown = JobName & {
  run: string;
  sentAt: number;
  /** Which children are still to be cancelled: `all`, or the `active` ones that wait or run. While it is set, no descendant may run. */
  stops?: "active" | "all" | undefined;
  /** What follows: the saga stays `open` for a retry, its compensation begins, or its keys expire after a success. See also `Head`. */
  outcome: "open" | "undo" | "expire" | "tentative";
};

/** What the row of a step knows about its child. The child's own commits write it, so it outlasts the child's job and saga. */
export type ChildState = {
  queue: string;
  parent: JobName;
  /** The child was sent with a `deduplicateMs` of zero. */
  reusesId?: true | undefined;
  /** When and how the child has last ended. The commit also sets `value` or `thrown`. A teardown cancels a child without them. */
  endedAt?: number | undefined;
  end?: "done" | "failed" | "cancelled" | undefined;
  /** The parent has ended, so the row is expiring and must not be written. */
  isClosed?: true | undefined;
  /** When the child's first claim began, if that claim has not run the handler. Zero if the child was cancelled without a claim. */
  unstartedAt?: number | undefined;
  /** The sagas of the child that have ended without success. There are several if it was replaced or sent again. */
  runs?: string[] | undefined;
  isParked?: true | undefined;
  /** Whether the child may start again from the beginning, because its latest saga has been undone and has passed no pivot. */
  canRepeat?: boolean | undefined;
  /** The `sentAt` of the child's job whose own compensations have undone it. */
  undoneAt?: number | undefined;
};

export type UndoState = {
  queue: string;
  data: Part;
  state: "held" | "sent" | "done" | "cancelled" | "dropped";
  /** Is set when the compensation is sent. */
  saga?: JobName & { key?: string | undefined };
  /** The compensation inherits it from the saga's job. */
  traceparent?: string | undefined;
  /** It was dropped because the child's own compensations have done its work. */
  isCovered?: true | undefined;
  /** It runs unless its call has stored a value, even after a pivot or the success of the saga. */
  unlessDone?: true | undefined;
  /** It runs only if its child is done. */
  onlyIfDone?: true | undefined;
  /** `undoAlone` sends a compensation from a copy of the row in a `run` of its own, which outlasts a saga that succeeds. */
  run?: string | undefined;
  originalRun?: string | undefined;
};

/** Small JSON text, or true for a value that has a key of its own. */
export type Part = string | true;

export type StepRow = Pick<StepInfo, "name" | "kind" | "state" | "startedAt"> & {
  /** Steps are numbered in the order of their starts. */
  order: number;
  /** Orders the steps by when they have settled. See `SettlementOrder`. */
  position?: number | undefined;
  /** The position of the step whose outcome has led to this step without any timer or I/O in between, -1 for the handler's start, or 0. */
  after?: number | undefined;
  /** Identifies the source text of the handler that has begun the step. */
  code?: string | undefined;
  /** When a replay has first waited in vain for the handler to reach this step. See `MissedSteps`. */
  missedAt?: number | undefined;
  finishedAt?: number | undefined;
  until?: number | undefined;
  error?: string | undefined;
  value?: Part | undefined;
  /** The idempotency key. A saga from before the id of the installation has none, and derives it from its `run`. */
  key?: string | undefined;
  /** Up to 0.11.0, an unfinished call is stored with the kind `step` and this field. */
  isCall?: true | undefined;
  pivot?: true | undefined;
  /** The number of failed attempts, for a step with the option `retry`. */
  failures?: number | undefined;
  retryAt?: number | undefined;
  /** The final failure, which every replay throws. */
  thrown?: StoredError | undefined;
  /** The first step that has begun, or was awaited with `strict`, after the handler had received a failure of this step. It stays. */
  followedBy?: string | undefined;
  /** Set if the step has succeeded after the handler had seen it fail, in a saga without `strict`. */
  hasRecovered?: true | undefined;
  /** The transaction of the step, its child or its event, if a database commits after this row. See `PendingCommits`. */
  txn?: string | undefined;
  /** See `Repair`. */
  repair?: number | undefined;
  child?: ChildState | undefined;
  undo?: UndoState | undefined;
};

export type StepName = { run: string; order: number };

export function headKey({ queue, id }: JobName): string {
  return hiddenKey(["saga", queue, id]);
}

export function headsOf(queue: string): string {
  return hiddenKey(["saga", queue]);
}

export async function readHeads(reader: KeyReader, jobs: readonly JobName[]): Promise<(Head | undefined)[]> {
  return (await readAll(reader, jobs.map(headKey))).map(({ value }) => value as Head | undefined);
}

export function teardownKey(run: string): string {
  return hiddenKey(["teardown", run]);
}

/** Whether the child of this row is done. The row keeps an earlier failure that the handler has seen, for replays. */
export function hasSucceeded({ child, thrown }: StepRow): boolean {
  return child?.endedAt !== undefined && (child.end === "done" || !thrown);
}

/** The rows whose compensations are held back, and have not been dropped by a pivot. */
export function heldUndos(steps: readonly StepRow[]): StepRow[] {
  const lastPivot = steps.findLastIndex(({ pivot }) => pivot);
  return steps.filter(({ undo }, index) => index >= lastPivot && undo?.state === "held");
}

/** Whether the step is a call that may have acted, has stored no value, and is still to be compensated. */
export function owesUndo({ state, undo }: StepRow): boolean {
  return state !== "done" && undo?.state === "held" && undo.unlessDone === true;
}

/** Sends the compensation of a call outside the order of its saga. The caller must commit `job`, and store `row` as the step. */
export function undoAlone(
  t: Pick<JobTransaction, "put">,
  { queue, id, run }: JobName & { run: string },
  call: StepRow,
  data: Encoded,
): { row: StepRow; job: NewJob } {
  const [held, key] = [call.undo as UndoState, idempotencyKey(run, call)];
  const name = { run: digest(run, call.order), order: call.order };
  const undo: UndoState = { ...held, data: "null", state: "sent", saga: { queue, id, key }, originalRun: run };
  t.put<StepRow>(stepKey(name), { ...call, key, undo });
  return {
    row: { ...call, undo: { ...held, state: "done", run: name.run } },
    job: undoJob(name, undo, data, call.until),
  };
}

/** Whether a compensation of the saga may have to wait for something that this step has begun. */
export function isUnsettled(row: StepRow): boolean {
  return row.child ? !hasSucceeded(row) || row.child.runs !== undefined : row.undo?.run !== undefined;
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

/** `until` is the last deadline of the unfinished attempts of a call, which its compensation must not overtake. */
export function undoJob(name: StepName, undo: UndoState, data: Encoded, until: number | undefined): NewJob {
  const schedule = { priority: 0, group: undefined, delayMs: undefined, at: until };
  const { queue, traceparent } = undo;
  return { queue, id: undoId(name), isNamed: true, replace: false, data, traceparent, ...schedule };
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

export function isChild({ id }: JobName): boolean {
  return id.startsWith("ayes-child-") && parentStepOf(id) !== undefined;
}

/** Whether the job is a compensation or a child. */
export function belongsToSaga(job: JobName): boolean {
  return isChild(job) || stepUndoneBy(job.id) !== undefined;
}

function stepIn(pattern: RegExp, id: string): StepName | undefined {
  const [, run, order] = pattern.exec(id) ?? [];
  return run === undefined ? undefined : { run, order: Number(order) };
}

/**
 * Internal jobs deliver an event, or expire the steps of a long saga. They wait in the saga's queue, unseen by handlers. See
 * `old-sagas.ts` for `cancel`.
 */
export type InternalKind = "event" | "expire" | "cancel";

export function internalId(kind: InternalKind, ...about: readonly string[]): string {
  return `ayes-${kind}-${digest(...about)}`;
}

export function internalKindOf(id: string): InternalKind | undefined {
  return /^ayes-(event|expire|cancel)-[0-9a-f]{32}$/.exec(id)?.[1] as InternalKind | undefined;
}

/** The highest priority, so that an internal job does not wait behind a backlog. */
export const INTERNAL_PRIORITY: number = 2 ** 31 - 1;

export function internalJob(queue: string, id: string, data: Encoded): NewJob {
  const unscheduled = { group: undefined, delayMs: undefined, at: undefined };
  return { queue, id, isNamed: true, replace: true, data, priority: INTERNAL_PRIORITY, ...unscheduled };
}

/**
 * `at` is when the event was sent. An event with `parentRun` reports the end of a child of that saga. `sentTo` is the `sentAt` of the
 * job that had the id when the event was sent, or true if the same commit has sent that job.
 */
export type JobEvent = {
  id: string;
  name: string;
  value: Value;
  at?: number;
  parentRun?: string;
  sentTo?: number | true;
};

export function eventJob(queue: string, event: JobEvent): NewJob {
  const id = internalId("event", event.parentRun ?? event.id, event.name);
  const job = internalJob(queue, id, encodeValue(event, "the event"));
  return event.parentRun ? job : { ...job, recipient: event.id };
}

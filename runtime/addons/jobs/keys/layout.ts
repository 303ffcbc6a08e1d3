/** The hidden keys of jobs. An unfinished job has one small row, and the key of that row tells its state: waiting, running or failed. */

import { prefixRange } from "../../../../actors/data/key-order.js";
import type { Key, KeyPart } from "../../../api/composite-keys.js";
import type { JobError } from "../../../api/jobs.js";
import type { Value } from "../../../api/operations.js";
import { hiddenKey, hiddenParts } from "../../../encoding/hidden-keys.js";
import { timeOf } from "../../../encoding/ids.js";

/** The fields from which the keys of a waiting job follow. */
export type Position = {
  sentAt: number;
  /** Absent if the job is due at once, whatever the clock of a worker says. */
  dueAt?: number | undefined;
  /** Absent for zero. */
  priority?: number | undefined;
  group?: string | undefined;
  /** The job's sequence number in its group. */
  place?: number | undefined;
};

export type JobRow = Position & {
  /** The number of claims that count as attempts. */
  attempt: number;
  maxAttempts?: number | undefined;
  /** The writer's clock when it computed `dueAt` from a delay or a backoff. Absent if the application gave the time itself. */
  delayedAt?: number | undefined;
  startedAt?: number | undefined;
  worker?: string | undefined;
  traceparent?: string | undefined;
  /** The transaction that sent the job. It cannot know its own id, so it writes `true`, which stands for the version of the key. */
  txn?: string | true | undefined;
  /** The latest error, in the rows up to 0.11.0. See `old-rows.ts`. */
  error?: string;
  errors?: readonly JobError[] | undefined;
  crashes?: number | undefined;
  isSuspect?: boolean | undefined;
  /** Whether the job was sent with `replace`. */
  isReplacing?: boolean | undefined;
  /** Small data of a job with a generated id and no group. All other data is at `dataKey`. */
  data?: Value | undefined;
  /** Whether the job may have an entry at `indexKey`. */
  isIndexed?: boolean | undefined;
  /** Whether the job was cancelled while it ran. Its row stays until the lease ends. */
  isCancelled?: boolean | undefined;
  /** Whether a job at `replacementKey` waits for the end of this job's lease. */
  isReplaced?: boolean | undefined;
};

export type RunningRow = JobRow & {
  /** When the job was claimed, by the clock of its worker. */
  since: number;
  /** Names the heartbeat that renews the lease. */
  program?: string | undefined;
  /** Names the heartbeat of a lease that is not renewed. */
  timer?: string | undefined;
  /** The length of the lease. */
  limitMs?: number | undefined;
  /** Names the lease. In a row from before 0.2.0, the version of the row does. */
  lease?: string | undefined;
};

export type FailedRow = JobRow & { failedAt: number };

/** `isFirst` is set once no earlier job of its group is left. */
export type ReplacementRow = JobRow & { isFirst?: boolean | undefined };

/** An unfinished job of a group. Only the first one also has a waiting, running or failed row. */
export type Placed = { id: string; row: JobRow; isReplacement?: boolean | undefined };

export type FinishedState = "done" | "cancelled";

/** Where the newest job with an id waits, or where its record is. It is out of date if a large transaction has moved the job since. */
export type IndexEntry = Position | { state: FinishedState; serial: string };

export type KeyRange = { start: string; end: string };

/** The id of the placeholder that the unnamed schedule has among the waiting jobs. */
export const SCHEDULE = "";

/** The parts after the queue's name that begin the ranges of waiting jobs. */
export const WAITING_RANGES: readonly (readonly string[])[] = [
  ["now"],
  ["then"],
  ["priority", "now"],
  ["priority", "then"],
];

const GENERATED_ID = /^[0-7][0-9A-HJKMNP-TV-Z]{25}$/;

/** The time in an id that may have been generated. A plain job is sent at this time, so its key follows from its id. */
export function generatedAt(id: string): number | undefined {
  return GENERATED_ID.test(id) ? timeOf(id) : undefined;
}

/** Ready jobs sort by priority and age, and delayed jobs by their due time. */
export function waitingKey(queue: string, id: string, position: Position | JobRow): string {
  const { sentAt, dueAt, priority } = position;
  if (!priority) return hiddenKey(["waiting", queue, ...(dueAt === undefined ? ["now", sentAt] : ["then", dueAt]), id]);
  if (dueAt === undefined) return rankedKey(queue, id, position);
  return hiddenKey(["waiting", queue, "priority", "then", dueAt, id]);
}

/** The key of a job with a priority that is known to be due. */
export function rankedKey(queue: string, id: string, { sentAt, dueAt, priority = 0 }: Position): string {
  return hiddenKey(["waiting", queue, "priority", "now", -priority, dueAt ?? sentAt, id]);
}

/** This key never exists. Deleting it notifies the workers that a running job was cancelled. */
export function cancellationKey(queue: string): string {
  return hiddenKey(["waiting", queue, "cancellation"]);
}

/** Exists while a queue is paused, and holds since when. The claims of the job table check it too. */
export function pauseKey(queue: string): string {
  return hiddenKey(["paused", queue]);
}

export function runningKey(queue: string, id: string): string {
  return hiddenKey(["running", queue, id]);
}

export function failedKey(queue: string, id: string): string {
  return hiddenKey(["failed", queue, id]);
}

export function dataKey(queue: string, id: string): string {
  return hiddenKey(["data", queue, id]);
}

export function indexKey(queue: string, id: string): string {
  return hiddenKey(["job", queue, id]);
}

export function replacementKey(queue: string, id: string): string {
  return hiddenKey(["replacement", queue, id]);
}

export function replacementDataKey(queue: string, id: string): string {
  return hiddenKey(["replacement-data", queue, id]);
}

/** `serial` is a ULID, so the records sort by time. It is the job's own id if the job has no index entry. */
export function finishedKey(queue: string, state: FinishedState, serial: string): string {
  return hiddenKey([state, queue, serial]);
}

/** Holds what is too large for the record of a finished job. */
export function finishedPartKey(queue: string, serial: string, part: "data" | "result"): string {
  return hiddenKey([`finished-${part}`, queue, serial]);
}

/** Exists for as long as an id that the application has chosen deduplicates. Its value is the end of that time, less `DEDUPLICATION_MS`. */
export function sentKey(queue: string, id: string): string {
  return hiddenKey(["sent", queue, id]);
}

/** Holds the last sequence number of a group that has unfinished jobs. */
export function groupKey(queue: string, group: string): string {
  return hiddenKey(["group", queue, group]);
}

export function lineKey(queue: string, group: string, place: number): string {
  return hiddenKey(["line", queue, group, place]);
}

export function signKey(program: string): string {
  return hiddenKey(["program", program]);
}

/** Holds when the leases of a heartbeat expire. It outlives the heartbeat's own key, so that people can see when a worker died. */
export function renewalKey(program: string): string {
  return hiddenKey(["program", program, "renewed"]);
}

/** Call this before a row is shown, or is written by another transaction than its sender. A key has no version before its commit. */
export function withSender<Row extends JobRow>(row: Row, version: string | undefined): Row {
  return row.txn === true && version !== undefined ? { ...row, txn: version } : row;
}

/** Every claim that has a limit compares and writes this key. */
export function limitKey(queue: string): string {
  return hiddenKey(["limit", queue]);
}

/** Exists for as long as the claims after the first `count` may be within a rate limit's window. */
export function claimsKey(queue: string, count: number): string {
  return hiddenKey(["claims", queue, count]);
}

type Kind = "waiting" | "running" | "failed" | "replacement" | "line" | "group" | "schedule" | "claims" | FinishedState;

/** The prefix of a queue's keys of one kind. */
export function allOf(kind: Kind, queue: string, ...parts: readonly KeyPart[]): string {
  return hiddenKey([kind, queue, ...parts]);
}

export function rangeOf(prefix: string): KeyRange {
  return prefixRange(prefix) as KeyRange;
}

export function readyOf(queue: string): KeyRange {
  return rangeOf(allOf("waiting", queue, "now"));
}

export function laterOf(queue: string): KeyRange {
  return rangeOf(allOf("waiting", queue, "then"));
}

/** The jobs of a group after a sequence number. */
export function lineBehind(queue: string, group: string, place: number): KeyRange {
  return { ...rangeOf(allOf("line", queue, group)), start: lineKey(queue, group, place + 1) };
}

/** The id of the job whose row has this key. */
export function idIn(key: Key): string {
  return String(hiddenParts(String(key)).at(-1));
}

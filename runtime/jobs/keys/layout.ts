/**
 * The keys and values that jobs are made of. A job has one small row that says where it stands: it waits, it runs, or it has
 * failed. Small data travel in it; others have a key of their own. A job that waits behind others of its group has only a place in
 * their line.
 */

import { prefixRange } from "../../../actors/data/key-order.js";
import type { Key, KeyPart } from "../../api/composite-keys.js";
import type { Value } from "../../api/operations.js";
import { hiddenKey, hiddenParts } from "../../encoding/hidden-keys.js";

export type JobRow = {
  /** How often it was begun. */
  attempt: number;
  sentAt: number;
  /** Absent: at once, whatever the clock of a worker says. */
  dueAt?: number;
  /** The writer's clock when it computed `dueAt` from a delay or a backoff. Absent if the application gave the time itself. */
  delayedAt?: number;
  group?: string;
  /** Its place in the line of its group. */
  place?: number;
  /** Why the latest attempt has failed. */
  error?: string;
  data?: Value;
};

/** `program` gives signs of life. A job that was taken over HTTP has no program, and `limitMs` to be finished. */
export type RunningRow = JobRow & { since: number; program?: string; limitMs?: number };
export type FailedRow = JobRow & { failedAt: number };

/** A job that waits in the line of its group. */
export type Placed = { id: string; row: JobRow };

/** The id of a schedule, which waits among the jobs of its queue. Those have longer ones. */
export const SCHEDULE = "";

const AT_ONCE = "now";
const LATER = "then";

export function dataKey(queue: string, id: string): string {
  return hiddenKey(["data", queue, id]);
}

/** Jobs that are ready come first, in the order in which they were sent; then the others, as they become due. */
export function waitingKey(queue: string, id: string, { sentAt, dueAt }: JobRow): string {
  const when = dueAt === undefined ? [AT_ONCE, sentAt] : [LATER, dueAt];
  return hiddenKey(["waiting", queue, ...when, id]);
}

export function runningKey(queue: string, id: string): string {
  return hiddenKey(["running", queue, id]);
}

export function failedKey(queue: string, id: string): string {
  return hiddenKey(["failed", queue, id]);
}

/** Says that a job was sent under an id of the program's own. */
export function sentKey(queue: string, id: string): string {
  return hiddenKey(["sent", queue, id]);
}

/** The last place in the line of a group that has jobs. */
export function groupKey(queue: string, group: string): string {
  return hiddenKey(["group", queue, group]);
}

export function lineKey(queue: string, group: string, place: number): string {
  return hiddenKey(["line", queue, group, place]);
}

export function signKey(program: string): string {
  return hiddenKey(["program", program]);
}

/** All jobs of a queue in one state, or in the lines of its groups. */
export function allOf(state: "waiting" | "running" | "failed" | "line" | "group" | "schedule", queue: string): string {
  return hiddenKey([state, queue]);
}

/** Ranges of the jobs that are ready, and of those that become due. */
export function readyOf(queue: string): { start: string; end: string } {
  return boundsOf(["waiting", queue, AT_ONCE]);
}

export function laterOf(queue: string): { start: string; end: string } {
  return boundsOf(["waiting", queue, LATER]);
}

/** The rest of a line, behind a place. */
export function lineBehind(queue: string, group: string, place: number): { start: string; end: string } {
  return { ...boundsOf(["line", queue, group]), start: lineKey(queue, group, place + 1) };
}

function boundsOf(parts: readonly KeyPart[]): { start: string; end: string } {
  return prefixRange(hiddenKey(parts)) as { start: string; end: string };
}

/** The id of the job whose row has this key. */
export function idIn(key: Key): string {
  return String(hiddenParts(String(key)).at(-1));
}

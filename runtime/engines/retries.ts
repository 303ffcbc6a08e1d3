/** Which failures are worth another try, and how long to wait before it. */

import { workText } from "../../actors/changes/work.js";
import { isHiddenKey } from "../../actors/data/key-order.js";
import type { Task } from "../api/cluster/repair.js";
import type { NodeState } from "../api/cluster/status.js";
import { AyesError, isTransient, reasonOf, type Why } from "../api/errors.js";
import type { Check, Key, Range } from "../api/operations.js";
import { type Backoff, backoffMs } from "../async/backoff.js";

/** Whether a node in this state does not come back by itself. */
export function staysDown(state: NodeState | undefined): boolean {
  return state === "held" || state === "gave-up" || state === "stopped";
}

/** Whether one of these tasks gives the node new storage, and then starts it. */
export function isBeingRepaired(node: string, tasks: readonly Task[] = []): boolean {
  return tasks.some(
    ({ what }) => what === workText({ kind: "repair", node }) || what === workText({ kind: "replace", node }),
  );
}

/** Why a failed read voids the attempt, which may be run again; undefined when it fails the whole function. */
export function flawOf(error: unknown): Why | undefined {
  if (!(error instanceof AyesError)) return undefined;
  // A read-only database aborts the attempt too, although that is not retried.
  const isFlaw = isTransient(error.why, "seconds") || reasonOf(error.why) === "read-only";
  return isFlaw || error.code === "check-failed" ? error.why : undefined;
}

type Subject = Pick<Why, "key" | "file" | "range">;

/** Whether another attempt that reads everything anew may succeed: also when a key that was read has changed. */
export function mayPass(why: Subject & Pick<Why, "code">, read: readonly Check[]): boolean {
  return why.code === "check-failed" ? read.some((check) => isAbout(check, why)) : isTransient(why, "seconds");
}

/** Whether a reason names what this check is about. */
export function isAbout(check: Check, { key, file, range }: Subject): boolean {
  // A reason that names nothing is about a key that no user knows.
  if ("key" in check) return isSame(check.key, key) || (isHidden(check.key) && !(key ?? file ?? range));
  return "path" in check ? check.path === file : isSame(boundsOf(check.range), boundsOf(range));
}

function isHidden(key: Key): boolean {
  return typeof key === "string" && isHiddenKey(key);
}

function boundsOf({ start, end }: Range = {}): unknown {
  return [start, end];
}

function isSame(left: unknown, right: unknown): boolean {
  return JSON.stringify(left) === JSON.stringify(right);
}

const RETRY_BACKOFF: Backoff = { firstMs: 8, maxMs: 250 };

/** The backoff before a transaction is retried, with full jitter. */
export function retryBackoffMs(failures: number): number {
  return Math.random() * backoffMs(RETRY_BACKOFF, failures);
}

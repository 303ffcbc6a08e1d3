/** Checks options of watches and queries for changes. */

import { LIMITS } from "../api/limits.js";
import type { ChangesQuery, WatchOptions } from "../api/watches.js";
import { mustBe } from "./expectations.js";
import { checkPrefix } from "./keys.js";
import { checkInteger } from "./numbers.js";
import { checkNode } from "./requests.js";
import { checkDeadline, requireObject } from "./transactions.js";

const WATCH_FIELDS = ["prefix", "since", "replica"];
const LIMIT_DEFAULT = 256;
const POSITION_LIMIT = 200;

/** A query for changes, with defaults. */
export type CheckedChanges = CheckedWatch & { limit: number; deadlineMs: number };
/** Options of a watch, with the prefix as the core has it. */
export type CheckedWatch = Omit<WatchQuery, "prefix"> & { prefix?: string };
/** Options of a watch that are sent to the cluster. */
export type WatchQuery = Omit<WatchOptions, "onInterruption">;

export function checkChanges(query: unknown = {}): CheckedChanges {
  const record = requireObject(query, "the query", [...WATCH_FIELDS, "limit", "deadlineMs"]);
  const { limit = LIMIT_DEFAULT, deadlineMs, ...options } = record as ChangesQuery;
  checkInteger(limit, "limit", 1, LIMITS.changes);
  return { ...checkWatch(options), limit, deadlineMs: checkDeadline(deadlineMs) };
}

/** Checks the options of a watch, and takes `onInterruption` apart from what is sent to the cluster. */
export function checkWatcher(options: unknown = {}): Pick<WatchOptions, "onInterruption"> & { asked: WatchQuery } {
  const { onInterruption, ...asked } = requireObject(options, "the options") as WatchOptions;
  if (onInterruption !== undefined && typeof onInterruption !== "function") {
    throw mustBe("onInterruption", "a function", onInterruption);
  }
  checkWatch(asked);
  return { onInterruption, asked };
}

export function checkWatch(options: unknown = {}): CheckedWatch {
  const record = requireObject(options, "the options", WATCH_FIELDS);
  const { prefix, since, replica } = record;
  if (since !== undefined && (typeof since !== "string" || since.length > POSITION_LIMIT)) {
    throw mustBe("since", 'a position or "begin"', since);
  }
  return {
    ...(prefix !== undefined && { prefix: checkPrefix(prefix) }),
    ...(since !== undefined && { since }),
    ...(replica !== undefined && { replica: checkNode(replica, "replica") }),
  };
}

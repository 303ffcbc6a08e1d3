/** Checks what programs say about jobs. */

import { AyesError } from "../api/errors.js";
import type { JobHandler, SendOptions } from "../api/jobs.js";
import { LIMITS } from "../api/limits.js";
import type { Value } from "../api/operations.js";
import type { Store } from "../api/store.js";
import { newId } from "../encoding/ids.js";
import { decodeValue, encodeValue } from "../encoding/values.js";
import { compact } from "../support/defined-properties.js";
import { describe } from "../support/json-shape.js";
import { mustBe } from "../validation/expectations.js";
import { checkName } from "../validation/names.js";
import { checkInteger } from "../validation/numbers.js";
import { checkId, requireFields, requireObject } from "../validation/transactions.js";
import type { JobRow } from "./keys/layout.js";
import { checkBackoff, DEFAULT_RETRY_POLICY, type RetryPolicy } from "./retry-policy.js";

const DAY_MS = 24 * 60 * 60 * 1000;
/** No `Date` can show a later time. */
const LAST_DATE = 8.64e15;

/** A job that was sent, and is not written yet. `isNamed`: its id is the program's own. `data`: those that its row does not have. */
export type Sent = {
  queue: string;
  id: string;
  isNamed: boolean;
  data?: Value;
  group: string | undefined;
  row: JobRow;
};

/** Data of as many characters of JSON travel in the row of their job, which is written three times. */
const LIGHT = 1000;

export type Policy = RetryPolicy & { atOnce: number; deadlineMs: number };

/** For workers that say nothing else. */
export const USUAL: Policy = { atOnce: 10, deadlineMs: 10 * 60_000, ...DEFAULT_RETRY_POLICY };

export function checkQueue(queue: unknown): string {
  return checkName(queue, "queue");
}

export function checkSent(queue: unknown, data: unknown = null, options: unknown = {}): Sent {
  const record = requireObject(options, "the options of a job", ["id", "delayMs", "at", "group"]);
  const { id, group } = record;
  const name = checkQueue(queue);
  const sentAt = Date.now();
  const dueAt = dueIn(record, sentAt);
  const delayedAt = record.delayMs === undefined ? undefined : sentAt;
  const stored = encodeValue(data, "the job's data");
  // Whether an id was sent before is seen by its data, and the row of a group stands in two places.
  const isLight = typeof stored === "string" && stored.length <= LIGHT && id === undefined && group === undefined;
  const held = { data: decodeValue(stored) };
  return {
    queue: name,
    id: id === undefined ? newId() : checkId(id, "the id of a job"),
    isNamed: id !== undefined,
    ...(!isLight && held),
    group: group === undefined ? undefined : checkId(group, "the group of a job"),
    row: { attempt: 0, sentAt, ...compact({ dueAt, delayedAt }), ...(isLight && held) },
  };
}

export type ScheduleRequest = { queue: string; pattern: string; timeZone: string; data: Value };

/** Checks the arguments of `schedule` and copies its data. The cron library checks the pattern and the name of the zone later. */
export function checkSchedule(queue: unknown, pattern: unknown, options: unknown = {}): ScheduleRequest {
  const name = checkQueue(queue);
  const record = requireObject(options, "the options", ["timeZone", "data"]);
  if (typeof pattern !== "string") throw mustBe("the cron pattern", "a string", pattern);
  // An unset environment variable often arrives as "" or null.
  const timeZone = record.timeZone || "UTC";
  if (typeof timeZone !== "string") throw mustBe("timeZone", 'a name such as "Europe/Berlin"', timeZone);
  const data = decodeValue(encodeValue(record.data ?? null, "the schedule's data"));
  return { queue: name, pattern, timeZone, data };
}

function dueIn({ delayMs, at }: SendOptions, now: number): number | undefined {
  if (delayMs !== undefined && at !== undefined) {
    throw new AyesError("invalid", "the job has both delayMs and at. Use only one of them");
  }
  if (delayMs !== undefined) return now + checkInteger(delayMs, "delayMs", 0, LIMITS.ttlMs);
  if (at === undefined) return undefined;
  return checkInteger(at instanceof Date ? at.getTime() : at, "at", 0, LAST_DATE);
}

export function checkWork(
  queue: unknown,
  handler: unknown,
  options: unknown = {},
): { queue: string; handler: JobHandler<Value, Store["transaction"]>; policy: Policy } {
  if (typeof handler !== "function") {
    const usage = "The signature is work(queue, handler, options), and the handler receives one job at a time";
    throw new AyesError("invalid", `the handler must be a function, not ${describe(handler)}. ${usage}`);
  }
  // The deprecated names are taken out first, so that the error about an unknown option never suggests them.
  const { atOnce, pauseMs, ...current } = requireObject(options, "the options");
  requireFields(current, ["concurrency", "deadlineMs", "maxAttempts", "backoffMs"], "the options");
  const {
    concurrency = USUAL.atOnce,
    deadlineMs = USUAL.deadlineMs,
    maxAttempts = USUAL.maxAttempts,
    backoffMs = USUAL.backoffMs,
  } = current;
  return {
    queue: checkQueue(queue),
    handler: handler as JobHandler<Value, Store["transaction"]>,
    policy: {
      atOnce:
        atOnce === undefined
          ? checkInteger(concurrency, "concurrency", 1, 1000)
          : checkInteger(atOnce, "atOnce", 1, 1000),
      deadlineMs: checkInteger(deadlineMs, "deadlineMs", 1, DAY_MS),
      maxAttempts: checkInteger(maxAttempts, "maxAttempts", 1, 1_000_000),
      backoffMs: pauseMs === undefined ? checkBackoff(backoffMs, "backoffMs") : checkBackoff(pauseMs, "pauseMs"),
    },
  };
}

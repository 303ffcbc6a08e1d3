/** Checks the arguments of the calls for jobs. */

import type { Schema } from "../../api/collections.js";
import { AyesError } from "../../api/errors.js";
import type { CloseOptions, JobHandler, JobState, RateLimit } from "../../api/jobs.js";
import { LIMITS } from "../../api/limits.js";
import type { Value } from "../../api/operations.js";
import type { ReturningStore } from "../../api/store.js";
import { isUploadQueue } from "../../api/upload-queues.js";
import { handled } from "../../async/handled-promises.js";
import { newId } from "../../encoding/ids.js";
import { decodePayload, encodePayload, withTags } from "../../encoding/payloads.js";
import { compact } from "../../support/defined-properties.js";
import { describe } from "../../support/json-shape.js";
import { mustBe } from "../../validation/expectations.js";
import { checkName } from "../../validation/names.js";
import { checkInteger, checkMs, refuseSeconds } from "../../validation/numbers.js";
import { requireOptions } from "../../validation/options.js";
import { parsedBy } from "../../validation/schemas.js";
import { checkId, requireFields, requireObject } from "../../validation/transactions.js";
import type { NewJob } from "./job-store.js";
import { checkBackoff, DAY_MS, DEFAULT_POLICY, type Policy } from "./policy.js";

/** No `Date` can show a later time. */
const LAST_DATE = 8.64e15;
const MILLION = 1_000_000;
const MIN_LEASE_MS = 500;
const STORED_ID = new RegExp(String.raw`^[ -~\x80-\ud7ff\ue000-\u{10ffff}]{1,${LIMITS.idCharacters}}$`, "u");
const JOB_FIELDS = [
  "id",
  "delayMs",
  "at",
  "group",
  "priority",
  "replace",
  "deduplicateMs",
  "maxAttempts",
  "transaction",
];
const WORK_FIELDS = [
  "concurrency",
  "globalConcurrency",
  "rateLimit",
  "deadlineMs",
  "leaseMs",
  "keepMs",
  "keepFailedMs",
  "maxAttempts",
  "backoffMs",
  "onFailure",
  "strict",
];

/** In the order in which listings show them. */
export const JOB_STATES: readonly JobState[] = ["failed", "running", "waiting", "cancelled", "done"];

export type Handler = JobHandler<unknown, ReturningStore["transaction"]>;
/** A queue as its calls know it. */
export type NamedQueue = { readonly name: string; readonly schema?: Schema | undefined };
export type Task = {
  queue: string;
  schema: Schema | undefined;
  handler: Handler;
  policy: Policy;
  skipDelays?: boolean;
};

export function checkQueue(queue: unknown): string {
  return checkName(queue, "queue");
}

export { isUploadQueue };

/** Operators may read and pause such a queue, but must not lose or hasten a deletion. */
export function refuseForUploads(queue: string, action: string): void {
  if (!isUploadQueue(queue)) return;
  const detail = `the queue ${queue} belongs to app.uploads(), and deletes files that no row refers to. Its jobs cannot be ${action}. Nothing was changed`;
  throw new AyesError("invalid", detail, {
    next: "pause the queue to stop the deletions. A deletion that has failed can be run again. One that has failed, is due or was requested can be removed by its id",
  });
}

/** Accepts the name of a queue, or the result of `queue()`. */
export function namedQueue(queue: unknown): NamedQueue {
  const isQueue = typeof queue === "object" && queue !== null && "name" in queue && "drain" in queue;
  return isQueue ? (queue as NamedQueue) : { name: checkQueue(queue) };
}

/** Checks the id of an existing job. SQL can have stored an id that `send` refuses, and such a job must stay within reach. */
export function checkJobId(id: unknown): string {
  return typeof id === "string" && STORED_ID.test(id) ? id : checkId(id, "the id of a job");
}

/**
 * Validates the data of a new job, and returns a promise only if the schema does. The job stores what was sent and not what the schema
 * makes of it, because the worker parses the data, and a transformation must not run twice.
 */
export function requireValidData({ name, schema }: NamedQueue, data: unknown): Promise<unknown> | undefined {
  if (!schema) return undefined;
  const subject = (): string => `the data of the job for queue ${name}`;
  // The worker will parse the stored form of the data, which is null for a job without data.
  const answer = schema["~standard"].validate(decodePayload(encodePayload(data ?? null, "the job's data")));
  if (answer instanceof Promise) return handled(answer.then((settled) => parsedBy(settled, subject)));
  parsedBy(answer, subject);
  return undefined;
}

export function checkNewJob(queue: string, data: unknown = null, options: unknown = {}): NewJob {
  refuseForUploads(queue, "sent");
  const {
    id,
    group,
    delayMs,
    at,
    priority = 0,
    replace = false,
    deduplicateMs,
    maxAttempts,
  } = checkJobOptions(options);
  if (delayMs !== undefined && at !== undefined) {
    throw new AyesError("invalid", "the job has both delayMs and at. Use only one of them");
  }
  if (typeof replace !== "boolean") throw mustBe("replace", "true or false", replace);
  if (deduplicateMs !== undefined && id === undefined) {
    throw new AyesError("invalid", "deduplicateMs requires the option id, by which duplicates are recognized");
  }
  if (replace && id === undefined) {
    throw new AyesError("invalid", "replace requires the option id, which names the job to replace");
  }
  return {
    queue,
    id: id === undefined ? newId() : checkId(id, "the id of a job"),
    isNamed: id !== undefined,
    replace,
    data: encodePayload(data, "the job's data"),
    priority: checkPriority(priority),
    group: group === undefined ? undefined : checkId(group, "the group of a job"),
    delayMs: delayMs === undefined ? undefined : checkDuration(delayMs, "delayMs"),
    at: at === undefined ? undefined : checkTime(at),
    deduplicateMs: deduplicateMs === undefined ? undefined : checkMs(deduplicateMs, "deduplicateMs", 0, LIMITS.ttlMs),
    maxAttempts: checkOwnAttempts(maxAttempts),
  };
}

function checkPriority(priority: unknown): number {
  return checkInteger(priority, "priority", -(2 ** 31), 2 ** 31 - 1);
}

function checkOwnAttempts(maxAttempts: unknown): number | undefined {
  return maxAttempts === undefined ? undefined : checkInteger(maxAttempts, "maxAttempts", 1, MILLION);
}

/** A duration that is computed from a date can be fractional, or lie in the past. */
export function checkDuration(ms: unknown, name: string): number {
  return checkInteger(typeof ms === "number" ? Math.max(0, Math.ceil(ms)) : ms, name, 0, LIMITS.ttlMs);
}

/** Other queues take retry options when a job is sent, so that mistake gets a message of its own. */
function checkJobOptions(options: unknown): Record<string, unknown> {
  const record = requireObject(options, "the options of a job");
  const misplaced = WORK_FIELDS.find((field) => record[field] !== undefined && !JOB_FIELDS.includes(field));
  if (misplaced) {
    const advice = `Pass it to work(handler, { ${misplaced} }) instead`;
    throw new AyesError("invalid", `${misplaced} is an option of a worker, not of a job. ${advice}`);
  }
  return requireObject(record, "the options of a job", JOB_FIELDS);
}

function checkTime(at: unknown): number {
  if (!(at instanceof Date) && typeof at !== "number") throw mustBe("at", "a Date, or milliseconds since 1970", at);
  return refuseSeconds(checkInteger(Math.ceil(Number(at)), "at", 0, LAST_DATE), "at");
}

/** `name` is undefined for the unnamed schedule of a queue. */
export type ScheduleName = { queue: string; name: string | undefined };
/** The options with which a schedule sends its jobs. */
export type ScheduledOptions = { priority?: number; maxAttempts?: number };
export type ScheduleRequest = ScheduleName & {
  pattern: string;
  timeZone: string;
  data: Value;
  sending: ScheduledOptions;
};

/** Checks the arguments of `schedule` and copies its data. The cron library checks the pattern and the name of the zone later. */
export function checkSchedule(queue: string, pattern: unknown, options: unknown = {}): ScheduleRequest {
  refuseForUploads(queue, "scheduled");
  const record = requireObject(options, "the options", ["name", "timeZone", "data", "priority", "maxAttempts"]);
  if (typeof pattern !== "string") throw mustBe("the cron pattern", "a string", pattern);
  // An unset environment variable often arrives as "" or null.
  const timeZone = record.timeZone || "UTC";
  if (typeof timeZone !== "string") throw mustBe("timeZone", 'a name such as "Europe/Berlin"', timeZone);
  const data = withTags(record.data ?? null, "the schedule's data");
  const { priority = 0, maxAttempts } = record;
  const sending = compact({
    priority: checkPriority(priority) || undefined,
    maxAttempts: checkOwnAttempts(maxAttempts),
  });
  return { ...checkScheduleName(queue, { name: record.name }), pattern, timeZone, data, sending };
}

export function checkScheduleName(queue: string, options: unknown): ScheduleName {
  // `queues.map(app.unschedule)` passes an index. A bare name must not remove the unnamed schedule.
  const given = typeof options === "number" ? {} : (options ?? {});
  const { name } = requireObject(given, "the options", ["name"]);
  return { queue, name: name === undefined ? undefined : checkName(name, "schedule") };
}

export function checkWork({ name, schema }: NamedQueue, handler: unknown, options: unknown = {}): Task {
  refuseForUploads(name, "claimed by a worker");
  if (typeof handler !== "function") {
    const usage =
      "The signature is work(queue, handler, options) or queue.work(handler, options), and the handler receives one job at a time";
    throw new AyesError("invalid", `the handler must be a function, not ${describe(handler)}. ${usage}`);
  }
  const policy = { ...checkPolicy(options), onFailure: checkOnFailure(Object(options).onFailure, name) };
  return { queue: name, schema, handler: handler as Handler, policy };
}

export function checkOnFailure(target: unknown, queue: unknown): string | undefined {
  if (target === undefined) return undefined;
  if (typeof target !== "string" && !("drain" in Object(target)))
    throw mustBe("onFailure", "a queue or its name", target);
  const { name } = namedQueue(target);
  if (name !== queue) return name;
  throw new AyesError(
    "invalid",
    `onFailure must be another queue than ${name}, or each failed notice would send the next one`,
  );
}

export function checkDrain(queue: NamedQueue, handler: unknown, options: unknown = {}): Task {
  const { skipDelays = false, ...others } = requireObject(options, "the options");
  if (typeof skipDelays !== "boolean") throw mustBe("skipDelays", "true or false", skipDelays);
  return { ...checkWork(queue, handler, others), skipDelays };
}

export function checkPolicy(options: unknown): Policy {
  const current = requireObject(options, "the options");
  if (current.retryLimit !== undefined) {
    throw new AyesError(
      "invalid",
      'unknown field "retryLimit" in the options. Use maxAttempts, which also counts the first attempt',
    );
  }
  requireFields(current, WORK_FIELDS, "the options");
  const { globalConcurrency, rateLimit, backoffMs = DEFAULT_POLICY.backoffMs, strict = true } = current;
  if (strict !== true) {
    const next = "remove the option. To repeat a failed step before its fallback, give that step the option retry";
    throw new AyesError("invalid", "strict must be true, because every new saga is strict. No job was run", { next });
  }
  const integer = (
    name: Exclude<keyof Policy, "rateLimit" | "backoffMs" | "hasOwnBackoff" | "onFailure">,
    least: number,
    most: number,
  ): number => {
    const check = name.endsWith("Ms") ? checkMs : checkInteger;
    return check(current[name] === undefined ? DEFAULT_POLICY[name] : current[name], name, least, most);
  };
  return {
    concurrency: integer("concurrency", 1, 1000),
    globalConcurrency: globalConcurrency === undefined ? undefined : integer("globalConcurrency", 1, MILLION),
    rateLimit: rateLimit === undefined ? undefined : checkRateLimit(rateLimit),
    deadlineMs: integer("deadlineMs", 1, DAY_MS),
    leaseMs: integer("leaseMs", MIN_LEASE_MS, DAY_MS),
    keepMs: integer("keepMs", 0, LIMITS.ttlMs),
    keepFailedMs: current.keepFailedMs === undefined ? undefined : integer("keepFailedMs", 0, LIMITS.ttlMs),
    maxAttempts: integer("maxAttempts", 1, MILLION),
    backoffMs: checkBackoff(backoffMs, "backoffMs"),
    hasOwnBackoff: typeof current.backoffMs === "function",
  };
}

function checkRateLimit(rateLimit: unknown): RateLimit {
  const { max, perMs } = requireObject(rateLimit, "rateLimit", ["max", "perMs"]);
  return {
    max: checkInteger(max, "rateLimit.max", 1, MILLION),
    perMs: checkMs(perMs, "rateLimit.perMs", 1, DAY_MS),
  };
}

export function checkReopen(reopen: unknown): string[] | undefined {
  if (reopen === undefined) return undefined;
  if (Array.isArray(reopen) && [...reopen].every((name) => typeof name === "string")) return [...reopen];
  throw mustBe("reopen", "an array with the names of steps", reopen);
}

/** `ids.map(queue.cancel)` passes an index, so only an object counts as options. */
export function requireNoOptions(call: string, options: unknown): void {
  if (typeof options !== "object" || Object.values(options ?? {}).every((value) => value === undefined)) return;
  const detail = `queue.${call}() takes no options${call === "retry" ? " except reopen" : ""}, and cannot be part of your own transaction. The job was not changed`;
  const next =
    call === "cancel"
      ? "call it after your commit, or use t.cancel() in a transaction function"
      : "call it after your commit";
  throw new AyesError("invalid", detail, { next });
}

/** Returns the deadline of a `close()`. It refuses no other argument, because applications pass `close` itself as a listener. */
export function checkClose(options: unknown): number | undefined {
  if (Object(options) === options && Object.getPrototypeOf(options) === Object.prototype)
    requireOptions("close", Object(options), { deadlineMs: "checked" });
  const { deadlineMs } = Object(options) as CloseOptions;
  return deadlineMs === undefined ? undefined : checkMs(deadlineMs, "deadlineMs", 0, DAY_MS);
}

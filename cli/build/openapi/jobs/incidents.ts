/** Describes the routes for incidents in queues. */

import { z } from "@hono/zod-openapi";
import { WAITING_KINDS } from "../../../../runtime/addons/jobs/job-store.js";
import { BULK_ACTIONS } from "../../../../runtime/addons/jobs/selection/summary.js";
import { JOB_STATES } from "../../../../runtime/addons/jobs/validation.js";
import { LIMITS } from "../../../../runtime/api/limits.js";
import { BAD, DOWN, json, LATE, type Operations, Problem } from "../schemas.js";
import { FollowedFailures, Matching, Queue, QueuePath, Time } from "./schemas.js";

const Bulk = z.object({
  queue: Queue,
  action: z.enum(BULK_ACTIONS),
  filter: Matching.extend({ state: z.enum([...JOB_STATES, ...WAITING_KINDS]) })
    .partial()
    .optional()
    .describe("Default: all jobs to which the action applies."),
  dryRun: z.boolean().optional().describe("Counts the jobs, and changes nothing."),
  asOf: z
    .int()
    .min(0)
    .optional()
    .describe("From an earlier response. Jobs that were sent or have failed since then are left out."),
  counted: z.array(z.string()).optional().describe("From a dry run, up to 40,000 at a time. No other job is changed."),
  deadlineMs: z
    .int()
    .min(1)
    .max(LIMITS.deadlineMs)
    .optional()
    .describe("Starts no further batch this long after the first one."),
});
const BulkResult = z.object({
  count: z.int(),
  isComplete: z.boolean().describe("False if `deadlineMs` has stopped the action. Repeat the request with `asOf`."),
  asOf: Time.optional(),
  counted: z.array(z.string()).optional().describe("After a dry run: a fingerprint of each job that was counted."),
  failures: FollowedFailures,
});
const IsPartial = z.boolean().describe("Whether the queue has more jobs than were examined.");
const Causes = z.object({
  causes: z.array(
    z.object({ cause: z.string(), state: z.enum(["failed", "waiting"]), count: z.int(), firstAt: Time, lastAt: Time }),
  ),
  others: z.int().describe("The jobs whose causes are too rare to be listed."),
  isPartial: IsPartial,
});
const Activity = z.object({
  minutes: z.array(z.object({ endsAt: Time, done: z.int().nullable(), failures: z.int() })),
  recent: z
    .object({ done: z.int(), failures: z.int() })
    .describe("The last five minutes, as far as they were examined."),
  commonest: z.object({ cause: z.string(), since: Time }).optional().describe("Among the jobs that will be retried."),
  isPartial: IsPartial,
});

const READ = { ...BAD, ...DOWN, ...LATE };
const CHANGED = { 409: json(Problem, "A commit was aborted. The request can be repeated."), ...READ };

export const incidentOperations: Operations = {
  readFailureCauses: {
    summary: "Group the failures in a queue by cause",
    request: { params: QueuePath },
    responses: { 200: json(Causes, "The 20 commonest causes in each state, newest first."), ...READ },
  },
  readQueueActivity: {
    summary: "Count the completions and failed attempts of the last half hour",
    request: { params: QueuePath },
    responses: { 200: json(Activity, "The counts for each minute, from the jobs that are still kept."), ...READ },
  },
  pauseQueue: {
    summary: "Pause a queue",
    request: { params: QueuePath },
    responses: { 200: json(z.object({ paused: Queue }), "No further job is claimed."), ...CHANGED },
  },
  resumeQueue: {
    summary: "Resume a paused queue",
    request: { params: QueuePath },
    responses: { 200: json(z.object({ resumed: Queue }), "The queue is not paused."), ...CHANGED },
  },
  changeJobs: {
    summary: "Retry, run, cancel or remove all jobs that match a filter",
    description: "The action commits in batches. It stops when the client disconnects, and it can be repeated.",
    request: { body: json(Bulk, "The action and its jobs.") },
    responses: { 200: json(BulkResult, "The number of jobs that were changed."), ...CHANGED },
  },
};

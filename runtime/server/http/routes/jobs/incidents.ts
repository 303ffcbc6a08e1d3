/** Routes for an incident: what fails in a queue, pausing that queue, and changing many of its jobs. */

import { z } from "@hono/zod-openapi";
import { LIMITS } from "../../../../api/limits.js";
import { BulkRun } from "../../../../jobs/bulk-actions.js";
import { WAITING_KINDS } from "../../../../jobs/job-store.js";
import { jobsIn } from "../../../../jobs/jobs.js";
import { activityOf, causesOf } from "../../../../jobs/observability/failures.js";
import { BULK_ACTIONS } from "../../../../jobs/selection/summary.js";
import { checkQueue, JOB_STATES } from "../../../../jobs/validation.js";
import { checkChoice, mustBe } from "../../../../validation/expectations.js";
import { checkInteger } from "../../../../validation/numbers.js";
import { ok } from "../../protocol/answers.js";
import { queryOf, readObject } from "../../protocol/request.js";
import { fromQuery, type Route } from "../../route.js";
import { BAD, DOWN, json, LATE, Problem } from "../../schemas.js";
import { disconnectOf, Matching, Queue, QueuePath, Time } from "./requests.js";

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

export const incidentRoutes: readonly Route[] = [
  {
    operationId: "readFailureCauses",
    method: "get",
    path: "/v1/causes/{queue}",
    summary: "Group the failures in a queue by cause",
    request: { params: QueuePath },
    responses: { 200: json(Causes, "The 20 commonest causes in each state, newest first."), ...READ },
    answer: fromQuery([], (_, { cluster }, queue) => causesOf(jobsIn(cluster).store.reader, checkQueue(queue))),
  },
  {
    operationId: "readQueueActivity",
    method: "get",
    path: "/v1/activity/{queue}",
    summary: "Count the completions and failed attempts of the last half hour",
    request: { params: QueuePath },
    responses: { 200: json(Activity, "The counts for each minute, from the jobs that are still kept."), ...READ },
    answer: fromQuery([], (_, { cluster }, queue) => activityOf(jobsIn(cluster).store.reader, checkQueue(queue))),
  },
  {
    operationId: "pauseQueue",
    method: "put",
    path: "/v1/pauses/{queue}",
    summary: "Pause a queue",
    request: { params: QueuePath },
    responses: { 200: json(z.object({ paused: Queue }), "No further job is claimed."), ...CHANGED },
    answer: fromQuery([], async (_, { cluster }, queue) => {
      await cluster.queue(queue).pause();
      return { paused: queue };
    }),
  },
  {
    operationId: "resumeQueue",
    method: "delete",
    path: "/v1/pauses/{queue}",
    summary: "Resume a paused queue",
    request: { params: QueuePath },
    responses: { 200: json(z.object({ resumed: Queue }), "The queue is not paused."), ...CHANGED },
    answer: fromQuery([], async (_, { cluster }, queue) => {
      await cluster.queue(queue).resume();
      return { resumed: queue };
    }),
  },
  {
    operationId: "changeJobs",
    method: "post",
    path: "/v1/bulk-actions",
    summary: "Retry, run, cancel or remove all jobs that match a filter",
    description: "The action commits in batches. It stops when the client disconnects, and it can be repeated.",
    request: { body: json(Bulk, "The action and its jobs.") },
    responses: { 200: json(BulkResult, "The number of jobs that were changed."), ...CHANGED },
    async answer(request, { cluster }) {
      // A filter in the query would otherwise be ignored, and all jobs would be changed.
      queryOf(request, []);
      const {
        queue,
        action,
        filter,
        dryRun = false,
        asOf,
        deadlineMs,
      } = await readObject(request, Object.keys(Bulk.shape));
      if (typeof dryRun !== "boolean") throw mustBe("dryRun", "true or false", dryRun);
      const limitMs =
        deadlineMs === undefined
          ? Number.POSITIVE_INFINITY
          : checkInteger(deadlineMs, "deadlineMs", 1, LIMITS.deadlineMs);
      const bulk = new BulkRun(jobsIn(cluster), queue, checkChoice(action, BULK_ACTIONS, "action"), filter);
      if (asOf !== undefined) bulk.asOf = checkInteger(asOf, "asOf", 0, Number.MAX_SAFE_INTEGER);
      if (dryRun) return ok({ count: await bulk.count(), isComplete: true, asOf: bulk.asOf });
      const signal = disconnectOf(request);
      let deadline = 0;
      const isComplete = await bulk.run(() => {
        // Each request must change something, however long it has to search for the first job.
        if (bulk.changed === 0) deadline = performance.now() + limitMs;
        return signal.aborted || (bulk.changed > 0 && performance.now() > deadline);
      });
      return ok({ count: bulk.changed, isComplete, asOf: bulk.asOf });
    },
  },
];

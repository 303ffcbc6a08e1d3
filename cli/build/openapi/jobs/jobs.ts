/** Describes the routes for jobs. */

import { z } from "@hono/zod-openapi";
import { WAITING_KINDS } from "../../../../runtime/addons/jobs/job-store.js";
import { DEFAULT_RESULT_MS } from "../../../../runtime/addons/jobs/policy.js";
import { MAX_WAIT_MS } from "../../../../runtime/addons/jobs/tickets.js";
import { JOB_STATES } from "../../../../runtime/addons/jobs/validation.js";
import { LIMITS } from "../../../../runtime/api/limits.js";
import {
  BAD,
  Bytes,
  DOWN,
  Id,
  IdempotencyKey,
  Json,
  json,
  LARGE,
  LATE,
  Limit,
  type Operations,
  Problem,
  WRITTEN,
} from "../schemas.js";
import {
  Counts,
  FollowedFailures,
  Job,
  JobId,
  Matching,
  Queue,
  QueueOverview,
  QueuePath,
  QueueStatus,
  Result,
  Time,
} from "./schemas.js";

const Sent = z
  .object({
    data: Json,
    bytes: Bytes,
    id: Id.describe(
      "An idempotency key. The same id creates no second job within a day, or while the first job is unfinished.",
    ),
    delayMs: z.int().min(0).max(LIMITS.ttlMs),
    at: z.int().describe("When the job is due, in milliseconds since the Unix epoch. An alternative to delayMs."),
    group: z.string().describe("Jobs in the same group run one at a time, in order."),
    priority: z.int32().describe("Jobs with a higher priority are claimed first. Default: 0."),
    deduplicateMs: z.int().min(0).max(LIMITS.ttlMs).describe("How long `id` stays taken. Default: one day."),
    maxAttempts: z.int().min(1).max(1_000_000).describe("Overrides the setting of the worker."),
    replace: z
      .boolean()
      .describe(
        "Requires `id`. A waiting or failed job with that id gets the new data, time and priority. " +
          "A running or finished job is followed by a new job.",
      ),
  })
  .partial()
  .openapi("SentJob");
const State = z.enum([...JOB_STATES, "all"]).describe("Default: failed, running and waiting jobs.");
const ListedState = z
  .enum([...JOB_STATES, ...WAITING_KINDS, "all"])
  .describe(
    "Default: failed, running and waiting jobs. Without `id`, ready, delayed and retrying select some waiting jobs.",
  );
const Event = z.object({
  queue: Queue,
  id: JobId,
  name: z.string().meta({ description: "The name that the job passes to waitFor().", example: "review" }),
  value: Json.optional().describe("Default: null."),
  bytes: Bytes.optional(),
});
const Offset = z.int().min(0).describe("The number of jobs to skip. It requires a single `state`.");
const View = z
  .enum(["brief"])
  .describe(
    "Returns `preview` instead of the data and the result, and only the latest error. New dead letters come first.",
  );
const Listing = z
  .object({ limit: Limit, id: JobId, state: ListedState, offset: Offset, ...Matching.shape, view: View })
  .partial();
const Wait = z.int().min(1).max(MAX_WAIT_MS).describe(`How long to wait. Default: ${DEFAULT_RESULT_MS}.`);

const MISSING = { 404: json(Problem, "The job does not exist, or is in another state.") };
const READ = { ...BAD, ...DOWN, ...LATE };
const CHANGED = { ...MISSING, 409: json(Problem, "Aborted. The job was not changed."), ...READ };

export const jobOperations: Operations = {
  readQueues: {
    summary: "List job queues",
    responses: {
      200: json(z.object({ queues: z.array(QueueStatus) }), "The queues that have unfinished jobs or a schedule."),
      ...READ,
    },
  },
  readQueueStatistics: {
    summary: "List all job queues with their throughput and waiting time, or find a job",
    request: {
      query: z.object({ job: JobId.optional().describe("Lists only the queues that have a job with this id.") }),
    },
    responses: {
      200: json(z.object({ queues: z.array(QueueOverview) }), "The queues that have a schedule or a job in any state."),
      ...READ,
    },
  },
  readJobs: {
    summary: "List the jobs in a queue, or get one job",
    description:
      "Without `state`, the response has summaries of the unfinished jobs, up to `limit` of each state, and the schedules. " +
      "With `state`, it has everything that is stored about each job, including its data, result and errors.",
    request: {
      params: QueuePath,
      query: Listing,
    },
    responses: {
      200: json(
        z.object({ jobs: z.array(Job), now: Time.optional().describe("With `state`, the server's time of the read.") }),
        "The jobs, failed ones first. With `id`, that job with its data.",
      ),
      ...MISSING,
      ...READ,
    },
  },
  sendJob: {
    summary: "Send a job",
    request: { params: QueuePath, headers: IdempotencyKey, body: json(Sent, "The job's data and options.") },
    responses: { ...WRITTEN, ...BAD, ...LARGE },
  },
  removeJob: {
    summary: "Remove a job",
    request: { params: QueuePath, query: z.object({ id: JobId, state: State.optional() }) },
    responses: { 200: json(z.object({ removed: JobId }), "The job was removed without a record."), ...CHANGED },
  },
  countJobs: {
    summary: "Count the jobs in a queue by state",
    request: { params: QueuePath },
    responses: { 200: json(Counts, "`waiting` is the sum of `ready`, `delayed` and `retrying`."), ...READ },
  },
  readJobResult: {
    summary: "Wait for the result of a job",
    request: { params: QueuePath, query: z.object({ id: JobId, deadlineMs: Wait.optional() }) },
    responses: {
      200: json(Result.extend({ id: JobId }), "The job is done. `result` is absent if the job has no result."),
      404: json(Problem, "The job does not exist, or its `keepMs` has passed."),
      409: json(Problem, "The job was dead-lettered (`job-failed`) or cancelled (`job-cancelled`)."),
      ...READ,
      504: json(Problem, "The job has not finished in time. It is not cancelled, and the request can be repeated."),
    },
  },
  cancelJob: {
    summary: "Cancel a waiting, running or failed job",
    request: { body: json(z.object({ queue: Queue, id: JobId }), "The job.") },
    responses: { 200: json(z.object({ cancelled: JobId }), "The job was cancelled."), ...CHANGED },
  },
  retryJobs: {
    summary: "Retry failed (dead-lettered) jobs",
    request: {
      body: json(
        z.object({
          queue: Queue,
          id: JobId.optional(),
          reopen: z
            .array(z.string())
            .optional()
            .describe(
              "With `id`: steps that run again although their failures are final. An empty list retries a saga although its last retry has changed nothing.",
            ),
          dryRun: z.boolean().optional().describe("With `id`: describes the retry, and changes nothing."),
        }),
        "The queue. With `id`, only that job is retried.",
      ),
    },
    responses: {
      200: json(z.object({ retried: z.int(), failures: FollowedFailures }), "The number of jobs that will be retried."),
      ...CHANGED,
    },
  },
  runJobNow: {
    summary: "Run a delayed or retrying job now",
    request: {
      body: json(z.object({ queue: Queue, id: JobId }), "The job. A suspended saga replays, and skips no wait."),
    },
    responses: { 200: json(z.object({ due: JobId }), "The job is due."), ...CHANGED },
  },
  notifyJob: {
    summary: "Send an event to a saga",
    request: { body: json(Event, "The job and the event. An event that comes before waitFor() is kept.") },
    responses: { 200: json(z.object({ notified: JobId }), "The event is stored."), ...CHANGED, ...LARGE },
  },
};

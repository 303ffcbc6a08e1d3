/** Routes that send jobs, inspect them, wait for their results, notify them, and run, cancel, retry or remove them. */

import { z } from "@hono/zod-openapi";
import { AyesError } from "../../../../api/errors.js";
import type { SendOptions } from "../../../../api/jobs.js";
import { LIMITS } from "../../../../api/limits.js";
import {
  awaitResult,
  cancel,
  jobBody,
  jobOf,
  listing,
  notify,
  queuesOf,
  remove,
  retry,
  runNow,
} from "../../../../jobs/inspection.js";
import { WAITING_KINDS } from "../../../../jobs/job-store.js";
import { overviewOf } from "../../../../jobs/overview.js";
import { DEFAULT_RESULT_MS } from "../../../../jobs/policy.js";
import { FILTER_FIELDS } from "../../../../jobs/selection/filter.js";
import { MAX_WAIT_MS } from "../../../../jobs/tickets.js";
import { JOB_STATES } from "../../../../jobs/validation.js";
import { checkChoice } from "../../../../validation/expectations.js";
import { checkInteger } from "../../../../validation/numbers.js";
import { answerToResult, ok } from "../../protocol/answers.js";
import { BODY_BYTES } from "../../protocol/body.js";
import { numberOf, queryOf, readObject } from "../../protocol/request.js";
import { fromBody, fromQuery, type Route } from "../../route.js";
import { BAD, Bytes, DOWN, Id, Json, json, LARGE, LATE, Limit, Problem, WRITTEN } from "../../schemas.js";
import { disconnectOf, JobId, Matching, Queue, QueuePath, Time, valueIn } from "./requests.js";
import { Counts, Job, QueueOverview, QueueStatus, Result } from "./schemas.js";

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
const SENT_FIELDS = Object.keys(Sent.shape);
const ADVICE = "read its errors with GET /v1/jobs/{queue}?id=ID&state=all, and retry it with POST /v1/retries";

export const jobRoutes: readonly Route[] = [
  {
    operationId: "readQueues",
    method: "get",
    path: "/v1/jobs",
    summary: "List job queues",
    responses: {
      200: json(z.object({ queues: z.array(QueueStatus) }), "The queues that have unfinished jobs or a schedule."),
      ...READ,
    },
    answer: fromQuery([], async (_, { cluster }) => ({ queues: await queuesOf(cluster) })),
  },
  {
    operationId: "readQueueStatistics",
    method: "get",
    path: "/v1/queues",
    summary: "List all job queues with their throughput and waiting time, or find a job",
    request: {
      query: z.object({ job: JobId.optional().describe("Lists only the queues that have a job with this id.") }),
    },
    responses: {
      200: json(z.object({ queues: z.array(QueueOverview) }), "The queues that have a schedule or a job in any state."),
      ...READ,
    },
    answer: fromQuery(["job"], async ({ job }, { cluster }) => ({ queues: await overviewOf(cluster, job) })),
  },
  {
    operationId: "readJobs",
    method: "get",
    path: "/v1/jobs/{queue}",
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
    answer: fromQuery(Object.keys(Listing.shape), async ({ limit, id, state, ...paging }, { cluster }, queue) => {
      const time = state === undefined ? {} : { now: Date.now() };
      if (id === undefined) {
        const { offset, view, ...filter } = paging;
        const isBrief = view !== undefined && checkChoice(view, View.options, "view") === "brief";
        const jobs = await listing(cluster, queue, {
          state,
          ...filter,
          isBrief,
          limit: numberOf(limit),
          offset: numberOf(offset),
        });
        return { jobs: jobs.map(jobBody), ...time };
      }
      const [extra] = Object.keys(paging);
      if (extra) throw new AyesError("invalid", `the parameters id and ${extra} cannot be used together`);
      return { jobs: [jobBody(await jobOf(cluster, queue, id, state))], ...time };
    }),
  },
  {
    operationId: "sendJob",
    method: "post",
    path: "/v1/jobs/{queue}",
    summary: "Send a job",
    request: { params: QueuePath, body: json(Sent, "The job's data and options.") },
    responses: { ...WRITTEN, ...BAD, ...LARGE },
    async answer(request, { cluster }, queue) {
      const { data, bytes, ...options } = await readObject(request, SENT_FIELDS, BODY_BYTES.value);
      const value = valueIn({ data, bytes }, "data", "bytes") ?? null;
      const { attempts: _, ...sent } = await cluster.send(queue, value, options as SendOptions);
      if (sent.outcome !== "committed") return answerToResult(sent as never);
      return ok({ outcome: sent.outcome, txn: sent.txn, id: sent.value });
    },
  },
  {
    operationId: "removeJob",
    method: "delete",
    path: "/v1/jobs/{queue}",
    summary: "Remove a job",
    request: { params: QueuePath, query: z.object({ id: JobId, state: State.optional() }) },
    responses: { 200: json(z.object({ removed: JobId }), "The job was removed without a record."), ...CHANGED },
    answer: fromQuery(["id", "state"], async ({ id, state }, { cluster }, queue) => {
      await remove(cluster, queue, id, state);
      return { removed: id };
    }),
  },
  {
    operationId: "countJobs",
    method: "get",
    path: "/v1/counts/{queue}",
    summary: "Count the jobs in a queue by state",
    request: { params: QueuePath },
    responses: { 200: json(Counts, "`waiting` is the sum of `ready`, `delayed` and `retrying`."), ...READ },
    answer: fromQuery([], (_, { cluster }, queue) => cluster.queue(queue).counts()),
  },
  {
    operationId: "readJobResult",
    method: "get",
    path: "/v1/results/{queue}",
    summary: "Wait for the result of a job",
    request: { params: QueuePath, query: z.object({ id: JobId, deadlineMs: Wait.optional() }) },
    responses: {
      200: json(Result.extend({ id: JobId }), "The job is done. `result` is absent if the job has no result."),
      404: json(Problem, "The job does not exist, or its `keepMs` has passed."),
      409: json(Problem, "The job was dead-lettered (`job-failed`) or cancelled (`job-cancelled`)."),
      ...READ,
      504: json(Problem, "The job has not finished in time. It is not cancelled, and the request can be repeated."),
    },
    async answer(request, { cluster }, queue) {
      const { id = "", deadlineMs: given } = queryOf(request, ["id", "deadlineMs"]);
      const deadlineMs = checkInteger(numberOf(given) ?? DEFAULT_RESULT_MS, "deadlineMs", 1, MAX_WAIT_MS);
      const waiting = { deadlineMs, advice: ADVICE, signal: disconnectOf(request) };
      return ok(jobBody({ id, result: await awaitResult(cluster, queue, id, waiting) }));
    },
  },
  {
    operationId: "cancelJob",
    method: "post",
    path: "/v1/cancellations",
    summary: "Cancel a waiting, running or failed job",
    request: { body: json(z.object({ queue: Queue, id: JobId }), "The job.") },
    responses: { 200: json(z.object({ cancelled: JobId }), "The job was cancelled."), ...CHANGED },
    answer: fromBody(["queue", "id"], async ({ queue, id }, { cluster }) => {
      await cancel(cluster, queue, id);
      return { cancelled: id };
    }),
  },
  {
    operationId: "retryJobs",
    method: "post",
    path: "/v1/retries",
    summary: "Retry failed (dead-lettered) jobs",
    request: {
      body: json(z.object({ queue: Queue, id: JobId.optional() }), "The queue. With `id`, only that job is retried."),
    },
    responses: { 200: json(z.object({ retried: z.int() }), "The number of jobs that will be retried."), ...CHANGED },
    async answer(request, { cluster }) {
      const misplaced = FILTER_FIELDS.find((name) => request.req.query(name) !== undefined);
      if (misplaced)
        throw new AyesError("invalid", `this route has no parameter ${misplaced}. Nothing was changed`, {
          next: "use POST /v1/bulk-actions",
        });
      const { queue, id } = await readObject(request, ["queue", "id"]);
      return ok({ retried: await retry(cluster, queue, id) });
    },
  },
  {
    operationId: "runJobNow",
    method: "post",
    path: "/v1/runs",
    summary: "Run a delayed or retrying job now",
    request: {
      body: json(z.object({ queue: Queue, id: JobId }), "The job. A suspended saga replays, and skips no wait."),
    },
    responses: { 200: json(z.object({ due: JobId }), "The job is due."), ...CHANGED },
    answer: fromBody(["queue", "id"], async ({ queue, id }, { cluster }) => {
      await runNow(cluster, queue, id);
      return { due: id };
    }),
  },
  {
    operationId: "notifyJob",
    method: "post",
    path: "/v1/events",
    summary: "Send an event to a saga",
    request: { body: json(Event, "The job and the event. An event that comes before waitFor() is kept.") },
    responses: { 200: json(z.object({ notified: JobId }), "The event is stored."), ...CHANGED, ...LARGE },
    async answer(request, { cluster }) {
      const body = await readObject(request, Object.keys(Event.shape), BODY_BYTES.value);
      await notify(cluster, body.queue, body.id, body.name, valueIn(body, "value", "bytes"));
      return ok({ notified: body.id });
    },
  },
];

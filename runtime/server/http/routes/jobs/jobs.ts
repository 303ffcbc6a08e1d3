/** Routes that send jobs, inspect them, wait for their results, notify them, and run, cancel, retry or remove them. */

import {
  awaitResult,
  cancel,
  jobBody,
  jobOf,
  listing,
  notify,
  previewRetry,
  queuesOf,
  remove,
  retry,
  runNow,
} from "../../../../addons/jobs/inspection.js";
import { WAITING_KINDS } from "../../../../addons/jobs/job-store.js";
import { overviewOf } from "../../../../addons/jobs/overview.js";
import { DEFAULT_RESULT_MS } from "../../../../addons/jobs/policy.js";
import { MAX_WAIT_MS } from "../../../../addons/jobs/tickets.js";
import { JOB_STATES } from "../../../../addons/jobs/validation.js";
import { AyesError } from "../../../../api/errors.js";
import { LIMITS } from "../../../../api/limits.js";
import { checkChoice, mustBe } from "../../../../validation/expectations.js";
import { checkMs } from "../../../../validation/numbers.js";
import { answerToResult, ok } from "../../protocol/answers.js";
import { BODY_BYTES } from "../../protocol/body.js";
import { idempotencyKeyOf } from "../../protocol/idempotency-key.js";
import { numberOf } from "../../protocol/request.js";
import type { Route } from "../../route.js";
import * as s from "../../schema.js";
import { Bytes, COMMITTED, DURABLE, IDEMPOTENCY_KEY, Id, Json, LATE, Limit, Queue, WRITTEN } from "../schemas.js";
import { sendOnce } from "./keyed-sends.js";
import { disconnectOf, valueIn } from "./requests.js";
import * as shared from "./schemas.js";

const ADVICE = "read its errors with GET /v1/jobs/{queue}?id=ID&state=all, and retry it with POST /v1/retries";

const { ADDRESS, JobId } = shared;
const Sent = s.partial({
  ...shared.DATA,
  id: s.described(
    Id,
    "An idempotency key. The same id creates no second job within a day, or while the first job is unfinished.",
  ),
  delayMs: s.integer(undefined, 0, LIMITS.ttlMs),
  at: s.integer("When the job is due, in milliseconds since the Unix epoch. An alternative to delayMs."),
  group: s.text("Jobs in the same group run one at a time, in order."),
  priority: s.integer("Jobs with a higher priority are claimed first. Default: 0.", -(2 ** 31), 2 ** 31 - 1),
  deduplicateMs: s.integer("How long `id` stays taken. Default: one day.", 0, LIMITS.ttlMs),
  maxAttempts: s.integer("Overrides the setting of the worker.", 1, 1_000_000),
  replace: s.flag(
    "Requires `id`. A waiting or failed job with that id gets the new data, time and priority. A running or finished job is followed by a new job.",
  ),
});
const UNFINISHED = "Default: failed, running and waiting jobs.";
const Listing = s.partial({
  limit: Limit,
  id: JobId,
  state: s.choice(
    [...JOB_STATES, ...WAITING_KINDS, "all"],
    `${UNFINISHED} Without \`id\`, ready, delayed and retrying select some waiting jobs.`,
  ),
  offset: s.integer("The number of jobs to skip. It requires a single `state`.", 0),
  ...shared.MATCHING,
  view: s.choice(
    ["brief"],
    "Returns `preview` instead of the data and the result, and only the latest error. New dead letters come first.",
  ),
});
const Jobs = s.object({ jobs: s.list(shared.Job) }, { now: s.number("With `state`, the server's time of the read.") });
const Queues = s.object({ queues: s.list(s.object(shared.QUEUE_STATUS)) });
const Overviews = s.object({ queues: s.list(shared.QueueOverview) });
const Wait = s.integer(`How long to wait. Default: ${DEFAULT_RESULT_MS}.`, 1, MAX_WAIT_MS);
const RETRY_OPTIONS = {
  id: s.text("Retries only the job with this id."),
  reopen: s.list(
    s.text(),
    "With `id`: steps that run again although their failures are final. An empty list retries a saga although its last retry has changed nothing.",
  ),
  dryRun: s.flag("With `id`: describes the retry, and changes nothing."),
};
const Retried = s.object({ retried: s.integer() }, { failures: shared.FollowedFailures });
const MISSING = { 404: "The job does not exist, or is in another state.", ...LATE };
const CHANGED = { ...MISSING, 409: "Aborted. The job was not changed." };

export const jobRoutes: readonly Route[] = [
  {
    operationId: "readQueues",
    summary: "List job queues",
    method: "get",
    path: "/v1/jobs",
    responses: { 200: s.json(Queues, "The queues that have unfinished jobs or a schedule."), ...LATE },
    answer: async (_, { cluster }) => ok({ queues: await queuesOf(cluster) }),
  },
  {
    operationId: "readQueueStatistics",
    summary: "List all job queues with their throughput and waiting time, or find a job",
    method: "get",
    path: "/v1/queues",
    query: s.partial({ job: s.text("Lists only the queues that have a job with this id.") }),
    responses: { 200: s.json(Overviews, "The queues that have a schedule or a job in any state."), ...LATE },
    answer: async ({ query }, { cluster }) => ok({ queues: await overviewOf(cluster, query.job) }),
  },
  {
    operationId: "readJobs",
    summary: "List the jobs in a queue, or get one job",
    description:
      "Without `state`, the response has summaries of the unfinished jobs, up to `limit` of each state, and the schedules. " +
      "With `state`, it has everything that is stored about each job, including its data, result and errors.",
    method: "get",
    path: "/v1/jobs/{queue}",
    query: Listing,
    responses: { 200: s.json(Jobs, "The jobs, failed ones first. With `id`, that job with its data."), ...MISSING },
    async answer({ subject: queue, query: { limit, id, state, ...paging } }, { cluster }) {
      const time = state === undefined ? {} : { now: Date.now() };
      if (id === undefined) {
        const { offset, view, ...filter } = paging;
        const isBrief = view !== undefined && checkChoice(view, ["brief"], "view") === "brief";
        const asked = { state, ...filter, isBrief, limit: numberOf(limit), offset: numberOf(offset) };
        return ok({ jobs: (await listing(cluster, queue, asked)).map(jobBody), ...time });
      }
      const [extra] = Object.keys(paging);
      if (extra) throw new AyesError("invalid", `the parameters id and ${extra} cannot be used together`);
      return ok({ jobs: [jobBody(await jobOf(cluster, queue, id, state))], ...time });
    },
  },
  {
    operationId: "sendJob",
    summary: "Send a job",
    method: "post",
    path: "/v1/jobs/{queue}",
    target: "created",
    headers: IDEMPOTENCY_KEY,
    body: s.named("SentJob", Sent),
    bodyBytes: BODY_BYTES.value,
    responses: { ...WRITTEN, 200: s.json(s.object({ outcome: COMMITTED.outcome, id: JobId }, { txn: Id }), DURABLE) },
    async answer({ request, subject: queue, body: { data, bytes, ...options } }, { cluster }) {
      const value = valueIn({ data, bytes }, "data", "bytes") ?? null;
      const header = "id" in options ? undefined : idempotencyKeyOf(request);
      const sending = header ? sendOnce(cluster, header, queue, value, options) : cluster.send(queue, value, options);
      const { attempts: _, ...sent } = await sending;
      if (sent.outcome !== "committed") return answerToResult(sent as never);
      return ok({ outcome: sent.outcome, txn: sent.txn, id: sent.value });
    },
  },
  {
    operationId: "removeJob",
    summary: "Remove a job",
    method: "delete",
    path: "/v1/jobs/{queue}",
    query: s.object({ id: JobId }, { state: s.choice([...JOB_STATES, "all"], UNFINISHED) }),
    responses: { 200: s.json(s.object({ removed: JobId }), "The job was removed without a record."), ...CHANGED },
    async answer({ subject: queue, query: { id, state } }, { cluster }) {
      await remove(cluster, queue, id, state);
      return ok({ removed: id });
    },
  },
  {
    operationId: "countJobs",
    summary: "Count the jobs in a queue by state",
    method: "get",
    path: "/v1/counts/{queue}",
    responses: { 200: s.json(shared.Counts, "`waiting` is the sum of `ready`, `delayed` and `retrying`."), ...LATE },
    answer: async ({ subject }, { cluster }) => ok(await cluster.queue(subject).counts()),
  },
  {
    operationId: "readJobResult",
    summary: "Wait for the result of a job",
    method: "get",
    path: "/v1/results/{queue}",
    query: s.object({ id: JobId }, { deadlineMs: Wait }),
    responses: {
      200: s.json(s.object({ id: JobId }, shared.RESULT), "The job is done. `result` is absent if it has no result."),
      404: "The job does not exist, or its `keepMs` has passed.",
      409: "The job was dead-lettered (`job-failed`) or cancelled (`job-cancelled`).",
      504: "The job has not finished in time. It is not cancelled, and the request can be repeated.",
    },
    async answer({ request, subject: queue, query: { id = "", deadlineMs: given } }, { cluster }) {
      const deadlineMs = checkMs(numberOf(given) ?? DEFAULT_RESULT_MS, "deadlineMs", 1, MAX_WAIT_MS);
      const waiting = { deadlineMs, advice: ADVICE, signal: disconnectOf(request) };
      return ok(jobBody({ id, result: await awaitResult(cluster, queue, id, waiting) }));
    },
  },
  {
    operationId: "cancelJob",
    summary: "Cancel a waiting, running or failed job",
    method: "post",
    path: "/v1/cancellations",
    body: s.object(ADDRESS),
    responses: { 200: s.json(s.object({ cancelled: JobId }), "The job was cancelled."), ...CHANGED },
    async answer({ body: { queue, id } }, { cluster }) {
      await cancel(cluster, queue, id);
      return ok({ cancelled: id });
    },
  },
  {
    operationId: "retryJobs",
    summary: "Retry failed (dead-lettered) jobs",
    method: "post",
    path: "/v1/retries",
    body: s.object({ queue: Queue }, RETRY_OPTIONS),
    responses: { 200: s.json(Retried, "The number of jobs that will be retried."), ...CHANGED },
    async answer({ body: { queue, id, reopen, dryRun = false } }, { cluster }) {
      if (typeof dryRun !== "boolean") throw mustBe("dryRun", "true or false", dryRun);
      if (dryRun) return ok(await previewRetry(cluster, queue, id, reopen));
      return ok({ retried: await retry(cluster, queue, id, reopen) });
    },
  },
  {
    operationId: "runJobNow",
    summary: "Run a delayed or retrying job now",
    description: "A suspended saga replays, and skips no wait.",
    method: "post",
    path: "/v1/runs",
    body: s.object(ADDRESS),
    responses: { 200: s.json(s.object({ due: JobId }), "The job is due."), ...CHANGED },
    async answer({ body: { queue, id } }, { cluster }) {
      await runNow(cluster, queue, id);
      return ok({ due: id });
    },
  },
  {
    operationId: "notifyJob",
    summary: "Send an event to a saga",
    description: "An event that comes before waitFor() is kept.",
    method: "post",
    path: "/v1/events",
    body: s.object(
      { ...ADDRESS, name: s.text("The name that the job passes to waitFor().", "review") },
      { value: s.described(Json, "Default: null."), bytes: Bytes },
    ),
    bodyBytes: BODY_BYTES.value,
    responses: { 200: s.json(s.object({ notified: JobId }), "The event is stored."), ...CHANGED },
    async answer({ body }, { cluster }) {
      await notify(cluster, body.queue, body.id, body.name, valueIn(body, "value", "bytes"));
      return ok({ notified: body.id });
    },
  },
];

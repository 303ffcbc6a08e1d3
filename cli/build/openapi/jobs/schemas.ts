/** Jobs, their steps and their queues, as the OpenAPI document describes them. */

import { z } from "@hono/zod-openapi";
import { JOB_STATES } from "../../../../runtime/addons/jobs/validation.js";
import { Bytes, Json } from "../schemas.js";

export const Queue = z.string().meta({ description: "The name of a queue.", example: "mails" });
export const QueuePath = z.object({ queue: Queue });
export const JobId = z.string().meta({ description: "The id of a job.", example: "order-7" });
export const Time = z.number().describe("Milliseconds since the Unix epoch.");
export const Matching = z.object({
  group: z.string().min(1).describe("Only the jobs of this group."),
  error: z.string().min(1).describe("Only the jobs whose latest error contains this text. It is case-sensitive."),
  cause: z.string().min(1).describe("Only the jobs with this cause, as `/v1/causes/{queue}` reports it."),
});

const Worker = z.string().describe("The process that ran the attempt, as host:pid, or http for a worker with tickets.");

export const Result = z.object({ result: Json, resultBytes: Bytes }).partial();

export const Undoing = z
  .object({
    queue: Queue.describe("The queue of the saga."),
    id: JobId.describe("The id of the saga."),
    step: z.string(),
    key: z.string().describe("The idempotency key that the call was given."),
    ...Result.shape,
  })
  .describe("The step that a compensation undoes. A call that has no result may still have acted.");

const Step = z
  .object({
    name: z.string(),
    kind: z.enum(["step", "call", "sleep", "wait", "child"]),
    state: z.enum(["started", "waiting", "done", "failed", "timed-out"]),
    startedAt: Time,
    finishedAt: Time.optional(),
    until: Time.optional().describe("When a sleep ends, a wait times out, or an unfinished call reaches its deadline."),
    key: z.string().optional().describe("The idempotency key of a call."),
    result: Json.optional().describe("The value, if it is JSON of at most 1,000 characters."),
    error: z.string().optional(),
    failures: z.int().optional().describe("The failed attempts of a step that is retried by itself."),
    retryAt: Time.optional(),
    pivot: z.literal(true).optional().describe("Set for a step that has dropped the earlier compensations."),
    child: z.object({ queue: Queue, id: JobId }).optional(),
    undo: z
      .object({ queue: Queue, id: JobId, state: z.enum(["held", "dropped", ...JOB_STATES]) })
      .optional()
      .describe("The compensation. It is held until it is sent, and dropped if the saga has succeeded."),
  })
  .openapi("JobStep");

const Saga = z.object({
  steps: z.array(Step).describe("In the order of their starts. Only a request with `id` and `state` returns them."),
  waitingFor: z.array(z.object({ kind: z.enum(["sleep", "wait", "child"]), name: z.string(), until: Time.optional() })),
  compensation: z
    .enum(["running", "blocked", "done"])
    .describe("Set once compensation has begun. It is blocked while a compensation is dead-lettered."),
  notUndone: z.array(z.string()).describe("The steps whose compensations were cancelled or removed."),
  undoing: Undoing,
  parent: z.object({ queue: Queue, id: JobId, step: z.string() }).describe("The job that has sent this child."),
  isParentUndone: z.literal(true).describe("Set for a dead-lettered child once its parent's compensation has begun."),
});

const FailedAttempt = z.object({
  attempt: z.int(),
  startedAt: Time.optional(),
  at: Time,
  worker: Worker.optional(),
  error: z.string(),
  step: z.string().describe("The step or call that has failed, if it has attempts of its own.").optional(),
});

const Details = z.object({
  dueAt: Time,
  group: z.string(),
  error: z.string().describe("The error of the latest failed attempt."),
  resultError: z.string().describe("Why the value of the handler could not be stored."),
  data: Json,
  bytes: Bytes,
  queue: Queue,
  priority: z.int(),
  maxAttempts: z.int().describe("Present if the job was sent with this option."),
  progress: Json.describe("The latest value that the handler has passed to job.progress()."),
  preview: z.string().describe("With `view=brief`, the first 200 characters of the data."),
  blockedBy: JobId.describe("The dead-lettered job of its group that this job cannot pass."),
  errors: z.array(FailedAttempt),
  startedAt: Time,
  worker: Worker,
  leaseExpiresAt: Time.describe("A time in the past means that the worker of a running job is down or frozen."),
  finishedAt: Time,
  txn: z.string().describe("In a cluster, the transaction that sent the job."),
  traceId: z.string().describe("The OpenTelemetry trace in which the job was sent."),
  pattern: z.string().describe("The cron pattern of a schedule."),
  timeZone: z.string().describe("The time zone of a schedule."),
});

export const Job = z
  .object({
    id: JobId,
    state: z.enum([...JOB_STATES, "scheduled"]),
    attempt: z.int().describe("The number of attempts that have started."),
    sentAt: Time,
    ...Details.partial().shape,
    ...Result.shape,
    ...Saga.partial().shape,
  })
  .openapi("Job");

export const QueueStatus = z.object({
  queue: Queue,
  waiting: z.int(),
  running: z.int(),
  failed: z.int(),
  oldestMs: z.number().describe("How long the oldest ready job has been waiting for a worker."),
});

const Waiting = z.object({
  ready: z.int().describe("Waiting jobs that are due."),
  delayed: z.int().describe("Waiting jobs that are not due yet, and are not in a backoff."),
  retrying: z.int().describe("Waiting jobs that are in the backoff of the job or of a step."),
});

export const Counts = z.object({
  ...Object.fromEntries(JOB_STATES.map((state) => [state, z.int()])),
  ...Waiting.shape,
});

export const QueueOverview = QueueStatus.extend({
  ...Waiting.shape,
  expiredLeases: z.int().describe("Running jobs whose lease has expired."),
  pausedAt: Time.optional().describe("Since when the queue is paused."),
  blocked: z
    .object({ count: z.int(), groups: z.int(), oldestMs: z.number(), by: JobId.describe("One of the dead letters.") })
    .optional()
    .describe("The ready jobs whose group has a dead letter."),
  recent: z
    .object({
      donePerMinute: z.number(),
      waitMs: z.number().optional().describe("The median time from being due to the start of the last attempt."),
      runMs: z.number().optional().describe("The median duration of the last attempt."),
    })
    .describe("The jobs that were completed in the last five minutes. The medians are of the newest 1,000."),
});

export const FollowedFailures = z
  .array(z.object({ queue: Queue, id: JobId, step: z.string(), followedBy: z.string(), runsAgain: z.boolean() }))
  .optional()
  .describe("With `dryRun`: failed steps after which another step has begun, and whether the retry would repeat them.");

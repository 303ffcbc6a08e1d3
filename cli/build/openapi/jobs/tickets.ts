/** Describes the routes for workers with tickets. */

import { z } from "@hono/zod-openapi";
import { LIMITS } from "../../../../runtime/api/limits.js";
import { BAD, Bytes, DOWN, Json, json, LARGE, LATE, type Operations, Problem } from "../schemas.js";
import { JobId, Queue, Time, Undoing } from "./schemas.js";

const Positive = z.int().min(1);
const Duration = z.int().min(0).max(LIMITS.ttlMs);
const Take = z
  .object({
    queue: Queue,
    limit: Positive.optional(),
    deadlineMs: Positive.optional().describe(
      "The lease on each job, in milliseconds. When it expires, another worker can claim the job.",
    ),
    waitMs: z.int().min(0).optional().describe("How long to wait for a job, in milliseconds. At most one minute."),
    globalConcurrency: Positive.optional().describe("Claims no job while this many jobs of the queue are running."),
    rateLimit: z
      .object({ max: Positive, perMs: Positive })
      .optional()
      .describe("Allows `max` claims in any window of `perMs`, among all workers of the queue that have a rate limit."),
    onFailure: Queue.optional().describe(
      "The queue that is notified when one of these tickets, or an expired lease, dead-letters a job.",
    ),
  })
  .openapi("TakeJobs");
const Ticket = z.string().describe("The ticket that was returned when the job was claimed.");
const TicketPath = z.object({ ticket: Ticket });
const Claimed = z.object({
  ticket: Ticket,
  id: JobId,
  attempt: Positive,
  maxAttempts: Positive,
  data: Json.optional(),
  bytes: Bytes.optional(),
  undoing: Undoing.optional(),
});
const Completion = z
  .object({
    result: Json,
    resultBytes: Bytes,
    keepMs: Duration.describe("How long the done job is kept with its result. Default: one day."),
  })
  .partial()
  .openapi("CompletedJob");
const Failure = z
  .union([
    z.object({
      error: z.string().describe("The error message."),
      retry: z.boolean().optional().describe("With false, the job is dead-lettered without a retry."),
    }),
    z.object({ retryAfterMs: Duration.describe("Runs the job again after this time, without using an attempt.") }),
  ])
  .openapi("FailedJob");

const DONE = json(z.object({ done: Ticket }), "The job is done.");
const REFUSED = {
  404: json(Problem, "The ticket no longer holds its lease, or the job was cancelled."),
  409: json(Problem, "Aborted. The request can be repeated."),
  ...BAD,
  ...DOWN,
  ...LATE,
};

export const ticketOperations: Operations = {
  takeJobs: {
    summary: "Claim jobs that are due",
    request: { body: json(Take, "The queue, and how many jobs to claim.") },
    responses: {
      200: json(z.object({ jobs: z.array(Claimed) }), "The claimed jobs. The list is empty if no job is due."),
      ...BAD,
      ...DOWN,
      ...LATE,
    },
  },
  finishJob: {
    summary: "Complete a claimed job",
    request: { params: TicketPath },
    responses: { 200: DONE, ...REFUSED },
  },
  finishJobWithResult: {
    summary: "Complete a claimed job with a result",
    request: { params: TicketPath, body: json(Completion, "The result.") },
    responses: { 200: DONE, ...REFUSED, ...LARGE },
  },
  reportJobProgress: {
    summary: "Report the progress of a claimed job",
    request: {
      params: TicketPath,
      body: json(z.object({ progress: Json }), "The progress. It does not extend the lease."),
    },
    responses: { 200: json(z.object({ reported: Ticket }), "The progress is stored."), ...REFUSED, ...LARGE },
  },
  failJob: {
    summary: "Report that a claimed job failed, or postpone it",
    request: { params: TicketPath, body: json(Failure, "Either `error` or `retryAfterMs`.") },
    responses: {
      200: json(
        z.object({ failed: Ticket, postponed: Ticket, dueAt: Time }).partial(),
        "`dueAt` is the time of the next attempt. It is absent if the job was dead-lettered.",
      ),
      ...REFUSED,
    },
  },
};

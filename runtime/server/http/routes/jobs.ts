/** Routes for jobs: for programs in any language that send and work them, and for people who look at them. */

import { z } from "@hono/zod-openapi";
import type { SendOptions } from "../../../api/jobs.js";
import { LIMITS } from "../../../api/limits.js";
import type { Value } from "../../../api/operations.js";
import { jobOf, jobsOf, queuesOf, remove, retry } from "../../../jobs/inspection.js";
import { failTicket, finishTicket, takeTickets } from "../../../jobs/tickets.js";
import { mustBe } from "../../../validation/expectations.js";
import { answerToResult, ok, valueBody, withBytes } from "../protocol/answers.js";
import { BODY_BYTES } from "../protocol/body.js";
import { numberOf, readObject } from "../protocol/request.js";
import { fromBody, fromQuery, type Route } from "../route.js";
import { Anything, BAD, Bytes, DOWN, Id, Json, json, LARGE, LATE, Limit, Problem, WRITTEN } from "../schemas.js";

const Queue = z.string().meta({ description: "The name of a queue.", example: "mails" });
const QueuePath = z.object({ queue: Queue });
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
  })
  .partial()
  .openapi("SentJob");
const Take = z
  .object({
    queue: Queue,
    limit: z.int().min(1).optional(),
    deadlineMs: z
      .int()
      .min(1)
      .optional()
      .describe("The lease on each job, in milliseconds. When it expires, another worker can claim the job."),
    waitMs: z.int().min(0).optional().describe("How long to wait for a job, in milliseconds. At most one minute."),
  })
  .openapi("TakeJobs");
const Jobs = z.object({ jobs: z.array(Anything) });
const Ticket = z.string().describe("The ticket that was returned when the job was claimed.");
const TicketPath = z.object({ ticket: Ticket });
const JobId = z.string().meta({ description: "The id of a job.", example: "order-7" });
const GONE = { 404: json(Problem, "The job does not exist, or the ticket no longer holds its lease.") };

export const jobRoutes: readonly Route[] = [
  {
    operationId: "readQueues",
    method: "get",
    path: "/v1/jobs",
    summary: "List job queues",
    responses: {
      200: json(
        z.object({ queues: z.array(Anything) }),
        "The number of waiting, running and failed jobs in each queue.",
      ),
      ...DOWN,
      ...LATE,
    },
    answer: fromQuery([], async (_, { cluster }) => ({ queues: await queuesOf(cluster) })),
  },
  {
    operationId: "readJobs",
    method: "get",
    path: "/v1/jobs/{queue}",
    summary: "List the jobs in a queue",
    request: { params: QueuePath, query: z.object({ limit: Limit, id: JobId }).partial() },
    responses: {
      200: json(Jobs, "The jobs, failed ones first. With `id`, only that job, including its data."),
      ...GONE,
      ...BAD,
      ...DOWN,
      ...LATE,
    },
    answer: fromQuery(["limit", "id"], async ({ limit = "100", id }, { cluster }, queue) => {
      if (id === undefined) return { jobs: await jobsOf(cluster, queue, numberOf(limit)) };
      const { data, ...job } = await jobOf(cluster, queue, id);
      return { jobs: [{ ...job, ...dataBody(data) }] };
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
      const fields = ["data", "bytes", "id", "delayMs", "at", "group"];
      const { data, bytes, ...options } = await readObject(request, fields, BODY_BYTES.value);
      const [held] = withBytes(
        [{ ...(data !== undefined && { value: data }), ...(bytes !== undefined && { bytes }) }],
        "job",
      ) as [{ value?: Value }];
      const { attempts: _, ...sent } = await cluster.send(queue, held.value ?? null, options as SendOptions);
      if (sent.outcome !== "committed") return answerToResult(sent as never);
      return ok({ outcome: sent.outcome, txn: sent.txn, id: sent.value });
    },
  },
  {
    operationId: "removeJob",
    method: "delete",
    path: "/v1/jobs/{queue}",
    summary: "Remove a job",
    request: { params: QueuePath, query: z.object({ id: JobId }) },
    responses: { 200: json(Anything, "The job was removed, whatever its state."), ...GONE, ...BAD, ...DOWN },
    answer: fromQuery(["id"], async ({ id }, { cluster }, queue) => {
      await remove(cluster, queue, id);
      return { removed: id };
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
    responses: { 200: json(Anything, "The number of jobs that will be retried."), ...GONE, ...BAD, ...DOWN },
    answer: fromBody(["queue", "id"], async ({ queue, id }, { cluster }) => ({
      retried: await retry(cluster, queue, id),
    })),
  },
  {
    operationId: "takeJobs",
    method: "post",
    path: "/v1/tickets",
    summary: "Claim jobs that are due",
    request: { body: json(Take, "The queue, and how many jobs to claim.") },
    responses: {
      200: json(Jobs, "The claimed jobs, each with a ticket. The list is empty if no job is due."),
      ...BAD,
      ...DOWN,
      ...LATE,
    },
    async answer(request, { cluster }) {
      const leaving = new AbortController();
      request.env.outgoing.once("close", () => leaving.abort());
      const taken = await takeTickets(cluster, await readObject(request), leaving.signal);
      return ok({ jobs: taken.map(({ data, ...job }) => ({ ...job, ...dataBody(data) })) });
    },
  },
  {
    operationId: "finishJob",
    method: "delete",
    path: "/v1/tickets/{ticket}",
    summary: "Complete a claimed job",
    request: { params: TicketPath },
    responses: { 200: json(Anything, "The job is complete and was removed."), ...GONE, ...BAD, ...DOWN },
    answer: fromQuery([], async (_, { cluster }, ticket) => {
      await finishTicket(cluster, ticket);
      return { done: ticket };
    }),
  },
  {
    operationId: "failJob",
    method: "put",
    path: "/v1/tickets/{ticket}",
    summary: "Report that a claimed job failed",
    request: { params: TicketPath, body: json(z.object({ error: z.string() }), "The error message.") },
    responses: {
      200: json(Anything, "`dueAt` is the time of the next attempt. It is absent if the job was dead-lettered."),
      ...GONE,
      ...BAD,
      ...DOWN,
    },
    answer: fromBody(["error"], async ({ error }, { cluster }, ticket) => {
      if (typeof error !== "string") throw mustBe("error", "a string", error);
      const dueAt = await failTicket(cluster, ticket, error);
      return dueAt === undefined ? { failed: ticket } : { failed: ticket, dueAt };
    }),
  },
];

function dataBody(data: Value): object {
  const { value, ...bytes } = valueBody(data) as { value?: unknown; bytes?: string };
  return "bytes" in bytes ? bytes : { data: value };
}

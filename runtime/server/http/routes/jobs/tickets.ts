/** Routes for workers in any language: they claim jobs, and report with a ticket how each job has ended. */

import { jobBody } from "../../../../addons/jobs/inspection.js";
import {
  failTicket,
  finishTicket,
  postponeTicket,
  reportProgress,
  takeTickets,
} from "../../../../addons/jobs/tickets.js";
import { AyesError } from "../../../../api/errors.js";
import { LIMITS } from "../../../../api/limits.js";
import { revivePayload } from "../../../../encoding/payloads.js";
import { mustBe } from "../../../../validation/expectations.js";
import { ok } from "../../protocol/answers.js";
import { BODY_BYTES } from "../../protocol/body.js";
import type { Route } from "../../route.js";
import * as s from "../../schema.js";
import { Json, LATE, Queue, Ticket, Time } from "../schemas.js";
import { disconnectOf, valueIn } from "./requests.js";
import { DATA, JobId, RESULT, Undoing } from "./schemas.js";

const ALONE = "retryAfterMs cannot be combined with error or retry, because a postponed job has not failed";

const Positive = s.integer(undefined, 1);
const CLAIM_OPTIONS = {
  limit: s.integer("The most jobs to claim.", 1),
  deadlineMs: s.integer(
    "The lease on each job, in milliseconds. When it expires, another worker can claim the job.",
    1,
  ),
  waitMs: s.integer("How long to wait for a job, in milliseconds. At most one minute.", 0),
  globalConcurrency: s.integer("Claims no job while this many jobs of the queue are running.", 1),
  rateLimit: s.described(
    s.object({ max: Positive, perMs: Positive }),
    "Allows `max` claims in any window of `perMs`, among all workers of the queue that have a rate limit.",
  ),
  onFailure: s.text("The queue that is notified when one of these tickets, or an expired lease, dead-letters a job."),
};
const Claimed = s.object(
  { ticket: Ticket, id: JobId, attempt: Positive, maxAttempts: Positive },
  { ...DATA, undoing: Undoing },
);
const keepMs = s.integer("How long the done job is kept with its result. Default: one day.", 0, LIMITS.ttlMs);
const retryAfterMs = s.integer("Runs the job again after this time, without using an attempt.", 0, LIMITS.ttlMs);
const retry = s.flag("With false, the job is dead-lettered without a retry.");
const Failure = s.either(s.object({ error: s.text("The error message.") }, { retry }), s.object({ retryAfterMs }));
const REPORTED = {
  200: s.json(s.object({ done: Ticket }), "The job is done."),
  404: "The ticket no longer holds its lease, or the job was cancelled.",
  409: "Aborted. The request can be repeated.",
  ...LATE,
};

export const ticketRoutes: readonly Route[] = [
  {
    operationId: "takeJobs",
    summary: "Claim jobs that are due",
    method: "post",
    path: "/v1/tickets",
    body: s.named("TakeJobs", s.object({ queue: Queue }, CLAIM_OPTIONS)),
    responses: {
      200: s.json(s.object({ jobs: s.list(Claimed) }), "The claimed jobs. The list is empty if no job is due."),
      ...LATE,
    },
    answer: async ({ request, body }, { cluster }) =>
      ok({ jobs: (await takeTickets(cluster, body, disconnectOf(request))).map(jobBody) }),
  },
  {
    operationId: "finishJob",
    summary: "Complete a claimed job",
    method: "delete",
    path: "/v1/tickets/{ticket}",
    responses: REPORTED,
    async answer({ subject: ticket }, { cluster }) {
      await finishTicket(cluster, ticket);
      return ok({ done: ticket });
    },
  },
  {
    operationId: "finishJobWithResult",
    summary: "Complete a claimed job with a result",
    method: "post",
    path: "/v1/tickets/{ticket}",
    body: s.named("CompletedJob", s.partial({ ...RESULT, keepMs })),
    bodyBytes: BODY_BYTES.value,
    responses: REPORTED,
    async answer({ subject: ticket, body }, { cluster }) {
      await finishTicket(cluster, ticket, { result: valueIn(body, "result", "resultBytes"), keepMs: body.keepMs });
      return ok({ done: ticket });
    },
  },
  {
    operationId: "reportJobProgress",
    summary: "Report the progress of a claimed job",
    description: "A report does not extend the lease.",
    method: "put",
    path: "/v1/progress/{ticket}",
    body: s.object({ progress: Json }),
    responses: { ...REPORTED, 200: s.json(s.object({ reported: Ticket }), "The progress is stored.") },
    async answer({ subject: ticket, body }, { cluster }) {
      await reportProgress(cluster, ticket, revivePayload(body.progress));
      return ok({ reported: ticket });
    },
  },
  {
    operationId: "failJob",
    summary: "Report that a claimed job failed, or postpone it",
    method: "put",
    path: "/v1/tickets/{ticket}",
    body: s.named("FailedJob", Failure),
    responses: {
      ...REPORTED,
      200: s.json(
        s.partial({ failed: Ticket, postponed: Ticket, dueAt: Time }),
        "`dueAt` is the time of the next attempt. It is absent if the job was dead-lettered.",
      ),
    },
    async answer({ subject: ticket, body }, { cluster }) {
      const { error, retry = true, retryAfterMs } = body;
      if (retryAfterMs !== undefined) {
        if (Object.keys(body).length > 1) throw new AyesError("invalid", ALONE);
        return ok({ postponed: ticket, dueAt: await postponeTicket(cluster, ticket, retryAfterMs) });
      }
      if (typeof error !== "string") throw mustBe("error", "a string", error);
      if (typeof retry !== "boolean") throw mustBe("retry", "true or false", retry);
      return ok({ failed: ticket, dueAt: await failTicket(cluster, ticket, error, retry) });
    },
  },
];

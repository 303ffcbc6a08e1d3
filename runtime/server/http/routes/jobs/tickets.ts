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
import { revivePayload } from "../../../../encoding/payloads.js";
import { mustBe } from "../../../../validation/expectations.js";
import { ok } from "../../protocol/answers.js";
import { BODY_BYTES } from "../../protocol/body.js";
import { readObject } from "../../protocol/request.js";
import { fromBody, fromQuery, type Route } from "../../route.js";
import { disconnectOf, valueIn } from "./requests.js";

const COMPLETION_FIELDS = ["result", "resultBytes", "keepMs"];
const ALONE = "retryAfterMs cannot be combined with error or retry, because a postponed job has not failed";

export const ticketRoutes: readonly Route[] = [
  {
    operationId: "takeJobs",
    method: "post",
    path: "/v1/tickets",
    async answer(request, { cluster }) {
      const gone = disconnectOf(request);
      return ok({ jobs: (await takeTickets(cluster, await readObject(request), gone)).map(jobBody) });
    },
  },
  {
    operationId: "finishJob",
    method: "delete",
    path: "/v1/tickets/{ticket}",
    answer: fromQuery([], async (_, { cluster }, ticket) => {
      await finishTicket(cluster, ticket);
      return { done: ticket };
    }),
  },
  {
    operationId: "finishJobWithResult",
    method: "post",
    path: "/v1/tickets/{ticket}",
    async answer(request, { cluster }, ticket) {
      const body = await readObject(request, COMPLETION_FIELDS, BODY_BYTES.value);
      await finishTicket(cluster, ticket, { result: valueIn(body, "result", "resultBytes"), keepMs: body.keepMs });
      return ok({ done: ticket });
    },
  },
  {
    operationId: "reportJobProgress",
    method: "put",
    path: "/v1/progress/{ticket}",
    answer: fromBody(["progress"], async ({ progress }, { cluster }, ticket) => {
      await reportProgress(cluster, ticket, revivePayload(progress));
      return { reported: ticket };
    }),
  },
  {
    operationId: "failJob",
    method: "put",
    path: "/v1/tickets/{ticket}",
    answer: fromBody(["error", "retry", "retryAfterMs"], async (body, { cluster }, ticket) => {
      const { error, retry = true, retryAfterMs } = body;
      if (retryAfterMs !== undefined) {
        if (Object.keys(body).length > 1) throw new AyesError("invalid", ALONE);
        return { postponed: ticket, dueAt: await postponeTicket(cluster, ticket, retryAfterMs) };
      }
      if (typeof error !== "string") throw mustBe("error", "a string", error);
      if (typeof retry !== "boolean") throw mustBe("retry", "true or false", retry);
      return { failed: ticket, dueAt: await failTicket(cluster, ticket, error, retry) };
    }),
  },
];

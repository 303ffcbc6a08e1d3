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
import { overviewOf } from "../../../../addons/jobs/overview.js";
import { DEFAULT_RESULT_MS } from "../../../../addons/jobs/policy.js";
import { MAX_WAIT_MS } from "../../../../addons/jobs/tickets.js";
import { AyesError } from "../../../../api/errors.js";
import { checkChoice, mustBe } from "../../../../validation/expectations.js";
import { checkMs } from "../../../../validation/numbers.js";
import { answerToResult, ok } from "../../protocol/answers.js";
import { BODY_BYTES } from "../../protocol/body.js";
import { idempotencyKeyOf } from "../../protocol/idempotency-key.js";
import { numberOf, queryOf, readObject } from "../../protocol/request.js";
import { fromBody, fromQuery, type Route } from "../../route.js";
import { sendOnce } from "./keyed-sends.js";
import { disconnectOf, valueIn } from "./requests.js";

const SENT_FIELDS = [
  "data",
  "bytes",
  "id",
  "delayMs",
  "at",
  "group",
  "priority",
  "deduplicateMs",
  "maxAttempts",
  "replace",
];
const ADVICE = "read its errors with GET /v1/jobs/{queue}?id=ID&state=all, and retry it with POST /v1/retries";
const LISTING_FIELDS = ["limit", "id", "state", "offset", "group", "error", "cause", "view"];

export const jobRoutes: readonly Route[] = [
  {
    operationId: "readQueues",
    method: "get",
    path: "/v1/jobs",
    answer: fromQuery([], async (_, { cluster }) => ({ queues: await queuesOf(cluster) })),
  },
  {
    operationId: "readQueueStatistics",
    method: "get",
    path: "/v1/queues",
    answer: fromQuery(["job"], async ({ job }, { cluster }) => ({ queues: await overviewOf(cluster, job) })),
  },
  {
    operationId: "readJobs",
    method: "get",
    path: "/v1/jobs/{queue}",
    answer: fromQuery(LISTING_FIELDS, async ({ limit, id, state, ...paging }, { cluster }, queue) => {
      const time = state === undefined ? {} : { now: Date.now() };
      if (id === undefined) {
        const { offset, view, ...filter } = paging;
        const isBrief = view !== undefined && checkChoice(view, ["brief"], "view") === "brief";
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
    target: "created",
    async answer(request, { cluster }, queue) {
      const { data, bytes, ...options } = await readObject(request, SENT_FIELDS, BODY_BYTES.value);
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
    method: "delete",
    path: "/v1/jobs/{queue}",
    answer: fromQuery(["id", "state"], async ({ id, state }, { cluster }, queue) => {
      await remove(cluster, queue, id, state);
      return { removed: id };
    }),
  },
  {
    operationId: "countJobs",
    method: "get",
    path: "/v1/counts/{queue}",
    answer: fromQuery([], (_, { cluster }, queue) => cluster.queue(queue).counts()),
  },
  {
    operationId: "readJobResult",
    method: "get",
    path: "/v1/results/{queue}",
    async answer(request, { cluster }, queue) {
      const { id = "", deadlineMs: given } = queryOf(request, ["id", "deadlineMs"]);
      const deadlineMs = checkMs(numberOf(given) ?? DEFAULT_RESULT_MS, "deadlineMs", 1, MAX_WAIT_MS);
      const waiting = { deadlineMs, advice: ADVICE, signal: disconnectOf(request) };
      return ok(jobBody({ id, result: await awaitResult(cluster, queue, id, waiting) }));
    },
  },
  {
    operationId: "cancelJob",
    method: "post",
    path: "/v1/cancellations",
    answer: fromBody(["queue", "id"], async ({ queue, id }, { cluster }) => {
      await cancel(cluster, queue, id);
      return { cancelled: id };
    }),
  },
  {
    operationId: "retryJobs",
    method: "post",
    path: "/v1/retries",
    answer: fromBody(
      ["queue", "id", "reopen", "dryRun"],
      async ({ queue, id, reopen, dryRun = false }, { cluster }) => {
        if (typeof dryRun !== "boolean") throw mustBe("dryRun", "true or false", dryRun);
        return dryRun ? previewRetry(cluster, queue, id, reopen) : { retried: await retry(cluster, queue, id, reopen) };
      },
    ),
  },
  {
    operationId: "runJobNow",
    method: "post",
    path: "/v1/runs",
    answer: fromBody(["queue", "id"], async ({ queue, id }, { cluster }) => {
      await runNow(cluster, queue, id);
      return { due: id };
    }),
  },
  {
    operationId: "notifyJob",
    method: "post",
    path: "/v1/events",
    async answer(request, { cluster }) {
      const body = await readObject(request, ["queue", "id", "name", "value", "bytes"], BODY_BYTES.value);
      await notify(cluster, body.queue, body.id, body.name, valueIn(body, "value", "bytes"));
      return ok({ notified: body.id });
    },
  },
];

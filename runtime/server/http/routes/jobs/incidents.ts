/** Routes for an incident: what fails in a queue, pausing that queue, and changing many of its jobs. */

import { BulkRun } from "../../../../addons/jobs/bulk-actions.js";
import { jobsIn } from "../../../../addons/jobs/jobs.js";
import { activityOf, causesOf } from "../../../../addons/jobs/observability/failures.js";
import { BULK_ACTIONS } from "../../../../addons/jobs/selection/summary.js";
import { checkQueue } from "../../../../addons/jobs/validation.js";
import { LIMITS } from "../../../../api/limits.js";
import { checkChoice, mustBe } from "../../../../validation/expectations.js";
import { checkInteger, checkMs } from "../../../../validation/numbers.js";
import { ok } from "../../protocol/answers.js";
import { readObject } from "../../protocol/request.js";
import { fromQuery, type Route } from "../../route.js";
import { disconnectOf } from "./requests.js";

const BULK_FIELDS = ["queue", "action", "filter", "dryRun", "asOf", "counted", "deadlineMs"];

export const incidentRoutes: readonly Route[] = [
  {
    operationId: "readFailureCauses",
    method: "get",
    path: "/v1/causes/{queue}",
    answer: fromQuery([], (_, { cluster }, queue) => causesOf(jobsIn(cluster).store.reader, checkQueue(queue))),
  },
  {
    operationId: "readQueueActivity",
    method: "get",
    path: "/v1/activity/{queue}",
    answer: fromQuery([], (_, { cluster }, queue) => activityOf(jobsIn(cluster).store.reader, checkQueue(queue))),
  },
  {
    operationId: "pauseQueue",
    method: "put",
    path: "/v1/pauses/{queue}",
    input: "query",
    answer: fromQuery([], async (_, { cluster }, queue) => {
      await cluster.queue(queue).pause();
      return { paused: queue };
    }),
  },
  {
    operationId: "resumeQueue",
    method: "delete",
    path: "/v1/pauses/{queue}",
    answer: fromQuery([], async (_, { cluster }, queue) => {
      await cluster.queue(queue).resume();
      return { resumed: queue };
    }),
  },
  {
    operationId: "changeJobs",
    method: "post",
    path: "/v1/bulk-actions",
    async answer(request, { cluster }) {
      const body = await readObject(request, BULK_FIELDS);
      const { queue, action, filter, dryRun = false, asOf, counted, deadlineMs } = body;
      if (typeof dryRun !== "boolean") throw mustBe("dryRun", "true or false", dryRun);
      const limitMs =
        deadlineMs === undefined ? Number.POSITIVE_INFINITY : checkMs(deadlineMs, "deadlineMs", 1, LIMITS.deadlineMs);
      const bulk = new BulkRun(jobsIn(cluster), queue, checkChoice(action, BULK_ACTIONS, "action"), filter);
      if (asOf !== undefined) bulk.asOf = checkInteger(asOf, "asOf", 0, Number.MAX_SAFE_INTEGER);
      if (counted !== undefined) bulk.counted = checkFingerprints(counted);
      if (dryRun) {
        const count = await bulk.count();
        return ok({
          count,
          isComplete: true,
          asOf: bulk.asOf,
          failures: bulk.repeated,
          counted: [...(bulk.counted ?? [])],
        });
      }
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

function checkFingerprints(given: unknown): Set<string> {
  if (Array.isArray(given) && given.every((one) => typeof one === "string")) return new Set(given);
  throw mustBe("counted", "a list of strings from the response to a dry run", given);
}

/** Routes for an incident: what fails in a queue, pausing that queue, and changing many of its jobs. */

import { BulkRun } from "../../../../addons/jobs/bulk-actions.js";
import { WAITING_KINDS } from "../../../../addons/jobs/job-store.js";
import { jobsIn } from "../../../../addons/jobs/jobs.js";
import { activityOf, causesOf } from "../../../../addons/jobs/observability/failures.js";
import { BULK_ACTIONS } from "../../../../addons/jobs/selection/summary.js";
import { checkQueue, JOB_STATES } from "../../../../addons/jobs/validation.js";
import { LIMITS } from "../../../../api/limits.js";
import { checkChoice, mustBe } from "../../../../validation/expectations.js";
import { checkInteger, checkMs } from "../../../../validation/numbers.js";
import { ok } from "../../protocol/answers.js";
import type { Route } from "../../route.js";
import * as s from "../../schema.js";
import { LATE, Queue, Time } from "../schemas.js";
import { disconnectOf } from "./requests.js";
import { FollowedFailures, MATCHING } from "./schemas.js";

const isPartial = s.flag("Whether the queue has more jobs than were examined.");
const state = s.choice(["failed", "waiting"]);
const Causes = s.object({
  causes: s.list(s.object({ cause: s.text(), state, count: s.integer(), firstAt: Time, lastAt: Time })),
  others: s.integer("The jobs whose causes are too rare to be listed."),
  isPartial,
});
const Activity = s.object(
  {
    minutes: s.list(s.object({ endsAt: Time, done: s.nullable(s.integer()), failures: s.integer() })),
    recent: s.object({ done: s.integer(), failures: s.integer() }, {}, "The last five minutes, as far as examined."),
    isPartial,
  },
  { commonest: s.object({ cause: s.text(), since: Time }, {}, "Among the jobs that will be retried.") },
);
const BULK_OPTIONS = {
  filter: s.partial(
    { ...MATCHING, state: s.choice([...JOB_STATES, ...WAITING_KINDS]) },
    "Default: all jobs to which the action applies.",
  ),
  dryRun: s.flag("Counts the jobs, and changes nothing."),
  asOf: s.integer("From an earlier response. Jobs that were sent or have failed since then are left out.", 0),
  counted: s.list(s.text(), "From a dry run, up to 40,000 at a time. No other job is changed."),
  deadlineMs: s.integer("Starts no further batch this long after the first one.", 1, LIMITS.deadlineMs),
};
const BulkResult = s.object(
  {
    count: s.integer(),
    isComplete: s.flag("False if `deadlineMs` has stopped the action. Repeat the request with `asOf`."),
  },
  {
    asOf: Time,
    counted: s.list(s.text(), "After a dry run: a fingerprint of each job that was counted."),
    failures: FollowedFailures,
  },
);
const CHANGED = { 409: "A commit was aborted. The request can be repeated.", ...LATE };

export const incidentRoutes: readonly Route[] = [
  {
    operationId: "readFailureCauses",
    summary: "Group the failures in a queue by cause",
    method: "get",
    path: "/v1/causes/{queue}",
    responses: { 200: s.json(Causes, "The 20 commonest causes in each state, newest first."), ...LATE },
    answer: async ({ subject }, { cluster }) => ok(await causesOf(jobsIn(cluster).store.reader, checkQueue(subject))),
  },
  {
    operationId: "readQueueActivity",
    summary: "Count the completions and failed attempts of the last half hour",
    method: "get",
    path: "/v1/activity/{queue}",
    responses: { 200: s.json(Activity, "The counts for each minute, from the jobs that are still kept."), ...LATE },
    answer: async ({ subject }, { cluster }) => ok(await activityOf(jobsIn(cluster).store.reader, checkQueue(subject))),
  },
  {
    operationId: "pauseQueue",
    summary: "Pause a queue",
    method: "put",
    path: "/v1/pauses/{queue}",
    responses: { 200: s.json(s.object({ paused: Queue }), "No further job is claimed."), ...CHANGED },
    async answer({ subject: queue }, { cluster }) {
      await cluster.queue(queue).pause();
      return ok({ paused: queue });
    },
  },
  {
    operationId: "resumeQueue",
    summary: "Resume a paused queue",
    method: "delete",
    path: "/v1/pauses/{queue}",
    responses: { 200: s.json(s.object({ resumed: Queue }), "The queue is not paused."), ...CHANGED },
    async answer({ subject: queue }, { cluster }) {
      await cluster.queue(queue).resume();
      return ok({ resumed: queue });
    },
  },
  {
    operationId: "changeJobs",
    summary: "Retry, run, cancel or remove all jobs that match a filter",
    description: "The action commits in batches. It stops when the client disconnects, and it can be repeated.",
    method: "post",
    path: "/v1/bulk-actions",
    body: s.object({ queue: Queue, action: s.choice(BULK_ACTIONS) }, BULK_OPTIONS),
    responses: { 200: s.json(BulkResult, "The number of jobs that were changed."), ...CHANGED },
    async answer({ request, body }, { cluster }) {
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

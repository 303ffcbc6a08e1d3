/** Routes that list, set and remove the schedules of queues. */

import { removeSchedule, schedulesOf, setSchedule } from "../../../../addons/jobs/inspection.js";
import { ok } from "../../protocol/answers.js";
import { BODY_BYTES } from "../../protocol/body.js";
import type { Route } from "../../route.js";
import * as s from "../../schema.js";
import { LATE, Queue, Time } from "../schemas.js";
import { valueIn } from "./requests.js";
import { DATA } from "./schemas.js";

const name = s.text("Tells several schedules of a queue apart. Default: the unnamed schedule.", "nightly");
const pattern = s.text("A cron pattern.", "0 3 * * *");
const timeZone = s.text("The time zone of the pattern. Default: UTC.", "Europe/Berlin");
const Schedule = s.named("Schedule", s.object({ queue: Queue, pattern, timeZone, dueAt: Time }, { name }));
const CHANGED = { 409: "Aborted. The schedule was not changed.", ...LATE };

export const scheduleRoutes: readonly Route[] = [
  {
    operationId: "readSchedules",
    summary: "List the schedules of one queue, or of all queues",
    method: "get",
    path: "/v1/schedules",
    query: s.partial({ queue: Queue }),
    responses: { 200: s.json(s.object({ schedules: s.list(Schedule) }), "The schedules."), ...LATE },
    answer: async ({ query }, { cluster }) => ok({ schedules: await schedulesOf(cluster, query.queue) }),
  },
  {
    operationId: "setSchedule",
    summary: "Send a job at each time that matches a cron pattern",
    description: "The schedule replaces the queue's schedule of the same name.",
    method: "put",
    path: "/v1/schedules/{queue}",
    target: "created-or-replaced",
    body: s.named("SetSchedule", s.object({ pattern }, { name, timeZone, ...DATA })),
    bodyBytes: BODY_BYTES.value,
    responses: { 200: s.json(s.object({ dueAt: Time }), "The time of the next job."), ...CHANGED },
    async answer({ subject: queue, body }, { cluster }) {
      const { pattern, name, timeZone } = body;
      return ok(await setSchedule(cluster, queue, pattern, { name, timeZone, data: valueIn(body, "data", "bytes") }));
    },
  },
  {
    operationId: "removeSchedule",
    summary: "Remove a schedule",
    method: "delete",
    path: "/v1/schedules/{queue}",
    query: s.partial({ name }),
    responses: {
      200: s.json(s.object({ removed: s.text() }), "The schedule was removed. Jobs that it has sent are kept."),
      404: "The queue has no schedule of this name.",
      ...CHANGED,
    },
    answer: async ({ subject, query }, { cluster }) =>
      ok({ removed: await removeSchedule(cluster, subject, query.name) }),
  },
];

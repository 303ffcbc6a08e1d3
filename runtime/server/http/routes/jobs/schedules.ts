/** Routes that list, set and remove the schedules of queues. */

import { z } from "@hono/zod-openapi";
import { removeSchedule, schedulesOf, setSchedule } from "../../../../jobs/inspection.js";
import { ok } from "../../protocol/answers.js";
import { BODY_BYTES } from "../../protocol/body.js";
import { readObject } from "../../protocol/request.js";
import { fromQuery, type Route } from "../../route.js";
import { BAD, Bytes, DOWN, Json, json, LARGE, LATE, Problem } from "../../schemas.js";
import { Queue, QueuePath, Time, valueIn } from "./requests.js";

const Name = z
  .string()
  .meta({ description: "Tells several schedules of a queue apart. Default: the unnamed schedule.", example: "nightly" })
  .optional();
const Pattern = z.string().meta({ description: "A cron pattern.", example: "0 3 * * *" });
const TimeZone = z
  .string()
  .meta({ description: "The time zone of the pattern. Default: UTC.", example: "Europe/Berlin" });
const Requested = z
  .object({
    pattern: Pattern,
    name: Name,
    timeZone: TimeZone.optional(),
    data: Json.optional(),
    bytes: Bytes.optional(),
  })
  .openapi("SetSchedule");
const Schedule = z
  .object({ queue: Queue, name: Name, pattern: Pattern, timeZone: TimeZone, dueAt: Time })
  .openapi("Schedule");

const CHANGED = { 409: json(Problem, "Aborted. The schedule was not changed."), ...BAD, ...DOWN, ...LATE };
const FIELDS = Object.keys(Requested.shape);

export const scheduleRoutes: readonly Route[] = [
  {
    operationId: "readSchedules",
    method: "get",
    path: "/v1/schedules",
    summary: "List schedules",
    request: { query: z.object({ queue: Queue.optional() }) },
    responses: {
      200: json(z.object({ schedules: z.array(Schedule) }), "The schedules of the queue, or of all queues."),
      ...BAD,
      ...DOWN,
      ...LATE,
    },
    answer: fromQuery(["queue"], async ({ queue }, { cluster }) => ({ schedules: await schedulesOf(cluster, queue) })),
  },
  {
    operationId: "setSchedule",
    method: "put",
    path: "/v1/schedules/{queue}",
    summary: "Send a job at each time that matches a cron pattern",
    request: { params: QueuePath, body: json(Requested, "It replaces the queue's schedule of the same name.") },
    responses: { 200: json(z.object({ dueAt: Time }), "The time of the next job."), ...CHANGED, ...LARGE },
    async answer(request, { cluster }, queue) {
      const body = await readObject(request, FIELDS, BODY_BYTES.value);
      const { pattern, name, timeZone } = body;
      return ok(await setSchedule(cluster, queue, pattern, { name, timeZone, data: valueIn(body, "data", "bytes") }));
    },
  },
  {
    operationId: "removeSchedule",
    method: "delete",
    path: "/v1/schedules/{queue}",
    summary: "Remove a schedule",
    request: { params: QueuePath, query: z.object({ name: Name }) },
    responses: {
      200: json(z.object({ removed: z.string() }), "The schedule was removed. Jobs that it has sent are kept."),
      404: json(Problem, "The queue has no schedule of this name."),
      ...CHANGED,
    },
    answer: fromQuery(["name"], async ({ name }, { cluster }, queue) => ({
      removed: await removeSchedule(cluster, queue, name),
    })),
  },
];

/** Describes the routes for schedules. */

import { z } from "@hono/zod-openapi";
import { BAD, Bytes, DOWN, Json, json, LARGE, LATE, type Operations, Problem } from "../schemas.js";
import { Queue, QueuePath, Time } from "./schemas.js";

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

export const scheduleOperations: Operations = {
  readSchedules: {
    summary: "List schedules",
    request: { query: z.object({ queue: Queue.optional() }) },
    responses: {
      200: json(z.object({ schedules: z.array(Schedule) }), "The schedules of the queue, or of all queues."),
      ...BAD,
      ...DOWN,
      ...LATE,
    },
  },
  setSchedule: {
    summary: "Send a job at each time that matches a cron pattern",
    request: { params: QueuePath, body: json(Requested, "It replaces the queue's schedule of the same name.") },
    responses: { 200: json(z.object({ dueAt: Time }), "The time of the next job."), ...CHANGED, ...LARGE },
  },
  removeSchedule: {
    summary: "Remove a schedule",
    request: { params: QueuePath, query: z.object({ name: Name }) },
    responses: {
      200: json(z.object({ removed: z.string() }), "The schedule was removed. Jobs that it has sent are kept."),
      404: json(Problem, "The queue has no schedule of this name."),
      ...CHANGED,
    },
  },
};

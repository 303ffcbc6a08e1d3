/** What the routes for jobs, schedules and tickets share: their parameters, and how values and disconnects are read. */

import { z } from "@hono/zod-openapi";
import { AyesError } from "../../../../api/errors.js";
import type { Value } from "../../../../api/operations.js";
import { decodeBase64 } from "../../protocol/answers.js";
import type { Request } from "../../protocol/request.js";

export const Queue = z.string().meta({ description: "The name of a queue.", example: "mails" });
export const QueuePath = z.object({ queue: Queue });
export const JobId = z.string().meta({ description: "The id of a job.", example: "order-7" });
export const Time = z.number().describe("Milliseconds since the Unix epoch.");
export const Matching = z.object({
  group: z.string().min(1).describe("Only the jobs of this group."),
  error: z.string().min(1).describe("Only the jobs whose latest error contains this text. It is case-sensitive."),
  cause: z.string().min(1).describe("Only the jobs with this cause, as `/v1/causes/{queue}` reports it."),
});

/** Reads a value that a body has either as JSON or as base64. */
export function valueIn(body: Record<string, unknown>, jsonField: string, bytesField: string): Value | undefined {
  const { [jsonField]: value, [bytesField]: bytes } = body;
  if (bytes === undefined) return value as Value | undefined;
  if (value === undefined) return decodeBase64(bytes, bytesField);
  throw new AyesError("invalid", `the body must have either ${jsonField} or ${bytesField}, not both`);
}

/** Returns a signal that is aborted when the client disconnects. */
export function disconnectOf({ env: { outgoing } }: Request): AbortSignal {
  const controller = new AbortController();
  if (outgoing.destroyed) controller.abort();
  outgoing.once("close", () => controller.abort());
  return controller.signal;
}

/** Describes the routes for recordings. */

import { z } from "@hono/zod-openapi";
import { BAD, media, NOT_JSON, type Operations } from "./schemas.js";

export const recordingOperations: Operations = {
  record: {
    summary: "Stream a recording for `ayes replay`",
    description: "The recording begins with the current state of each node. Recording slows the cluster down.",
    request: { body: { content: { "application/json": { schema: z.object({}) } } } },
    responses: {
      200: media("application/x-ndjson", z.any(), "JSON lines, until the client disconnects."),
      ...NOT_JSON,
      ...BAD,
    },
  },
};

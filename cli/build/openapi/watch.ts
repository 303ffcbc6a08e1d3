/** Describes the routes for watches. */

import { z } from "@hono/zod-openapi";
import { BAD, DOWN, json, KeyInQuery, KeyJson, media, type Operations, Problem } from "./schemas.js";

export const watchOperations: Operations = {
  watch: {
    summary: "Stream the committed changes of keys in order (server-sent events)",
    request: {
      query: z
        .object({
          prefix: KeyInQuery,
          prefixJson: KeyJson,
          since: z
            .string()
            .describe("Start after this position. `begin` starts at the oldest retained change. Default: now."),
          replica: z.string(),
        })
        .partial(),
      headers: z
        .object({
          "last-event-id": z.string().describe("An alternative to `since`, which browsers send when they reconnect."),
        })
        .partial(),
    },
    responses: {
      200: media("text/event-stream", z.string(), "Events, until the client disconnects."),
      410: json(
        Problem,
        "The changes after this position are no longer retained. Read the data again, then watch from the position of that read.",
      ),
      ...BAD,
      ...DOWN,
    },
  },
};

/** Describes the routes for metrics. */

import { z } from "@hono/zod-openapi";
import { media, type Operations } from "./schemas.js";

export const metricOperations: Operations = {
  readMetrics: {
    summary: "Get Prometheus metrics",
    responses: {
      200: media("text/plain", z.string(), "The metrics in the Prometheus text format."),
    },
  },
};

/** The route for Prometheus: all figures of the cluster and of the server in front of it. */

import { joinMetrics } from "../../../diagnostics/endings.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";

const CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

export const metricRoutes: readonly Route[] = [
  {
    operationId: "readMetrics",
    summary: "Get Prometheus metrics",
    method: "get",
    path: "/metrics",
    responses: { 200: s.media("text/plain", s.text(), "The metrics in the Prometheus text format.") },
    async answer(_, { cluster, traffic }) {
      const text = joinMetrics(await cluster.metrics(), await traffic.text());
      return new Response(text, { headers: { "content-type": CONTENT_TYPE, "cache-control": "no-store" } });
    },
  },
];

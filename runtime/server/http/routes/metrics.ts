/** The route for Prometheus: all figures of the cluster and of the server in front of it. */

import { joinMetrics } from "../../../diagnostics/endings.js";
import { queryOf } from "../protocol/request.js";
import type { Route } from "../route.js";

const CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

export const metricRoutes: readonly Route[] = [
  {
    operationId: "readMetrics",
    method: "get",
    path: "/metrics",
    async answer(request, { cluster, traffic }) {
      queryOf(request, []);
      const text = joinMetrics(await cluster.metrics(), await traffic.text());
      return new Response(text, { headers: { "content-type": CONTENT_TYPE, "cache-control": "no-store" } });
    },
  },
];

/** The HTTP interface of a cluster: all its routes, each of which stands with its answer in a file of `routes/`. */

import { VERSION } from "../../support/version.js";
import { requireRole } from "../access/rights.js";
import type { Api } from "./app.js";
import { documentRoute, OPENAPI_PATH } from "./openapi.js";
import { ok } from "./protocol/answers.js";
import { isWrite } from "./protocol/request.js";
import type { ClusterServed, Route } from "./route.js";
import { backupRoutes } from "./routes/backup.js";
import { ballotRoutes } from "./routes/ballots.js";
import { constraintRoutes } from "./routes/constraints.js";
import { doubtRoutes } from "./routes/doubt.js";
import { type Extra, extraRoute } from "./routes/extra.js";
import { faultRoutes } from "./routes/faults.js";
import { fileRoutes } from "./routes/files.js";
import { allJobRoutes } from "./routes/jobs/all.js";
import { keyRoutes } from "./routes/keys.js";
import { metricRoutes } from "./routes/metrics.js";
import { nodeRoutes } from "./routes/nodes.js";
import { readRoutes } from "./routes/reads.js";
import { recordingRoutes } from "./routes/recording.js";
import { repairRoutes } from "./routes/repair.js";
import { roomRoutes } from "./routes/room.js";
import { sessionRoutes } from "./routes/session.js";
import { statusRoutes } from "./routes/status.js";
import { steppingRoutes } from "./routes/stepping.js";
import { traceRoutes } from "./routes/traces.js";
import { transactionRoutes } from "./routes/transactions.js";
import { validatorRoutes } from "./routes/validators.js";
import { watchRoutes } from "./routes/watch.js";
import type { Views } from "./views.js";

const WELCOME = {
  name: "ayes",
  version: VERSION,
  says: "An atomic-commit engine: a transaction commits all of its operations or none.",
  links: {
    status: "/v1/status",
    openapi: OPENAPI_PATH,
    keys: "/v1/keys/{key}",
    files: "/v1/files/{path}",
    transactions: "/v1/transactions",
    constraints: "/v1/constraints",
  },
};

const welcomeRoute: Route = {
  method: "get",
  path: "/",
  ignoresUnknown: true,
  answer: () => ({ ...ok(WELCOME), headers: { vary: "accept" } }),
};

/** In the order of the OpenAPI document. */
const ROUTES: readonly Route<ClusterServed>[] = [
  welcomeRoute,
  ...keyRoutes,
  ...readRoutes,
  ...fileRoutes,
  ...transactionRoutes,
  ...allJobRoutes,
  ...statusRoutes,
  ...watchRoutes,
  ...validatorRoutes,
  ...ballotRoutes,
  ...constraintRoutes,
  ...faultRoutes,
  ...steppingRoutes,
  ...repairRoutes,
  ...traceRoutes,
  ...recordingRoutes,
  ...backupRoutes,
  ...doubtRoutes,
  ...metricRoutes,
  ...nodeRoutes,
  ...roomRoutes,
];

/** The paths of all routes, with `{names}` in place of parameters. */
export const PATHS: readonly string[] = [
  ...new Set([...ROUTES, ...sessionRoutes].map(({ path }) => path).concat(OPENAPI_PATH)),
];

export function clusterApi(views: Views, extras: readonly Extra[]): Api<ClusterServed> {
  const routes = [...ROUTES, ...extras.map(extraRoute)];
  return {
    routes: [...routes, documentRoute([...sessionRoutes, ...routes])],
    servedFor(grant, request) {
      // Refuses a reader's write before its body is read. The cluster itself compares everything else with the rights.
      if (isWrite(request)) requireRole(grant, "client");
      return views.of(grant);
    },
  };
}

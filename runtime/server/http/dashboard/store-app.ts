/** The HTTP API that `ayes dashboard` and `app.dashboard()` serve: the routes of a cluster's server that the store's engine has. */

import { AyesError } from "../../../api/errors.js";
import type { EngineStatus, Offer } from "../../../engines/calls/features.js";
import type { Grant } from "../../../engines/calls/roles.js";
import type { Engine } from "../../../engines/engine.js";
import { VERSION } from "../../../support/version.js";
import { ClusterStore } from "../../../transactions/cluster-store.js";
import type { EngineStore } from "../../../transactions/store.js";
import { restricted } from "../../access/restricted.js";
import { requireRole } from "../../access/rights.js";
import type { Api } from "../app.js";
import { documentRoute, OPENAPI_PATH } from "../openapi.js";
import { ok } from "../protocol/answers.js";
import { Bodies } from "../protocol/body-stream.js";
import { PATIENCE_MS } from "../protocol/connection-limits.js";
import { isWrite } from "../protocol/request.js";
import type { FilesServed, Route, Served } from "../route.js";
import { doubtRoutes } from "../routes/doubt.js";
import { fileRoutes } from "../routes/files.js";
import { allJobRoutes } from "../routes/jobs/all.js";
import { keyRoutes } from "../routes/keys.js";
import { metricRoutes } from "../routes/metrics.js";
import { readRoutes } from "../routes/reads.js";
import { statusRoutes } from "../routes/status.js";
import { traceRoutes } from "../routes/traces.js";
import { transactionRoutes } from "../routes/transactions.js";
import { watchRoutes } from "../routes/watch.js";
import { choice, json, named, object, text } from "../schema.js";

/** `name` says for people where the data is. */
export type Shown = { store: EngineStore; engine: Engine; readOnly: boolean; name?: string };

const WELCOME = { name: "ayes", version: VERSION, links: { status: "/v1/status", openapi: OPENAPI_PATH } };

/** The limit on concurrent uploads protects the memory of the process, so all dashboards and grants share it. */
const BODIES = new Bodies(PATIENCE_MS);

/** Reading a key or a job would create the tables for them. */
const DATA_ROUTES: readonly Route<FilesServed>[] = [
  ...keyRoutes,
  ...readRoutes,
  ...fileRoutes,
  ...transactionRoutes,
  ...allJobRoutes,
  ...watchRoutes,
];

export function offerOf({ store, readOnly }: Shown): Offer {
  return { features: store instanceof ClusterStore ? ["nodes", "traces"] : [], readOnly };
}

function routesOf(shown: Shown): Route<FilesServed>[] {
  const welcome = () => ({ ...ok(WELCOME), headers: { vary: "accept" } });
  // Like restarts and repairs, heuristic decisions in a cluster need an admin of the cluster's own server.
  const own =
    shown.store instanceof ClusterStore
      ? [...statusRoutes, ...traceRoutes, ...doubtRoutes.filter(({ method }) => method === "get")]
      : [statusRoute(shown), ...doubtRoutes];
  const routes: Route<FilesServed>[] = [
    { method: "get", path: "/", ignoresUnknown: true, answer: welcome },
    ...DATA_ROUTES.map((route) => withoutCreation(route, shown.engine)),
    ...own,
    ...metricRoutes,
  ];
  return [...routes, documentRoute(routes)];
}

export function storeApi(shown: Shown, traffic: Served["traffic"]): Api<FilesServed> {
  // Without a cluster, `routesOf` has chosen routes that use only the calls of a store.
  const whole = shown.store as ClusterStore;
  const views = new WeakMap<Grant, FilesServed>();
  const viewOf = (grant: Grant): FilesServed => {
    const rights = { grant, chaos: true };
    // A restricted cluster keeps jobs as hidden keys, and would not find the job table. A token with prefixes has no jobs anyway.
    const cluster = grant.prefixes ? restricted(whole, rights) : whole;
    return { cluster, rights, traffic, bodies: BODIES, patienceMs: PATIENCE_MS };
  };
  return {
    routes: routesOf(shown),
    servedFor(grant, request) {
      if (isWrite(request) && shown.readOnly) throw refusedAsReadOnly();
      if (isWrite(request)) requireRole(grant, "client");
      return views.getOrInsertComputed(grant, viewOf);
    },
  };
}

function refusedAsReadOnly(): AyesError {
  return new AyesError("forbidden", "this dashboard is read-only, so nothing was changed", {
    next: "use `ayes jobs`, or a dashboard without --read-only or the option readOnly",
  });
}

function statusRoute({ engine, name }: Shown): Route {
  const isSql = engine.capabilities.hasTables !== undefined;
  const labels = isSql ? engine.capabilities.participants?.members.map(({ label }) => label) : undefined;
  const status: EngineStatus = { engine: isSql ? "sql" : "etcd", name: name ?? labels?.join(", ") ?? engine.name };
  const schema = named("EngineStatus", object({ engine: choice(["sql", "etcd"]), name: text() }));
  return {
    operationId: "readStatus",
    summary: "Get the kind and the name of the engine",
    method: "get",
    path: "/v1/status",
    ignoresUnknown: true,
    responses: { 200: json(schema, "The engine, which is not contacted for this.") },
    answer: () => ok(status),
  };
}

/** Looking at the dashboard must not create tables in the database of an application that uses no keys or jobs. */
function withoutCreation(route: Route<FilesServed>, { capabilities }: Engine): Route<FilesServed> {
  return {
    ...route,
    async answer(input, from) {
      if (isWrite(input.request) || (await capabilities.hasTables?.()) !== false) return route.answer(input, from);
      throw new AyesError("not-found", "this database holds no keys or jobs yet", {
        next: "they appear when the application writes its first key or sends its first job",
      });
    },
  };
}

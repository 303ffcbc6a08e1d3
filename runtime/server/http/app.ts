/** Makes the applications of a server: each mistake gets the same kind of answer, and pages of other sites get none. */

import type { HttpBindings } from "@hono/node-server";
import { Hono } from "hono";
import { onBehalfOf } from "../../diagnostics/tracing.js";
import type { Offer } from "../../engines/calls/features.js";
import type { Grant } from "../../engines/calls/roles.js";
import type { Authenticator } from "./authenticator.js";
import { isProbe, mountHealth, type Readiness } from "./health.js";
import { matcherOf } from "./http-traffic.js";
import { errorForClient } from "./incidents.js";
import type { Pages } from "./pages.js";
import { type Answer, answerToError, errorBody, refusal } from "./protocol/answers.js";
import { cutOff } from "./protocol/body-stream.js";
import { ANY_NAME, type Names, refusalOf, refusalOfPage, SESSION_PATH } from "./protocol/guard.js";
import { noteToken } from "./protocol/idempotency-key.js";
import { pathOf, type Request } from "./protocol/request.js";
import { send } from "./protocol/send.js";
import { type Access, type HttpApp, mount, type Route } from "./route.js";
import { sessionRoutes } from "./routes/session.js";

/** What a server needs of an application. */
export type Application = Pick<HttpApp, "fetch">;

/** Routes, and what they may use for a request with a grant. `servedFor` throws if the grant does not allow the request. */
export type Api<From> = { routes: readonly Route<From>[]; servedFor(grant: Grant, request: Request): From };

/** Answers mistakes, and nothing else yet. It checks neither origins nor tokens. */
export function plainApp(): HttpApp {
  // The path stays as it was sent: each key in it is decoded once, by `subjectReader`.
  const app: HttpApp = new Hono({ getPath: (_, given) => pathOf(given?.env as HttpBindings) });
  app.onError((error, request) => send(request, answerToError(errorForClient(error))));
  return app;
}

/** Refuses requests of other sites' pages before they are routed. */
export function guarded(app: HttpApp, names?: Names): Application {
  const fetch: Application["fetch"] = (raw, bindings) => {
    const env = bindings as HttpBindings;
    const foreign = refusalOf(env.incoming, isProbe(env) ? ANY_NAME : names) ?? refusalOfPage(env.incoming);
    return foreign ? send({ env }, foreign) : app.fetch(raw, env);
  };
  return { fetch };
}

export type PublicOptions<From> = {
  /** The host names of the server; the loopback names by default. */
  names?: Names | undefined;
  authenticator: Authenticator;
  /** Why the cluster does not serve now, if it does not. */
  isReady: Readiness;
  /** Whether admins may ask for faults. */
  chaos: boolean;
  /** Absent for a cluster, which offers everything. */
  offer?: Offer;
  api: Api<From>;
  /** Served without a token: the page asks for one itself. */
  pages?: Pages | undefined;
};

/** Serves health, pages and signing in to everyone. Any other request is authenticated first, even one without a route. */
export function publicApp<From extends object>(options: PublicOptions<From>): Application {
  const { names, authenticator, isReady, chaos, offer, api, pages } = options;
  const identified = (request: Request, next: () => Promise<Response>): Promise<Response> =>
    afterArrivals().then(() => authenticator.identify(request.env.incoming)?.then(next) ?? next());
  const authenticated: Access<From> = (request, handle) =>
    identified(request, () => {
      const { incoming, outgoing } = request.env;
      // The response of a client that has left meanwhile would never report its end.
      if (incoming.socket.destroyed) throw cutOff();
      const client = authenticator.authenticate(incoming);
      if (client.token) noteToken(incoming, client.token.name);
      const forget = authenticator.endWithCredential(client, () => outgoing.destroy());
      outgoing.on("close", forget);
      return onBehalfOf(incoming.headers, () => handle(api.servedFor(client.grant, request)));
    });
  const app = plainApp();
  mountHealth(app, isReady);
  app.get("/", (request, next) => pages?.index(request) ?? next());
  pages?.mount(app);
  mount(app, sessionRoutes, (request, handle) => identified(request, () => handle({ authenticator, chaos, offer })));
  mount(app, api.routes, authenticated);
  app.notFound((request) =>
    pathOf(request.env) === SESSION_PATH
      ? refuseUnrouted(request, sessionRoutes)
      : authenticated(request, () => refuseUnrouted(request, api.routes)),
  );
  return guarded(app, names);
}

let arrivals: Promise<void> | undefined;

/**
 * Resolves when the event loop has read all requests of this turn. They then share one check of the token file, their small bodies
 * are complete, and their writes meet in one batch.
 */
function afterArrivals(): Promise<void> {
  arrivals ??= new Promise((resolve) =>
    setImmediate(() => {
      arrivals = undefined;
      resolve();
    }),
  );
  return arrivals;
}

/** Answers a request that none of these routes has taken: with 405 if its path has other methods, and otherwise with 404. */
export async function refuseUnrouted(
  request: Request,
  routes: readonly Pick<Route, "method" | "path">[],
): Promise<Response> {
  const path = pathOf(request.env);
  const allowed = routes
    .filter((route) => matcherOf(route.path).test(path))
    .flatMap(({ method }) => (method === "get" ? ["GET", "HEAD"] : [method.toUpperCase()]));
  if (allowed.length === 0) return send(request, noSuchPage(path));
  const detail = `the method ${request.req.method} is not allowed on this route`;
  const headers = { allow: allowed.join(", ") };
  return send(request, { ...refusal(405, detail, `use ${allowed.join(" or ")}`), headers });
}

function noSuchPage(path: string): Answer {
  const detail = `there is no route ${path.slice(0, 200)}`;
  return { status: 404, body: errorBody({ code: "not-found", detail }, "see /v1/openapi.json for all routes") };
}

/** Makes the applications of a server: each mistake gets the same kind of answer, and pages of other sites get none. */

import type { HttpBindings } from "@hono/node-server";
import { Hono } from "hono";
import { onBehalfOf } from "../../diagnostics/tracing.js";
import type { Offer } from "../../engines/calls/features.js";
import type { Grant } from "../../engines/calls/roles.js";
import type { Authenticator } from "./authenticator.js";
import { isProbe, mountHealth, type Readiness } from "./health.js";
import { errorForClient } from "./incidents.js";
import type { Pages } from "./pages.js";
import { type Answer, answerToError, errorBody } from "./protocol/answers.js";
import { ANY_NAME, type Names, refusalOf, refusalOfPage } from "./protocol/guard.js";
import { noteToken } from "./protocol/idempotency-key.js";
import { pathOf, type Request } from "./protocol/request.js";
import { type HttpApp, mount, send } from "./route.js";
import { sessionRoutes } from "./routes/session.js";

/** Answers mistakes, and nothing else yet. It checks neither origins nor tokens. */
export function plainApp(): HttpApp {
  // The path stays as it was sent: each key in it is decoded once, by `subjectOf`.
  const app: HttpApp = new Hono({ getPath: (_, given) => pathOf(given?.env as HttpBindings) });
  app.onError((error, request) => send(request, answerToError(errorForClient(error))));
  app.notFound((request) => send(request, noSuchPage(request)));
  return app;
}

/** Refuses requests of other sites' pages. */
export function guardedApp(names?: Names): HttpApp {
  const app = plainApp();
  app.use(async (request, next) => {
    const { incoming } = request.env;
    const foreign = refusalOf(incoming, isProbe(request) ? ANY_NAME : names) ?? refusalOfPage(incoming);
    return foreign ? send(request, foreign) : next();
  });
  return app;
}

export type PublicOptions = {
  /** The host names of the server; the loopback names by default. */
  names?: Names | undefined;
  authenticator: Authenticator;
  /** Why the cluster does not serve now, if it does not. */
  isReady: Readiness;
  /** Whether admins may ask for faults. */
  chaos: boolean;
  /** Absent for a cluster, which offers everything. */
  offer?: Offer;
  /** The application for clients with this grant. */
  appFor(grant: Grant): HttpApp;
  /** Served without a token: the page asks for one itself. */
  pages?: Pages | undefined;
};

/** Serves health, pages and signing in; then authenticates the client and passes the request on. */
export function publicApp({ names, authenticator, isReady, chaos, offer, appFor, pages }: PublicOptions): HttpApp {
  const app = guardedApp(names);
  mountHealth(app, isReady);
  app.get("/", (request, next) => pages?.index(request) ?? next());
  pages?.mount(app);
  app.use((request, next) => authenticator.identify(request.env.incoming)?.then(next) ?? next());
  mount(app, sessionRoutes, { authenticator, chaos, offer });
  app.all("*", (request) => {
    const { incoming, outgoing } = request.env;
    const client = authenticator.authenticate(incoming);
    if (client.token) noteToken(incoming, client.token.name);
    const forget = authenticator.endWithCredential(client, () => outgoing.destroy());
    outgoing.once("close", forget);
    return onBehalfOf(incoming.headers, () => appFor(client.grant).fetch(request.req.raw, request.env));
  });
  return app;
}

function noSuchPage(request: Request): Answer {
  const message = `there is no route ${pathOf(request.env).slice(0, 200)}`;
  return {
    status: 404,
    body: errorBody({ code: "not-found", detail: message }, "see /v1/openapi.json for all routes"),
  };
}

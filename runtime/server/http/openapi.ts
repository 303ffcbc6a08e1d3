/** Describes routes as the OpenAPI document that people and generators read at `/v1/openapi.json`. */

import { OpenAPIHono, type RouteConfig, z } from "@hono/zod-openapi";
import { VERSION } from "../../support/version.js";
import { ok } from "./protocol/answers.js";
import type { Route } from "./route.js";

type Described = Omit<Route, "answer">;

export const OPENAPI_PATH = "/v1/openapi.json";

/** Serves the document of these routes, which is made when it is first asked for. */
export function documentRoute(routes: readonly Described[]): Route {
  let document: object | undefined;
  const answer = async () => {
    document ??= documentOf(routes);
    return ok(document);
  };
  return { method: "get", path: OPENAPI_PATH, hide: true, responses: {}, answer };
}

function documentOf(routes: readonly Described[]): object {
  const info = {
    title: "Ayes",
    version: VERSION,
    description: "The HTTP API of an Ayes cluster. A transaction commits all of its operations or none.",
  };
  const app = new OpenAPIHono();
  app.openAPIRegistry.registerComponent("securitySchemes", "token", { type: "http", scheme: "bearer" });
  for (const route of routes) if (!route.hide) app.openAPIRegistry.registerPath(describe(route));
  return app.getOpenAPI31Document({ openapi: "3.1.0", info, security: [{ token: [] }, {}] });
}

const CONFIRMS = "Confirms that the request is intended. A page of another site cannot make a browser send it.";

/** Declares the header `x-ayes` as a parameter of each route that requires it. */
function describe({ operationId, method, path, summary = "", description, request, responses, word }: Described) {
  const headers = word && z.object({ "x-ayes": z.literal(word).meta({ description: CONFIRMS }) });
  return {
    ...{ operationId, method, path, summary, responses },
    ...(description !== undefined && { description }),
    request: { ...request, ...(headers && { headers }) },
  } as RouteConfig;
}

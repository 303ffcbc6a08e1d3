/** Serves `/v1/openapi.json`, which is made from the declarations of the routes that a server has. */

import { VERSION } from "../../support/version.js";
import { ok } from "./protocol/answers.js";
import type { Route } from "./route.js";
import { Id, KeyText, NodeName, Path, Problem, Queue, Ticket } from "./routes/schemas.js";
import { choice, DEFINITION, json, partial, type Schema, text } from "./schema.js";

type Declaration = Omit<Route, "answer">;

export const OPENAPI_PATH = "/v1/openapi.json";

const INFO = {
  title: "Ayes",
  version: VERSION,
  description: "The HTTP API of an Ayes cluster. A transaction commits all of its operations or none.",
};

/** The parameter of a path, by the first of these parts that the path contains. */
const SUBJECTS: Readonly<Record<string, Schema>> = {
  "{key}": KeyText,
  "{path}": Path,
  "{queue}": Queue,
  "{ticket}": Ticket,
  "/nodes/{id}": NodeName,
  "/contents/{id}": text("The field `staged` in the response to the upload."),
  "{id}": Id,
};

/** The server itself can answer any request with these errors. */
const EVERYWHERE = {
  400: "The request is not valid.",
  401: "The token is missing, invalid or has been removed.",
  403: "The request is cross-site, or the token does not allow it.",
  503: "The server is overloaded, or the cluster or a required node is unavailable.",
  default: "Another error. Its `code` says which.",
};
const CONFIRMATION = "Confirms that the request is intended. A page of another site cannot make a browser send it.";

/** Serves the document of these routes, which is made when it is first asked for. */
export function documentRoute(routes: readonly Declaration[]): Route {
  let document: object | undefined;
  const answer = () => {
    document ??= documentOf(routes);
    return ok(document);
  };
  return { method: "get", path: OPENAPI_PATH, ignoresUnknown: true, answer };
}

function documentOf(routes: readonly Declaration[]): object {
  const paths: Record<string, object> = {};
  for (const route of routes) {
    if (route.operationId) paths[route.path] = { ...paths[route.path], [route.method]: operationOf(route) };
  }
  const components = { securitySchemes: { token: { type: "http", scheme: "bearer" } }, schemas: namedIn(paths) };
  return { openapi: "3.1.0", info: INFO, security: [{ token: [] }, {}], components, paths };
}

function operationOf(route: Declaration): object {
  const { operationId, summary, description, body, word } = route;
  const types = Object.entries(route.rawBody ?? (body ? { "application/json": body } : {}));
  const content = Object.fromEntries(types.map(([type, schema]) => [type, { schema }]));
  const requestBody = types.length > 0 ? { description: body?.description, required: true, content } : undefined;
  const declared = {
    ...EVERYWHERE,
    ...(requestBody && { 413: "The request exceeds a size limit." }),
    ...(word !== undefined && { 415: "The content type is not application/json." }),
    ...route.responses,
  };
  const responses = Object.fromEntries(
    Object.entries(declared).map(([status, one]) => [status, typeof one === "string" ? json(Problem, one) : one]),
  );
  return { operationId, summary, description, parameters: parametersOf(route), requestBody, responses };
}

function parametersOf({ path, query = partial({}), headers = {}, word }: Declaration): object[] {
  const parameter = (place: string, name: string, schema: Schema, required = false): object => {
    return { name, in: place, required, description: schema.description, schema };
  };
  const [, name] = /\{(\w+)\}/.exec(path) ?? [];
  const [, subject = text()] = Object.entries(SUBJECTS).find(([part]) => path.includes(part)) ?? [];
  const { properties = {}, required = [] } = query;
  return [
    ...(name === undefined ? [] : [parameter("path", name, subject, true)]),
    ...Object.entries(properties).map(([name, schema]) => parameter("query", name, schema, required.includes(name))),
    ...Object.entries(headers).map(([name, schema]) => parameter("header", name, schema)),
    ...(word === undefined ? [] : [parameter("header", "x-ayes", choice([word], CONFIRMATION), true)]),
  ];
}

/** Collects the named schemas to which a part of the document refers, directly or through other schemas. */
function namedIn(part: unknown, found: Record<string, Schema> = {}): Record<string, Schema> {
  if (typeof part !== "object" || part === null) return found;
  const definition = (part as Schema)[DEFINITION];
  if (definition) found[definition.name] = definition.schema;
  for (const inner of Object.values(definition?.schema ?? part)) namedIn(inner, found);
  return found;
}

/** Serves `/v1/openapi.json`. The build generates all descriptions, and a server selects those of the routes that it has. */

import { VERSION } from "../../support/version.js";
import { ok } from "./protocol/answers.js";
import type { Route } from "./route.js";

type Described = Omit<Route, "answer">;

export const OPENAPI_PATH = "/v1/openapi.json";

const INFO = {
  title: "Ayes",
  version: VERSION,
  description: "The HTTP API of an Ayes cluster. A transaction commits all of its operations or none.",
};

/** Serves the document of these routes, which is made when it is first asked for. */
export function documentRoute(routes: readonly Described[]): Route {
  let document: object | undefined;
  const answer = async () => {
    document ??= await documentOf(routes);
    return ok(document);
  };
  return { method: "get", path: OPENAPI_PATH, answer };
}

async function documentOf(routes: readonly Described[]): Promise<object> {
  const { OPERATIONS, SCHEMAS } = await import("#openapi");
  const paths: Record<string, object> = {};
  for (const { operationId, describedAs, method, path, summary, word } of routes) {
    if (operationId === undefined) continue;
    const generated = OPERATIONS[describedAs ?? operationId];
    if (generated === undefined) throw new Error(`cli/build/openapi does not describe the route ${operationId}`);
    const operation = { operationId, ...generated, ...(summary !== undefined && { summary }) };
    if (word !== undefined) operation.parameters = [...(generated.parameters ?? []), confirmation(word)];
    paths[path] = { ...paths[path], [method]: operation };
  }
  const securitySchemes = { token: { type: "http", scheme: "bearer" } };
  const components = { securitySchemes, schemas: referencedBy(paths, SCHEMAS), parameters: {} };
  return { openapi: "3.1.0", info: INFO, security: [{ token: [] }, {}], components, paths, webhooks: {} };
}

/** Declares the header `x-ayes` for a route that requires it. */
function confirmation(word: string): object {
  const description = "Confirms that the request is intended. A page of another site cannot make a browser send it.";
  return {
    name: "x-ayes",
    in: "header",
    required: true,
    description,
    schema: { type: "string", enum: [word], description },
  };
}

/** Returns the schemas to which the paths refer, directly or through other schemas. */
function referencedBy(paths: object, schemas: Readonly<Record<string, object>>): object {
  const namesIn = (part: unknown): string[] => JSON.stringify(part).match(/(?<="#\/components\/schemas\/)[^"]+/g) ?? [];
  const names = new Set(namesIn(paths));
  for (const name of names) for (const further of namesIn(schemas[name])) names.add(further);
  return Object.fromEntries([...names].map((name) => [name, schemas[name]]));
}

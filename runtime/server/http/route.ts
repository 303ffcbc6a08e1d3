/** The declaration of a route, from which a server checks and answers requests, and `openapi.ts` describes them. */

import type { HttpBindings } from "@hono/node-server";
import type { Hono } from "hono";
import type { ReturningCluster } from "../../api/cluster/cluster.js";
import type { Role } from "../../engines/calls/roles.js";
import type { Call, Rights } from "../../engines/calls/table.js";
import { checkNode } from "../../validation/requests.js";
import { requireCall, requireRole } from "../access/rights.js";
import type { Room } from "../room/room.js";
import { type HttpTraffic, noteRoute } from "./http-traffic.js";
import { type Answer, refusal } from "./protocol/answers.js";
import { countingBody } from "./protocol/body.js";
import type { Bodies } from "./protocol/body-stream.js";
import { requireImplied, type Target } from "./protocol/preconditions.js";
import {
  headerOf,
  isWrite,
  type Query,
  queryOf,
  type Request,
  readObject,
  requireNoFields,
  requireNoQuery,
  subjectReader,
  typeOf,
} from "./protocol/request.js";
import { send } from "./protocol/send.js";
import { type Fields, fieldsOf, type Responses, type Schema } from "./schema.js";

/** An application that answers requests of Node's HTTP server. */
export type HttpApp = Hono<{ Bindings: HttpBindings }>;

/** What a route can use in every server, and in `app.dashboard()`. */
export type Served = { cluster: ReturningCluster; rights: Rights; traffic: Pick<HttpTraffic, "text"> };

/** What the routes for files need. */
export type FilesServed = Served & {
  bodies: Bodies;
  /** How long a client may take for the next part of a file. */
  patienceMs: number;
};

/** What a route can use in a cluster's own server. */
export type ClusterServed = FilesServed & { room: Room };

/** A request whose query and body have only declared fields. `subject` is the parameter of its path, decoded once. */
export type Input = { request: Request; subject: string; query: Query; body: Record<string, unknown> };

/** A request with an undeclared parameter or field is refused. The handler checks the values, usually by passing them to the store. */
export type Route<From = Served> = {
  /** A route without it is not in the OpenAPI document. */
  operationId?: string;
  summary?: string;
  description?: string;
  method: "get" | "put" | "post" | "delete";
  /** A parameter is written as `{name}`. */
  path: string;
  /** The call whose rights are checked before anything of the request is read. */
  call?: Call;
  /** The least role, for a route that stands for no call. */
  role?: Role;
  /** Required in the header `x-ayes`, so that no page of another site sends such a request by accident. */
  word?: string;
  /** Decides which preconditions a write accepts. */
  target?: Target;
  query?: Schema;
  /** Lets a read ignore undeclared parameters, such as one that defeats a cache. */
  ignoresUnknown?: true;
  headers?: Fields;
  /** A JSON object. */
  body?: Schema;
  /** The limit on the length of `body`. Default: `BODY_BYTES.other`. */
  bodyBytes?: number;
  /** The handler passes the whole `body` to a check that also refuses unknown fields, and that has the better message. */
  checksFields?: true;
  /** The schemas of a body that the handler reads itself, by content type. */
  rawBody?: Fields;
  /** The responses besides the errors that every route has. */
  responses?: Responses;
  answer(input: Input, from: From): Answer | Response | Promise<Answer | Response>;
};

/** Calls `handle` with what the client of a request may use, or throws. A handler has no other way to reach a store. */
export type Access<From> = (request: Request, handle: (from: From) => Promise<Response>) => Promise<Response>;

const NO_FIELDS = Object.freeze({});

/** Each route gets a single handler and no middleware, because Hono calls a single handler directly. */
export function mount<From extends object>(app: HttpApp, routes: readonly Route<From>[], access: Access<From>): void {
  for (const route of routes) {
    const answer = answererOf(route);
    app.on(route.method, patternOf(route.path), (request) => access(request, (from) => answer(request, from)));
  }
}

function answererOf<From extends object>(route: Route<From>): (request: Request, from: From) => Promise<Response> {
  const { path, word } = route;
  const handle = handlerOf(route);
  const hasBody = takesBody(route);
  return async (request, from) => {
    noteRoute(request.env.incoming, path);
    requireRights(route, from);
    const unmeant = word === undefined ? undefined : refusalOfUnmeant(request, word);
    if (unmeant) return send(request, unmeant);
    if (isWrite(request)) {
      requireImplied(request.env.incoming.headers, route.target);
      if (!hasBody) await requireNoFields(request);
    }
    const answer = await (hasBody ? countingBody(request.env, () => handle(request, from)) : handle(request, from));
    return answer instanceof Response ? answer : send(request, answer);
  };
}

/** Reads the declared input of a request, and calls the route's handler with it. */
function handlerOf<From>(route: Route<From>): (request: Request, from: From) => ReturnType<Route["answer"]> {
  const subjectOf = subjectReader(route.path);
  const isOfNode = route.path.startsWith("/v1/nodes/{");
  const parameters = route.ignoresUnknown ? undefined : fieldsOf(route.query);
  const takesOnlyBody = takesBody(route) && !route.query && !route.ignoresUnknown;
  const fields = route.checksFields ? undefined : fieldsOf(route.body);
  return (request, from) => {
    if (takesOnlyBody) requireNoQuery(request);
    const subject = isOfNode ? checkNode(subjectOf(request)) : subjectOf(request);
    const query = queryOf(request, parameters);
    if (!route.body) return route.answer({ request, subject, query, body: NO_FIELDS }, from);
    // An `await` would keep the parsed body in memory until the response, next to its encoded values.
    const reading = readObject(request, fields, route.bodyBytes);
    return reading.then((body) => route.answer({ request, subject, query, body }, from));
  };
}

function takesBody({ body, rawBody }: Pick<Route, "body" | "rawBody">): boolean {
  return body !== undefined || rawBody !== undefined;
}

/** A route with a `call` or a `role` throws for every client if it is served without rights. */
function requireRights({ call, role }: Pick<Route, "call" | "role">, from: object): void {
  if (call !== undefined) requireCall((from as Served).rights, call);
  if (role !== undefined) requireRole((from as Served).rights.grant, role);
}

/** No browser sends this type or this header for a page of another site without asking first. */
function refusalOfUnmeant(request: Request, word: string): Answer | undefined {
  if (typeOf(request) !== "application/json") {
    return refusal(415, "this route requires a JSON body", "send content-type: application/json");
  }
  if (headerOf(request, "x-ayes") === word) return undefined;
  return refusal(403, "this route requires the header x-ayes as a confirmation", `send the header x-ayes: ${word}`);
}

/** Keys, files and ids may contain slashes; the name of a node may not. */
function patternOf(path: string): string {
  return path.replace("/nodes/{id}/", "/nodes/:id/").replace(/\{(\w+)\}$/, ":$1{.*}");
}

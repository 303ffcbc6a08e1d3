/** Serves routes. Their descriptions for `/v1/openapi.json` are in `cli/build/openapi`. */

import type { HttpBindings } from "@hono/node-server";
import type { Hono } from "hono";
import type { ContentfulStatusCode } from "hono/utils/http-status";
import type { ReturningCluster } from "../../api/cluster/cluster.js";
import type { Call, Rights } from "../../engines/calls/table.js";
import { checkNode } from "../../validation/requests.js";
import { requireCall } from "../access/rights.js";
import type { Room } from "../room/room.js";
import { type HttpTraffic, noteRoute } from "./http-traffic.js";
import { type Answer, ok, refusal } from "./protocol/answers.js";
import { countingBody } from "./protocol/body.js";
import type { Bodies } from "./protocol/body-stream.js";
import { admitResponse } from "./protocol/memory.js";
import { requireImplied, type Target } from "./protocol/preconditions.js";
import {
  isWrite,
  queryOf,
  type Request,
  readObject,
  requireNoFields,
  requireNoQuery,
  subjectOf,
  typeOf,
} from "./protocol/request.js";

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

export type Route<From = Served> = {
  /** A route without it is not in the OpenAPI document. */
  operationId?: string;
  /** The name of its description, if that is not the `operationId`. */
  describedAs?: string;
  /** Replaces the summary of a description that several routes share. */
  summary?: string;
  method: "get" | "put" | "post" | "delete";
  /** A parameter is written as `{name}`. */
  path: string;
  /** The call whose rights are checked before anything of the request is read. */
  call?: Call;
  /** Required in the header `x-ayes`, so that no page of another site sends such a request by accident. */
  word?: string;
  /**
   * Where a route that changes something takes its input: by default the query for DELETE, and otherwise the body. `answer` checks that
   * part. A request with input in the other part is refused, so that nothing in it is ignored.
   */
  input?: "query" | "body" | "both";
  /** Decides which preconditions a write accepts. */
  target?: Target;
  /** `subject`: what the path has in place of its parameter, decoded once. */
  answer(request: Request, from: From, subject: string): Promise<Answer | Response>;
};

/** Computes the body of a response from the fields of a request. */
type Handler<Field, From> = (fields: Record<string, Field>, from: From, subject: string) => object | Promise<object>;

/** Refuses query parameters other than `known`, and responds with 200 and the result of `handler`. */
export function fromQuery<From>(known: readonly string[], handler: Handler<string, From>): Route<From>["answer"] {
  return async (request, from, subject) => ok(await handler(queryOf(request, known), from, subject));
}

/** Like `fromQuery`, for the fields of a JSON body. */
export function fromBody<From>(known: readonly string[], handler: Handler<unknown, From>): Route<From>["answer"] {
  return async (request, from, subject) => ok(await handler(await readObject(request, known), from, subject));
}

const HEADERS = {
  "content-type": "application/json",
  "cache-control": "no-store",
  "x-content-type-options": "nosniff",
  "content-security-policy": "default-src 'none'; frame-ancestors 'none'",
};

/** Serves all routes of an application, and refuses other methods at their paths. */
export function mount<From>(app: HttpApp, routes: readonly Route<From>[], from: From & { rights?: Rights }): void {
  const methods = new Map<string, string[]>();
  for (const route of routes) {
    const pattern = patternOf(route.path);
    const method = route.method.toUpperCase();
    app.on(method, pattern, (request) => answerTo(request, route, from));
    methods.set(pattern, [...(methods.get(pattern) ?? []), ...(method === "GET" ? ["GET", "HEAD"] : [method])]);
  }
  for (const [pattern, served] of methods) {
    app.all(pattern, (request) => {
      request.header("allow", served.join(", "));
      return send(
        request,
        refusal(405, `the method ${request.req.method} is not allowed on this route`, `use ${served.join(" or ")}`),
      );
    });
  }
}

async function answerTo<From>(
  request: Request,
  route: Route<From>,
  from: From & { rights?: Rights },
): Promise<Response> {
  const { path, call, word } = route;
  noteRoute(request.env.incoming, path);
  if (call !== undefined) requireCall(from.rights as Rights, call);
  const unmeant = word === undefined ? undefined : refusalOfUnmeant(request, word);
  if (!unmeant && isWrite(request)) {
    requireImplied(request.env.incoming.headers, route.target);
    await requireNoOtherInput(request, route);
  }
  const handle = () => route.answer(request, from, checkedSubjectOf(request, path));
  const answer = unmeant ?? (await countingBody(request.env, handle));
  if (answer instanceof Response) return request.req.method === "HEAD" ? withoutBody(answer) : answer;
  return send(request, answer);
}

async function requireNoOtherInput(request: Request, route: Pick<Route, "method" | "input">): Promise<void> {
  const { input = route.method === "delete" ? "query" : "body" } = route;
  if (input === "body") requireNoQuery(request);
  if (input === "query") await requireNoFields(request);
}

/** What the path is about; if that is a node, it could be the name of one. */
function checkedSubjectOf(request: Request, path: string): string {
  const subject = subjectOf(request, path);
  return path.startsWith("/v1/nodes/{") ? checkNode(subject) : subject;
}

/** No browser sends this type or this header for a page of another site without asking first. */
function refusalOfUnmeant(request: Request, word: string): Answer | undefined {
  if (typeOf(request) !== "application/json") {
    return refusal(415, "this route requires a JSON body", "send content-type: application/json");
  }
  if (request.req.header("x-ayes") === word) return undefined;
  return refusal(403, "this route requires the header x-ayes as a confirmation", `send the header x-ayes: ${word}`);
}

/** Ends the body's stream, which would otherwise go on for ever without a reader. */
async function withoutBody(answer: Response): Promise<Response> {
  await answer.body?.cancel();
  return new Response(null, answer);
}

/** Keys, files and ids may contain slashes; the name of a node may not. */
function patternOf(path: string): string {
  return path.replace("/nodes/{id}/", "/nodes/:id/").replace(/\{(\w+)\}$/, ":$1{.*}");
}

export function send(request: Request, { status, body, headers }: Answer): Response {
  const text = JSON.stringify(body);
  admitResponse(text.length);
  return request.body(text, status as ContentfulStatusCode, { ...HEADERS, ...headers });
}

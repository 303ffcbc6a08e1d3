/** Takes a request apart: its path, its query, its body. What is left over or repeated is refused. */

import type { HttpBindings } from "@hono/node-server";
import type { Context } from "hono";
import { AyesError } from "../../../api/errors.js";
import type { TransactOptions } from "../../../api/operations.js";
import type { ReadOptions } from "../../../api/reads.js";
import { checkReadOptions } from "../../../validation/requests.js";
import { checkDeadline, checkId, checkProtocol, requireObject } from "../../../validation/transactions.js";
import { BODY_BYTES, readBody, readJsonBody } from "./body.js";

/** A request as Node's HTTP server sees it, within the framework. */
export type Request = Context<{ Bindings: HttpBindings }>;

export type Query = Readonly<Record<string, string>>;

/** The path as it was sent, neither decoded nor tidied: `..` and `%2F` may be parts of a key. */
export function pathOf({ incoming }: HttpBindings): string {
  const target = incoming.url ?? "/";
  const query = target.indexOf("?");
  return query < 0 ? target : target.slice(0, query);
}

/** Reads Node's own record of the headers. Hono would first copy all of them into a `Headers` object. */
export function headerOf({ env }: Request, name: string): string | undefined {
  return env.incoming.headers[name]?.toString();
}

/** Returns a function that reads the parameter of such a path from a request, and decodes it exactly once. */
export function subjectReader(pattern: string): (request: Request) => string {
  const [before = "", after] = pattern.split(/\{\w+\}/);
  if (after === undefined) return () => "";
  return ({ env }) => {
    const path = pathOf(env);
    try {
      return decodeURIComponent(path.slice(before.length, path.length - after.length));
    } catch {
      throw new AyesError("invalid", "the path has malformed percent-encoding", {
        next: "encode it as UTF-8, and write % as %25",
      });
    }
  };
}

/** The query. With `known`, each of its names must be among those, and occur once. */
export function queryOf(request: Request, known?: readonly string[]): Query {
  const target = request.env.incoming.url ?? "";
  const start = target.indexOf("?");
  const query: Record<string, string> = {};
  if (start < 0) return query;
  for (const [name, value] of new URLSearchParams(target.slice(start))) {
    if (known && !known.includes(name)) {
      const hint = known.length > 0 ? `. This route accepts ${known.join(", ")}` : "";
      throw new AyesError("invalid", `unknown parameter ${JSON.stringify(name.slice(0, 40))}${hint}`);
    }
    if (!Object.hasOwn(query, name)) query[name] = value;
    else if (known) throw new AyesError("invalid", `the parameter ${name} is given more than once`);
  }
  return query;
}

/** For a route that takes its input in the body. */
export function requireNoQuery({ env: { incoming } }: Request): void {
  const target = incoming.url ?? "";
  const [name] = target.includes("?") ? new URLSearchParams(target.slice(target.indexOf("?"))).keys() : [];
  if (name === undefined) return;
  const detail = `unknown parameter ${JSON.stringify(name.slice(0, 40))}. This route takes no query. Nothing was changed`;
  throw new AyesError("invalid", detail, { next: "see /v1/openapi.json for what the body can contain" });
}

/** For a route that takes no body. Many clients send `{}` or `null` with such a request. */
export async function requireNoFields(request: Request): Promise<void> {
  // Two bytes hold no field. Such a body is not read, because a body parser of the application may have consumed it.
  if (Number(request.env.incoming.headers["content-length"]) <= 2) return;
  const text = (await readBody(request.env, BODY_BYTES.other)).toString();
  if (["", "{}", "null"].includes(text.replace(/\s/g, ""))) return;
  throw new AyesError("invalid", "this route takes no body. Nothing was changed", {
    next: "leave out the body, and see /v1/openapi.json for the parameters and the other methods of this route",
  });
}

export function readOptionsOf({ read, replica, deadlineMs }: Record<string, string>): ReadOptions {
  return checkReadOptions({ read, replica, deadlineMs: deadlineMs && numberOf(deadlineMs) });
}

/** The options of a single write. */
export function writeOptionsFrom({ id, protocol, deadlineMs }: Record<string, string>): TransactOptions {
  return {
    ...(id !== undefined && { id: checkId(id) }),
    ...(protocol !== undefined && { protocol: checkProtocol(protocol) }),
    ...(deadlineMs !== undefined && { deadlineMs: checkDeadline(numberOf(deadlineMs)) }),
  };
}

/** A number, or the text as it is for the message that refuses it. */
export function numberOf(text: string | undefined): number | string | undefined {
  return text !== undefined && /^\d{1,15}(\.\d+)?$/.test(text) ? Number(text) : text;
}

/** The object in the body, which has no fields but these, if they are named. */
export async function readObject(
  request: Request,
  fields?: readonly string[],
  most = BODY_BYTES.other,
): Promise<Record<string, unknown>> {
  // Transactions and snapshots go straight to the engine. Other routes run a transaction function, which copies the data twice more.
  const copies = most === BODY_BYTES.transaction ? 1 : 3;
  return requireObject(await readJsonBody(request.env, most, copies), "the body", fields);
}

/** The declared type of the body, without parameters. */
export function typeOf(request: Request): string {
  const [type = ""] = (request.env.incoming.headers["content-type"] ?? "").split(";");
  return type.trim().toLowerCase();
}

/** Whether a request may change something. A snapshot is posted, but only reads. */
export function isWrite({ env }: Request): boolean {
  const { method } = env.incoming;
  return method !== "GET" && method !== "HEAD" && pathOf(env) !== "/v1/snapshot";
}

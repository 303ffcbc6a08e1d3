/** The dashboard inside the application's web server: a Fetch-style handler for the requests that the application has authorized. */

import type { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";
import { Readable, Writable } from "node:stream";
import type { HttpBindings } from "@hono/node-server";
import { FILES } from "#dashboard-page";
import type { DashboardHandler } from "../../../api/store.js";
import { EVERYTHING } from "../../../engines/calls/roles.js";
import { plainApp, refuseUnrouted } from "../app.js";
import { Pages } from "../pages.js";
import { type Answer, errorBody, HttpError, ok, refusal } from "../protocol/answers.js";
import { refusalOfOtherSite, refusalOfPage } from "../protocol/guard.js";
import { send } from "../protocol/send.js";
import { type Access, type FilesServed, mount } from "../route.js";
import { offerOf, type Shown, storeApi } from "./store-app.js";

/**
 * The page uses relative URLs, so its address must end in a slash before it loads anything. A redirect cannot do that: Next.js
 * redirects back, and behind Express or a proxy the handler does not see the browser's address.
 */
const LOADER = `{
const url = new URL(location.href);
if (!url.pathname.endsWith("/")) {
  url.pathname += "/";
  history.replaceState(history.state, "", url);
}
document.head.append(document.importNode(document.getElementById("assets").content, true));
}`;
const ASSET_TAG = /<link\b[^>]*>|<script\b[^>]*><\/script>/g;

/** The application's server counts its own requests, and has its own process metrics. */
const NO_TRAFFIC = { text: async (): Promise<string> => "" };

const BODY_USED = {
  code: "invalid",
  detail: "a body parser of the application has already read the body of this request, so nothing was changed",
  next: "mount the dashboard before any middleware that parses request bodies, such as express.json()",
} as const;

/** `base` is percent-encoded, and has no slash at its end. */
export function mountedDashboard(shown: Shown, base: string): DashboardHandler {
  const pages = new Pages({ ...FILES, "index.html": withLoader(FILES["index.html"] ?? "") }, LOADER);
  const api = storeApi(shown, NO_TRAFFIC);
  const access: Access<FilesServed> = (context, handle) => handle(api.servedFor(EVERYTHING, context));
  const session = { role: shown.readOnly ? "reader" : "admin", chaos: false, ...offerOf(shown) };
  const app = plainApp();
  app.use(async (context, next) => {
    const { raw } = context.req;
    const { incoming } = context.env;
    const url = new URL(raw.url);
    const refused = refusalOfPath(url, base) ?? refusalOfOtherSite(incoming, url.host) ?? refusalOfPage(incoming);
    const answer = refused ?? (raw.bodyUsed ? refusal(500, BODY_USED.detail, BODY_USED.next) : undefined);
    return answer ? send(context, answer) : next();
  });
  app.get("/", (context, next) => pages.index(context) ?? next());
  pages.mountAssets(app);
  app.get("/v1/session", (context) => send(context, ok(session)));
  mount(app, api.routes, access);
  app.notFound((context) => access(context, () => refuseUnrouted(context, api.routes)));
  return async (request) => {
    const bindings = bindingsOf(request, base);
    const end = (): void => void bindings.outgoing.destroy();
    if (request.signal.aborted) end();
    request.signal.addEventListener("abort", end);
    try {
      return await app.fetch(request, bindings);
    } finally {
      request.signal.removeEventListener("abort", end);
      end();
    }
  };
}

/** A browser loads nothing from a template until the loader has copied it. */
function withLoader(html: string): string {
  const assets = `<template id="assets">${html.match(ASSET_TAG)?.join("") ?? ""}</template>`;
  return html.replace(ASSET_TAG, "").replace("</body>", () => `${assets}<script>${LOADER}</script></body>`);
}

/** The application's login may cover only the base, so nothing is served outside of it. */
function refusalOfPath({ pathname }: URL, base: string): Answer | undefined {
  if (pathname === base || pathname.startsWith(`${base}/`)) return undefined;
  const detail = `the path ${pathname.slice(0, 200)} is outside the dashboard's base ${base}`;
  const next = "correct the option `base`, or leave it out if your framework or proxy removes the prefix";
  return { status: 404, body: errorBody({ code: "not-found", detail }, next) };
}

/**
 * The routes are written for Node's HTTP server. Those of `store-app.ts` read only the head and the body of `incoming`, and use
 * `outgoing` only to learn when the request is over.
 */
function bindingsOf(request: Request, base: string): HttpBindings {
  const { pathname, search } = new URL(request.url);
  // Next.js with `trailingSlash` adds a slash to every path. Only in a key does that slash have a meaning.
  const path = pathname.slice(base.length).replace(/^(?!\/v1\/keys\/.)(.+)\/$/, "$1") || "/";
  // The application's server answers `expect` and compresses. Next.js would drop the header of a response that is already compressed.
  const { expect: _expect, "accept-encoding": _codings, ...headers } = Object.fromEntries(request.headers);
  const body = Readable.from(piecesOf(request), { objectMode: false }).on("error", () => undefined);
  const head = { method: request.method, url: path + search, headers, socket: new Socket() };
  return { incoming: Object.assign(body, head) as IncomingMessage, outgoing: new Writable() as ServerResponse };
}

/** Node's adapters turn a body that has been consumed into an empty one, so only the header shows that there was a body. */
async function* piecesOf({ body, headers }: Request): AsyncGenerator<Uint8Array> {
  let isMissing = Number(headers.get("content-length")) > 0 || headers.has("transfer-encoding");
  for await (const piece of body ?? []) {
    isMissing &&= piece.length === 0;
    yield piece;
  }
  if (isMissing) throw new HttpError(500, BODY_USED);
}

/** Refuses requests that a page of another site made a browser send. */

import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { TLSSocket } from "node:tls";
import { isLoopback } from "../../../support/loopback.js";
import { type Answer, refusal } from "./answers.js";

/** The host names of a server; `known` lists them for people. */
export type Names = { isOurs(name: string): boolean; known: string };

export const LOOPBACK_NAMES: Names = {
  isOurs: isLoopback,
  known: "localhost, 127.0.0.1 or [::1]",
};

/** Signing in and out changes no data, so a page behind a proxy may do both. */
export const SESSION_PATH = "/v1/session";

/** For health checks: Kubernetes, Docker and load balancers ask by an address that no certificate has. */
export const ANY_NAME: Names = { isOurs: () => true, known: "any name" };

/**
 * A page of another site can make a browser send requests here, and a host name of its own that resolves to 127.0.0.1
 * even lets it read the answers (DNS rebinding). Browsers tell both by these headers; other clients rarely notice.
 */
export function refusalOf(incoming: IncomingMessage, names: Names = LOOPBACK_NAMES): Answer | undefined {
  const { host = "", origin } = incoming.headers;
  if (!names.isOurs(nameIn(host))) {
    const message = `this server does not accept requests for the host ${JSON.stringify(host.slice(0, 80))}`;
    return refusal(403, message, `connect to ${names.known}`);
  }
  const site = incoming.headers["sec-fetch-site"];
  // Behind a proxy the page has another address than we do; its browser knows that it is the page's own.
  const mayPassProxy = site === "same-origin" && (isRead(incoming) || incoming.url === SESSION_PATH);
  if (hasOtherOrigin(incoming) && !mayPassProxy) return foreign(String(origin));
  const isNear = site === undefined || site === "same-origin" || site === "none";
  return isNear || isVisit(incoming) ? undefined : foreign(String(site));
}

/** Whether the request comes from a page whose address is not the server's: one of another site, or ours behind a proxy. */
export function hasOtherOrigin({ headers: { host = "", origin }, socket }: IncomingMessage): boolean {
  const scheme = socket instanceof TLSSocket ? "https" : "http";
  return origin !== undefined && origin.toLowerCase() !== `${scheme}://${host.toLowerCase()}`;
}

/**
 * The same as `refusalOf` for `app.dashboard()`, where a proxy may have changed the host and the scheme. Browsers send `sec-fetch-site` only over
 * HTTPS and to localhost. Without it, the origin must have the host of the request. With HTTP/2, that host is only in the URL.
 */
export function refusalOfOtherSite(incoming: IncomingMessage, urlHost: string): Answer | undefined {
  const { host, origin, "sec-fetch-site": site } = incoming.headers;
  if (site !== undefined) {
    return site === "same-origin" || site === "none" || isVisit(incoming) ? undefined : foreign(origin ?? String(site));
  }
  if (origin === undefined) return undefined;
  if (origin.toLowerCase().split("://")[1] === (host ?? urlHost).toLowerCase()) return undefined;
  const message = `the origin ${JSON.stringify(origin.slice(0, 80))} is not the host of this request, so it counts as cross-site`;
  return refusal(403, message, "behind a proxy, use HTTPS or pass the host header unchanged");
}

function isRead({ method }: IncomingMessage): boolean {
  return method === "GET" || method === "HEAD";
}

/** Allows links from other sites: the user sees the answer, and the page with the link does not. */
function isVisit({ method, headers }: IncomingMessage): boolean {
  return method === "GET" && headers["sec-fetch-mode"] === "navigate" && headers["sec-fetch-dest"] === "document";
}

function foreign(source: string): Answer {
  const message = `cross-site requests are not allowed (from ${JSON.stringify(source.slice(0, 80))})`;
  return refusal(403, message, "send the request from outside a browser, or from a page that this server serves");
}

/** Drops the port, and the brackets of an IPv6 address. */
function nameIn(host: string): string {
  return /^\[([^\]]*)\](?::\d{1,5})?$/.exec(host)?.[1] ?? /^([^:]*)(?::\d{1,5})?$/.exec(host)?.[1] ?? "";
}

/** Types that a form of any site can send. */
const OF_FORMS = ["application/x-www-form-urlencoded", "multipart/form-data", "text/plain"];
const BYTES = "application/octet-stream";
/** Paths where the body is the new content, of the type that the client gives it. */
const OF_FILES = /^\/v1\/(files|contents)([/?]|$)/;
const OF_KEYS = /^\/v1\/keys([/?]|$)/;

/**
 * Refuses writes of a page that lack what no form, link or picture of another site can send. A page is recognised by two
 * headers that browsers add, or by our cookie; programs send none of them.
 */
export function refusalOfPage({ method, url = "", headers }: IncomingMessage): Answer | undefined {
  if (method === "GET" || method === "HEAD") return undefined;
  if ((headers.origin ?? headers["sec-fetch-site"] ?? headers.cookie) === undefined) return undefined;
  if (!headers["x-ayes"]) {
    const message = "a write request from a browser must have the header x-ayes";
    return refusal(403, message, "send the header x-ayes with any value");
  }

  const [type = ""] = (headers["content-type"] ?? "").toLowerCase().split(";");
  if (!hasBody(headers) || isMeant(type.trim(), url)) return undefined;
  const message = `a browser cannot send a body of type ${JSON.stringify(type.slice(0, 80))} to this route`;
  return refusal(415, message, "send content-type: application/json, or application/octet-stream for binary data");
}

function isMeant(type: string, url: string): boolean {
  if (OF_FILES.test(url)) return type !== "" && !OF_FORMS.includes(type);
  return type === "application/json" || (type === BYTES && OF_KEYS.test(url));
}

export function hasBody(headers: IncomingHttpHeaders): boolean {
  return headers["transfer-encoding"] !== undefined || Number(headers["content-length"] ?? 0) > 0;
}

/** Opens and closes the port of a server, with or without TLS. */

import { createServer, type Server, type ServerOptions } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { type AddressInfo, isIPv6 } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { getRequestListener, RequestError } from "@hono/node-server";
import { AyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import { isLoopback } from "../../support/loopback.js";
import type { LocalUsers } from "../access/local-users.js";
import { Capacity, type CapacityOptions } from "./capacity.js";
import type { Certificate } from "./certificate.js";
import type { HttpTraffic } from "./http-traffic.js";
import { errorForClient } from "./incidents.js";
import type { ServedLink } from "./link-server.js";
import type { CheckedPlace } from "./place.js";
import { answerToError } from "./protocol/answers.js";
import { shouldUpgradeCallback } from "./protocol/upgrade-offers.js";
import type { HttpApp } from "./route.js";

const HEADERS_TIMEOUT_MS = 10_000;
const KEEP_ALIVE_MS = 65_000;
const HANDSHAKE_MS = 10_000;
/** A server emits this just before it gives up its port. Its `close` event comes only after the last connection has ended. */
const RELEASING = Symbol("releasing");

/** Makes a server for an application. It does not listen yet. */
export function serverOf(
  http: Pick<HttpApp, "fetch">,
  { certificate }: Pick<CheckedPlace, "certificate">,
  options: CapacityOptions = {},
): Server {
  const capacity = new Capacity(options);
  const headersTimeout = Math.min(HEADERS_TIMEOUT_MS, capacity.patienceMs);
  // Bodies have no time-out here: `piecesOf` and `readBody` limit how long a client may be silent.
  const settings = {
    shouldUpgradeCallback,
    requestTimeout: 0,
    headersTimeout,
    connectionsCheckingInterval: headersTimeout / 10,
    keepAliveTimeout: KEEP_ALIVE_MS,
  };
  const server = certificate ? tlsServer(certificate, settings, options.log) : createServer(settings);
  // The globals of a program that embeds us stay as they are.
  const listener = getRequestListener(http.fetch, {
    overrideGlobalObjects: false,
    errorHandler: answerToFailure,
    // HTTP/1.0 probes send no Host header. The guard looks at the header itself, not at this default.
    hostname: "localhost",
  });
  capacity.guard(server, listener);
  return server;
}

function tlsServer(certificate: Certificate, settings: ServerOptions, log?: Log): Server {
  const server = createTlsServer({ ...settings, ...certificate.pair, handshakeTimeout: HANDSHAKE_MS });
  server.once("listening", () => certificate.follow(server, log));
  return server;
}

/** Resolves with the address. Rejects with `port-taken`, or `invalid` for an address that is not ours. With `users`, it writes the owner's token. */
export function listen(
  server: Server,
  { port, host, certificate }: CheckedPlace,
  users?: LocalUsers,
): Promise<{ url: string; port: number }> {
  return new Promise((resolve, reject) => {
    server.once("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "EADDRINUSE")
        return reject(new AyesError("port-taken", `port ${port} on ${host} is already in use`));
      reject(new AyesError("invalid", `cannot listen on port ${port} of ${host}: ${error.message}`));
    });
    // Workers of `node:cluster` would otherwise all get the same port when they ask for a free one.
    server.listen({ port, host, exclusive: port === 0 }, () => {
      const taken = server.address() as AddressInfo;
      if (users && isLoopback(host) && !certificate?.isMutual) server.once(RELEASING, users.publish(taken));
      resolve({ url: urlOf(host, taken.port, certificate), port: taken.port });
    });
  });
}

/** The URL for clients, with a name that the certificate has. */
function urlOf(host: string, port: number, certificate: Certificate | undefined): string {
  const shown =
    certificate?.isOurs(host) === false ? (certificate.names.find((name) => !name.includes("*")) ?? host) : host;
  return `${certificate ? "https" : "http"}://${isIPv6(shown) ? `[${shown}]` : shown}:${port}`;
}

/** Answers errors of the framework itself. */
function answerToFailure(error: unknown): Response {
  const detail = "the request has an invalid URL or host header";
  const refused = error instanceof RequestError ? new AyesError("invalid", detail) : errorForClient(error);
  const { status, body } = answerToError(refused);
  return Response.json(body, { status });
}

const CLOSE_WITHIN_MS = 1000;
const LOOK_EVERY_MS = 5;

/** Answers what is under way for a bounded time, then closes. Requests that come meanwhile still get an answer. */
export async function endServer(
  server: Server,
  links: ReadonlySet<ServedLink>,
  traffic?: Pick<HttpTraffic, "isBusy" | "endStreams">,
): Promise<void> {
  const endsAt = performance.now() + CLOSE_WITHIN_MS;
  traffic?.endStreams();
  const finished = [...links].map((link) => link.finish(CLOSE_WITHIN_MS));
  while (traffic?.isBusy && performance.now() < endsAt) await sleep(LOOK_EVERY_MS);
  server.emit(RELEASING);
  const closed = new Promise((resolve) => server.close(resolve));
  const late = setTimeout(() => server.closeAllConnections(), Math.max(LOOK_EVERY_MS, endsAt - performance.now()));
  await Promise.all(finished);
  await closed;
  clearTimeout(late);
}

/** Connects to a cluster, and turns the connection into a link. */

import { randomUUID } from "node:crypto";
import {
  type ClientRequest,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  type RequestOptions,
  request as requestPlain,
} from "node:http";
import { request as requestTls } from "node:https";
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ConnectOptions } from "../../api/connect-options.js";
import { isErrorCode } from "../../api/error-codes.js";
import { AyesError, asAyesError, isTransient } from "../../api/errors.js";
import { FrameReader } from "../../network/frames.js";
import { findOwnerTokenAt, OWNER_HEADER } from "../../network/owner-token.js";
import { adviceOnCa, tlsIn } from "../../network/tls-options.js";
import { compact } from "../../support/defined-properties.js";
import { isLoopback } from "../../support/loopback.js";
import { CLIENT_HEADER, type Greeting, isGreeting, LINK_NAME, LINK_PATH, LINK_VERSION } from "./wire-format.js";

const GREETING_TIMEOUT_MS = 5000;
const REFUSAL_MOST = 16 * 1024;
const PAUSE_MS = 100;
/** What a proxy says while nothing answers behind it. */
const NOTHING_BEHIND: readonly unknown[] = [502, 503, 504];

/** A link whose server has greeted. Frames that followed the greeting are in `early`. */
export type DialedLink = {
  socket: Socket;
  cluster: string;
  delayMs: number;
  connection: string | undefined;
  protocol: Greeting["protocol"];
  /** The secret with which a later connection replaces this one. */
  client: string;
  reader: FrameReader;
  early: unknown[];
};

/**
 * Checks the address of a cluster: `http://host:port` or `https://host:port`, with a path if a proxy has it there. A token
 * leaves this computer encrypted only.
 */
export function parseUrl(url: string, { token }: ConnectOptions = {}): URL {
  const parsed = URL.canParse(url) ? new URL(url) : undefined;
  const isKnown = parsed?.protocol === "http:" || parsed?.protocol === "https:";
  const plain = isKnown && !parsed.search && !parsed.hash && !parsed.username;
  if (parsed?.protocol === "http:" && token !== undefined && !isLoopback(parsed.hostname.replace(/^\[|\]$/g, ""))) {
    throw new AyesError("invalid", `a token cannot be sent unencrypted to ${parsed.origin}`, {
      next: "connect with https://",
    });
  }
  if (token !== undefined && !/^[\x21-\x7e]+$/.test(token)) {
    throw new AyesError("invalid", "the token is malformed: it must be one word of printable ASCII characters", {
      next: "pass the token exactly as `ayes token add` printed it",
    });
  }
  if (parsed && plain) {
    parsed.pathname = parsed.pathname.replace(/\/*$/, "/");
    return parsed;
  }
  throw new AyesError("invalid", `${JSON.stringify(url)} is not a valid cluster URL`, {
    next: "use a URL such as http://127.0.0.1:7411",
  });
}

/** Starts a request for a route, below the URL's path. Only this function sends a token. Throws as `parseUrl`. */
export function requestTo(
  url: string,
  route: string,
  credentials: ConnectOptions,
  options: RequestOptions & { headers: OutgoingHttpHeaders },
): ClientRequest {
  const { token } = credentials;
  const target = new URL(`.${route}`, parseUrl(url, credentials));
  const headers = { ...options.headers, ...(token !== undefined && { authorization: `Bearer ${token}` }) };
  const owner = findOwnerTokenAt(target);
  const asOwner = owner && {
    agent: false,
    hostname: owner.address,
    headers: { ...headers, host: target.host, [OWNER_HEADER]: owner.token },
  };
  const settings = { agent: false, ...options, headers, ...asOwner };
  if (target.protocol === "http:") return requestPlain(target, settings);
  return requestTls(target, { ...settings, ...tlsIn(credentials) });
}

/** Connects, and waits for what passes by itself, as while the cluster is being opened. */
export async function dialPatiently(url: URL, options: ConnectOptions, withinMs: number): Promise<DialedLink> {
  const until = performance.now() + withinMs;
  for (;;) {
    try {
      return await dial(url, options);
    } catch (error) {
      const { why } = asAyesError(error);
      // At the first connection, a missing cluster usually means a wrong URL.
      if (why.code === "no-cluster" || !isTransient(why, "seconds") || performance.now() + PAUSE_MS > until)
        throw error;
      await sleep(PAUSE_MS);
    }
  }
}

/** Connects once. Rejects with `no-cluster`, `other-version`, or the refusal of the cluster. */
export async function dial(url: URL, options: ConnectOptions, client: string = randomUUID()): Promise<DialedLink> {
  const { socket, head } = await upgrade(url, options, client);
  deferWriteErrors(socket);
  try {
    return { ...(await receiveGreeting(url, socket, head)), client };
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** A failed write makes Node drop the unread bytes, such as a farewell. After two immediates, the event loop has read them. */
function deferWriteErrors(socket: Socket): void {
  const { _write: write, _writev: writeAll } = socket;
  const deferred = (done: (error?: Error | null) => void) => (error?: Error | null) =>
    error ? setImmediate(() => setImmediate(done, error)) : done();
  socket._write = (chunk, encoding, done) => write.call(socket, chunk, encoding, deferred(done));
  if (writeAll) socket._writev = (chunks, done) => writeAll.call(socket, chunks, deferred(done));
}

function upgrade(url: URL, options: ConnectOptions, client: string): Promise<{ socket: Socket; head: Buffer }> {
  return new Promise((resolve, reject) => {
    const attempt = requestTo(url.href, LINK_PATH, options, {
      headers: { connection: "Upgrade", upgrade: LINK_NAME, [CLIENT_HEADER]: client },
      timeout: GREETING_TIMEOUT_MS,
    });
    attempt.once("upgrade", (_, socket, head) => resolve({ socket, head }));
    attempt.once("response", (response) => {
      // A server that is starting may have written the owner's token only after this request had looked for it.
      const isEarly = response.statusCode === 401 && findOwnerTokenAt(url)?.token !== attempt.getHeader(OWNER_HEADER);
      void refusalIn(url, response).then((error) => (isEarly ? resolve(upgrade(url, options, client)) : reject(error)));
    });
    attempt.once("timeout", () => attempt.destroy(new Error("the connection timed out")));
    attempt.on("error", (error) => reject(unreachable(url, error, options)));
    attempt.end();
  });
}

/** The refusal of a cluster. Any other answer is `no-cluster`. */
async function refusalIn(url: URL, response: IncomingMessage): Promise<AyesError> {
  let text = "";
  try {
    for await (const chunk of response) {
      text += String(chunk);
      if (text.length > REFUSAL_MOST) break;
    }
    const { error } = JSON.parse(text) as { error?: { code: unknown; message: unknown; next: unknown } };
    // A request without its header `upgrade` is one for a page that there is not.
    if (error?.code === "not-found") return noCluster(url, NO_UPGRADE, FORWARD_UPGRADE);
    if (isErrorCode(error?.code) && typeof error.message === "string")
      return new AyesError(error.code, error.message, typeof error.next === "string" ? { next: error.next } : {});
  } catch {
    // Answers that are cut off or no JSON are not from a cluster.
  } finally {
    response.destroy();
  }
  const { statusCode: status, headers } = response;
  const [server] = /^[\w./-]{1,40}/.exec(String(headers.server ?? "")) ?? [];
  const name = server === undefined ? "" : `${server}, `;
  if (!NOTHING_BEHIND.includes(status))
    return noCluster(url, `the server there is not an Ayes cluster (${name}HTTP status ${status})`);
  const says = `a proxy responded (${name}HTTP status ${status}), but it cannot reach the cluster`;
  return new AyesError("unavailable", `cannot connect to ${placeOf(url)}: ${says}`, {
    next: "check that the cluster is running",
  });
}

const NO_UPGRADE = "a proxy did not forward the connection upgrade";
const FORWARD_UPGRADE = "configure the proxy to use HTTP/1.1 and to forward the headers `upgrade` and `connection`";

function receiveGreeting(url: URL, socket: Socket, head: Buffer): Promise<Omit<DialedLink, "client">> {
  const reader = new FrameReader();
  return new Promise<Omit<DialedLink, "client">>((resolve, reject) => {
    const lost = () => reject(noCluster(url, "the connection closed or timed out before the handshake"));
    socket.setTimeout(GREETING_TIMEOUT_MS, lost);
    const receive = (chunk: Buffer) => {
      try {
        const [greeting, ...early] = [...reader.push(chunk)];
        if (greeting === undefined) return;
        socket.setTimeout(0).off("timeout", lost).off("data", receive).off("close", lost).pause();
        resolve({ socket, ...greetedBy(url, greeting), reader, early });
      } catch (error) {
        reject(
          error instanceof AyesError ? error : noCluster(url, "the server there does not speak the Ayes protocol"),
        );
      }
    };
    socket.on("error", () => {});
    socket.once("close", lost);
    socket.on("data", receive);
    if (head.length > 0) receive(head);
  });
}

function greetedBy(url: URL, greeting: unknown): Omit<DialedLink, "socket" | "client" | "reader" | "early"> {
  if (!isGreeting(greeting)) throw noCluster(url, "the server there did not send an Ayes handshake");
  const { ayes, cluster, delayMs = 0, connection, protocol, release } = greeting;
  if (ayes === LINK_VERSION && release === undefined) {
    const detail = `the server at ${url.origin} runs a release of Ayes before 0.12.0, which this client does not support. Nothing was written`;
    throw new AyesError("other-version", detail, { next: "upgrade the server" });
  }
  if (ayes === LINK_VERSION) return { cluster, delayMs, connection, protocol };
  const detail = `the server at ${url.origin} uses protocol version ${ayes}, but this client uses version ${LINK_VERSION}`;
  const next = "use the same release of Ayes on both sides";
  throw new AyesError("other-version", detail, { next });
}

function noCluster(url: URL, reason: string, next?: string): AyesError {
  return new AyesError("no-cluster", `cannot connect to ${placeOf(url)}: ${reason}`, compact({ next }));
}

function placeOf({ origin, pathname }: URL): string {
  return origin + pathname.slice(0, -1);
}

/** Error codes of Node for a certificate from an unknown authority. */
const UNKNOWN_ISSUER = /^(DEPTH_ZERO_SELF_SIGNED_CERT|SELF_SIGNED_CERT_IN_CHAIN|UNABLE_TO_(GET_ISSUER|VERIFY)_\w+)$/;

/** What to do about a failed connection, by the code of its error. */
const REMEDIES: readonly [RegExp, string][] = [
  [
    UNKNOWN_ISSUER,
    "pass the certificate authority with --ca FILE, or a client certificate folder with --cert FOLDER. In code, pass its content as `ca`",
  ],
  [/^ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED$/, "pass a client certificate folder with --cert FOLDER"],
  [/^ERR_TLS_CERT_ALTNAME_INVALID$/, "connect with a host name that the server's certificate lists"],
  [/^CERT_HAS_EXPIRED$/, "renew the server's certificate. The server loads the new file without a restart"],
  [/^CERT_NOT_YET_VALID$/, "check the clocks of both computers"],
];

/** A connection that has failed. With several addresses its message is in the first of several errors. */
export function unreachable(url: URL, error: NodeJS.ErrnoException, options: ConnectOptions = {}): AyesError {
  const [first] = error instanceof AggregateError ? (error.errors as Error[]) : [];
  const says = error.message || first?.message || "the connection failed";
  // This is how OpenSSL reports an answer in plain HTTP.
  if (/wrong version number|packet length too long/.test(says))
    return noCluster(url, "the server does not use TLS", "check the port, or use http:// instead of https://");
  const [, next] = REMEDIES.find(([codes]) => codes.test(error.code ?? "")) ?? [];
  const mistake = UNKNOWN_ISSUER.test(error.code ?? "") ? adviceOnCa(options) : undefined;
  if (next !== undefined) return noCluster(url, says, mistake ?? next);
  const isPlain = url.protocol === "http:" && error.code === "ECONNRESET";
  return noCluster(url, isPlain ? `${says}. The server may accept only https://` : says);
}

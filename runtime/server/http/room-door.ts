/**
 * A door to the room for people in the same network: a server of its own, which forwards what the room's page needs, and
 * nothing else.
 *
 * It speaks plain HTTP, because phones do not trust a certificate that nobody has installed. So no token of the cluster
 * passes through it, and it listens in private networks only.
 */

import { randomInt, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { Agent, createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { Agent as TlsAgent } from "node:https";
import type { ConnectOptions } from "../../api/connect-options.js";
import { AyesError } from "../../api/errors.js";
import { parseUrl, requestTo } from "../../engines/remote/dial.js";
import { isPrivate } from "../access/network.js";
import { digestOf } from "../access/secret.js";
import { Tries } from "../access/tries.js";
import { Capacity } from "./capacity.js";
import { listen } from "./listening.js";
import { type Answer, answerToError, HttpError, refusal } from "./protocol/answers.js";
import { refusalOf } from "./protocol/guard.js";
import { shouldUpgradeCallback } from "./protocol/upgrade-offers.js";

/** The cluster whose room it is. */
type Target = ConnectOptions & { url: string };
type DoorOptions = { target: Target; host: string; port: number };

export type Door = {
  /** Has the key behind its `#`. */
  link: string;
  close(): Promise<void>;
};

const PAGES = /^\/(room|assets\/[\w.-]+)$/;
const ACTS = /^\/v1\/room\/(people|lead|messages|proposals|votes)$/;
const EVENTS = /^\/v1\/room\/events\?since=\d{1,15}$/;
const PASSED_ON = ["accept", "accept-encoding", "content-type", "content-length", "if-none-match", "user-agent"];
const OF_THE_ROOM = ["x-ayes", "x-room-seat"];
const KEPT_BACK = new Set(["connection", "keep-alive", "transfer-encoding", "set-cookie"]);
const BODY_BYTES_MOST = 8192;
const LIMITS = { connections: 1000, connectionsPerSource: 50 };
/** Letters and digits that nobody takes for another one: people may have to type them. */
const ALPHABET = "abcdefghjkmnpqrstuvwxyz23456789";
const KEY_CHARACTERS = 10;

/** Rejects with `invalid` for an address that others than this network reach, and with `port-taken`. */
export async function openDoor({ target, host, port }: DoorOptions): Promise<Door> {
  if (!isPrivate(host)) {
    const detail = `the room is shared without TLS, so it needs an address in a private network, not ${host}`;
    const next = "use a private address, or serve the cluster with TLS and tokens";
    throw new AyesError("invalid", detail, { next });
  }
  const key = Array.from({ length: KEY_CHARACTERS }, () => ALPHABET[randomInt(ALPHABET.length)]).join("");
  const doorkeeper = new Doorkeeper(target, host, key);
  const server = createServer({ shouldUpgradeCallback, requestTimeout: 0, headersTimeout: 10_000 });
  new Capacity({ limits: LIMITS }).guard(server, (incoming, outgoing) => doorkeeper.admit(incoming, outgoing));
  const { url } = await listen(server, { host, port, certificate: undefined });
  const close = async () => {
    const closed = once(server, "close");
    server.close();
    server.closeAllConnections();
    doorkeeper.close();
    await closed;
  };
  return { link: `${url}/#${key}`, close };
}

class Doorkeeper {
  readonly #target: Target;
  readonly #host: string;
  readonly #key: Buffer;
  readonly #tries = new Tries();
  readonly #agent: Agent;

  constructor(target: Target, host: string, key: string) {
    this.#target = target;
    this.#host = host;
    this.#key = digestOf(key);
    const isSecure = parseUrl(target.url, target).protocol === "https:";
    this.#agent = isSecure ? new TlsAgent({ keepAlive: true }) : new Agent({ keepAlive: true });
  }

  admit(incoming: IncomingMessage, outgoing: ServerResponse): void {
    const refused = this.#refusalOf(incoming);
    if (refused) return answer(incoming, outgoing, refused);
    // What stands behind the # of a link goes with it.
    if (incoming.url === "/") return void outgoing.writeHead(302, { location: "room" }).end();
    this.#forward(incoming, outgoing);
  }

  close(): void {
    this.#agent.destroy();
  }

  #refusalOf(incoming: IncomingMessage): Answer | undefined {
    const { method = "", url = "", headers } = incoming;
    const foreign = refusalOf(incoming, { isOurs: (name) => name === this.#host, known: this.#host });
    if (foreign) return foreign;
    if (method === "GET" && (url === "/" || PAGES.test(url))) return undefined;
    if (!(method === "POST" && ACTS.test(url)) && !(method === "GET" && EVENTS.test(url))) {
      return refusal(404, "this address serves only the room", "open the link again");
    }
    const size = Number(headers["content-length"] ?? 0);
    if (headers["transfer-encoding"] !== undefined || !(size <= BODY_BYTES_MOST)) {
      return refusal(
        413,
        `a message must have a content-length of at most ${BODY_BYTES_MOST} bytes`,
        "send a shorter message",
      );
    }
    return this.#refusalOfKey(incoming);
  }

  #refusalOfKey({ headers, socket }: IncomingMessage): Answer | undefined {
    if (timingSafeEqual(digestOf(String(headers["x-room-key"] ?? "")), this.#key)) return undefined;
    const waitMs = this.#tries.failed(socket.remoteAddress ?? "");
    if (waitMs === 0) return refusal(401, "this link is not valid, or has expired", "ask for a new link");
    const retry = { "retry-after": String(Math.ceil(waitMs / 1000)) };
    return answerToError(new HttpError(429, { code: "too-many-tries" }, retry));
  }

  #forward(incoming: IncomingMessage, outgoing: ServerResponse): void {
    const { headers, method, url: path = "" } = incoming;
    const passed = [...PASSED_ON, ...OF_THE_ROOM].flatMap((name) => (headers[name] ? [[name, headers[name]]] : []));
    const asked = requestTo(this.#target.url, path, this.#target, {
      method,
      agent: this.#agent,
      headers: { ...Object.fromEntries(passed), "x-room-host": headers.host },
    });
    asked.once("response", (reply) => {
      const kept = Object.entries(reply.headers).filter(([name]) => !KEPT_BACK.has(name));
      outgoing.writeHead(reply.statusCode ?? 502, Object.fromEntries(kept));
      reply.pipe(outgoing);
      reply.once("error", () => outgoing.destroy());
    });
    asked.once("error", () => {
      if (outgoing.headersSent) outgoing.destroy();
      else answer(incoming, outgoing, answerToError(new AyesError("no-cluster")));
    });
    outgoing.once("close", () => asked.destroy());
    incoming.pipe(asked);
  }
}

function answer(incoming: IncomingMessage, outgoing: ServerResponse, { status, body, headers }: Answer): void {
  incoming.resume();
  outgoing.writeHead(status, { "content-type": "application/json", "cache-control": "no-store", ...headers });
  outgoing.end(JSON.stringify(body));
}

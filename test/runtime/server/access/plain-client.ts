/** A client made of Node's own `https`. Unlike our client, it offers the TLS session of its previous connection. */

import http, { type IncomingHttpHeaders, type OutgoingHttpHeaders } from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import { createSecureContext, type SecureContextOptions, TLSSocket } from "node:tls";

export const CONNECTIONS = ["first", "kept-alive", "resumed"] as const;
export type Connection = (typeof CONNECTIONS)[number];

export type Sent = { method?: string; path: string; headers?: OutgoingHttpHeaders; body?: unknown };
/** `socket` is that of an upgrade or of a stream of events, which the caller ends. */
export type Received = { status: number; headers: IncomingHttpHeaders; text: string; socket?: Socket };

export class PlainClient {
  /** How many requests the server has received on each kind of connection. */
  readonly used: Record<Connection, number> = { first: 0, "kept-alive": 0, resumed: 0 };
  readonly #url: string;
  readonly #module: typeof http | typeof https;
  readonly #agent: http.Agent;

  constructor(url: string, connection: Connection, tls: SecureContextOptions = {}) {
    this.#url = url;
    this.#module = url.startsWith("https:") ? https : http;
    this.#agent = new this.#module.Agent({
      secureContext: createSecureContext(tls),
      keepAlive: connection === "kept-alive",
      maxCachedSessions: connection === "resumed" ? 1 : 0,
    });
  }

  send({ method = "GET", path, headers, body }: Sent): Promise<Received> {
    const all = { ...(body !== undefined && { "content-type": "application/json" }), ...headers };
    const request = this.#module.request(this.#url + path, { method, headers: all, agent: this.#agent });
    return new Promise((resolve, reject) => {
      request.on("error", reject).end(JSON.stringify(body));
      request.on("upgrade", ({ headers }, socket, head) => {
        socket.on("error", () => undefined).unshift(head);
        resolve({ status: 101, headers, text: "", socket });
      });
      request.on("response", (response) => {
        const { statusCode: status = 0, headers, socket } = response;
        const isResumed = socket instanceof TLSSocket && socket.isSessionReused();
        this.used[request.reusedSocket ? "kept-alive" : isResumed ? "resumed" : "first"] += 1;
        if (headers["content-type"]?.startsWith("text/event-stream")) {
          response.resume();
          resolve({ status, headers, text: "", socket });
        } else response.toArray().then((pieces) => resolve({ status, headers, text: pieces.join("") }), reject);
      });
    });
  }

  close(): void {
    this.#agent.destroy();
  }
}

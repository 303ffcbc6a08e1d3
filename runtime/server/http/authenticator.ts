/** Authenticates requests by token or cookie, and ends what is under way when its token is removed or expires. */

import type { IncomingMessage, Server } from "node:http";
import { TLSSocket } from "node:tls";
import type { Log } from "../../api/log.js";
import { EVERYTHING, type Grant } from "../../engines/calls/roles.js";
import { clientFailure } from "../../network/certificate-failures.js";
import { withAdvice } from "../../support/text.js";
import { Sessions } from "../access/sessions.js";
import type { Token } from "../access/token-file.js";
import type { Tokens } from "../access/tokens.js";
import { Tries } from "../access/tries.js";
import { HttpError } from "./protocol/answers.js";
import { cookieIn, cookieName } from "./protocol/cookie.js";

/** Grant of a client, and its token, which is absent where the server needs none. */
export type Client = { grant: Grant; token?: Token };

type Lasting = { client: Client; end(): void };

export type AuthenticatorOptions = {
  /** The name of the cluster. */
  cluster: string;
  /** Other computers reach the server. Then a token is always needed, also when the last one was removed. */
  isPublic: boolean;
  /** A certificate of its authority takes the place of a token. */
  isMutual?: boolean;
  log?: Log | undefined;
};

/** How soon a removed token ends what was begun with it. */
const LOOK_EVERY_MS = 250;
/** Wrong tokens must not fill the log. */
const WARN_EVERY_MS = 60_000;

export class Authenticator {
  readonly cookie: string;
  readonly sessions = new Sessions();
  readonly #tokens: Tokens;
  readonly #isPublic: boolean;
  readonly #isMutual: boolean;
  readonly #tries = new Tries();
  readonly #lasting = new Set<Lasting>();
  readonly #log: Log | undefined;
  #warnedAt = Number.NEGATIVE_INFINITY;

  constructor(tokens: Tokens, { cluster, isPublic, isMutual = false, log }: AuthenticatorOptions) {
    this.cookie = cookieName(cluster);
    this.#tokens = tokens;
    this.#isPublic = isPublic;
    this.#isMutual = isMutual;
    this.#log = log;
  }

  /** Programs send a token; a page has a cookie once its user has signed in. Throws as `clientWith`. */
  authenticate(incoming: IncomingMessage): Client {
    if (this.#isMutual) {
      const socket = incoming.socket instanceof TLSSocket ? incoming.socket : undefined;
      if (socket?.authorized) return { grant: EVERYTHING };
      const { reason, next } = clientFailure(socket);
      throw unauthenticated(withAdvice(reason, next));
    }
    if (this.#isOpen) return { grant: EVERYTHING };
    const secret = /^Bearer +(\S+)$/i.exec(incoming.headers.authorization ?? "")?.[1];
    if (secret !== undefined) return this.clientWith(secret, incoming);
    const session = cookieIn(incoming, this.cookie);
    const token = session === undefined ? undefined : this.sessions.tokenOf(session);
    if (token && this.#tokens.holds(token)) return { grant: token, token };
    throw unauthenticated(session === undefined ? "no token was sent" : "your session has ended");
  }

  /** Throws `unauthenticated` or `too-many-tries`, with the headers that go with them. */
  clientWith(secret: string, { socket }: IncomingMessage): Client {
    const token = this.#tokens.find(secret);
    if (token && this.#tokens.holds(token)) return { grant: token, token };
    const waitMs = this.#tries.failed(socket.remoteAddress ?? "");
    if (waitMs > 0) {
      this.#warn(socket.remoteAddress);
      throw tooMany(waitMs);
    }
    throw unauthenticated(
      token ? "this token has expired" : "this token is not valid: it is incorrect or has been removed",
    );
  }

  /** Calls `end` when the client's token is not valid any more, unless the returned function was called first. */
  endWithToken(client: Client, end: () => void): () => void {
    const lasting = { client, end };
    this.#lasting.add(lasting);
    return () => this.#lasting.delete(lasting);
  }

  /** Checks the tokens of what is under way until the server has closed. */
  follow(server: Server): void {
    const timer = setInterval(() => this.#endInvalid(), LOOK_EVERY_MS).unref();
    server.once("close", () => clearInterval(timer));
  }

  get #isOpen(): boolean {
    return !this.#isPublic && this.#tokens.isEmpty;
  }

  #warn(address = "an unknown address"): void {
    const now = performance.now();
    if (now - this.#warnedAt < WARN_EVERY_MS) return;
    this.#warnedAt = now;
    const says = `too many invalid tokens were sent from ${address}`;
    this.#log?.({ level: "warn", event: "wrong-tokens", says, address });
  }

  #endInvalid(): void {
    if (this.#lasting.size === 0) return;
    const isOpen = this.#isOpen || this.#isMutual;
    for (const lasting of this.#lasting) {
      const { token } = lasting.client;
      if (token ? this.#tokens.holds(token) : isOpen) continue;
      this.#lasting.delete(lasting);
      lasting.end();
    }
  }
}

function unauthenticated(detail: string): HttpError {
  return new HttpError(401, { code: "unauthenticated", detail }, { "www-authenticate": "Bearer" });
}

/** Each further try costs a connection. */
function tooMany(waitMs: number): HttpError {
  const seconds = Math.ceil(waitMs / 1000);
  const detail = `too many invalid tokens were sent from this address, so it is blocked for ${seconds} s`;
  const headers = { "retry-after": String(seconds), connection: "close" };
  return new HttpError(429, { code: "too-many-tries", detail }, headers);
}

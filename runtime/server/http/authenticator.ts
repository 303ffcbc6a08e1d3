/** Authenticates requests by certificate, token or cookie, and ends the streams of a credential that is no longer valid. */

import type { IncomingMessage, Server } from "node:http";
import type { Socket } from "node:net";
import type { Log } from "../../api/log.js";
import type { Token } from "../../cluster/data-folder/token-file.js";
import { EVERYTHING, type Grant } from "../../engines/calls/roles.js";
import { clientFailure } from "../../network/certificate-failures.js";
import { withAdvice } from "../../support/text.js";
import { accessWithoutTokens, type LocalUsers } from "../access/local-users.js";
import { bearerIn } from "../access/secret.js";
import { Sessions } from "../access/sessions.js";
import type { Tokens } from "../access/tokens.js";
import { Tries } from "../access/tries.js";
import type { Certificate } from "./certificate.js";
import { HttpError } from "./protocol/answers.js";
import { cookieIn, cookieName } from "./protocol/cookie.js";

/** Grant of a client, and its token, which is absent where the server needs none. `isValid` checks the credential again. */
export type Client = { grant: Grant; token?: Token; isValid(): boolean };

type Lasting = { client: Client; end(): void };

export type AuthenticatorOptions = {
  /** The name of the cluster. */
  cluster: string;
  /** Other computers reach the server. Then a token is always needed, also when the last one was removed. */
  isPublic: boolean;
  /** Who is served while no token is required. */
  users: LocalUsers;
  /** The server's certificate. If it is mutual, a client's certificate takes the place of a token. */
  certificate?: Certificate | undefined;
  log?: Log | undefined;
};

/** How soon a removed token ends what was begun with it. */
const LOOK_EVERY_MS = 250;
/** Wrong tokens must not fill the log. */
const WARN_EVERY_MS = 60_000;

/** Marks the sessions that began with the owner's token. It is in no token file, so they end when tokens become required. */
const OWNER: Token = { ...EVERYTHING, name: "owner", digest: "", createdAt: 0 };

const REQUIREMENTS = {
  certificate: "clients need a certificate from the cluster's certificate authority",
  token: "clients need a token",
  user: `no token is required: ${accessWithoutTokens(false)}`,
  nothing: `no token is required: ${accessWithoutTokens(true)}`,
};

export class Authenticator {
  readonly cookie: string;
  readonly sessions = new Sessions();
  readonly #tokens: Tokens;
  readonly #isPublic: boolean;
  readonly #users: LocalUsers;
  readonly #mutual: Certificate | undefined;
  readonly #tries = new Tries();
  readonly #lasting = new Set<Lasting>();
  readonly #log: Log | undefined;
  #logged: string | undefined;
  #warnedAt = Number.NEGATIVE_INFINITY;

  constructor(tokens: Tokens, { cluster, isPublic, users, certificate, log }: AuthenticatorOptions) {
    this.cookie = cookieName(cluster);
    this.#tokens = tokens;
    this.#isPublic = isPublic;
    this.#users = users;
    this.#mutual = certificate?.isMutual ? certificate : undefined;
    this.#log = log;
  }

  /** Must have ended before `authenticate` is called for a connection. */
  identify(incoming: IncomingMessage): Promise<void> | undefined {
    if (this.#users.serves(incoming.socket) || this.#mutual || !this.#isOpen) return undefined;
    return this.#isLocal(incoming) ? undefined : this.#users.identify(incoming.socket);
  }

  /** Programs send a token; a page has a cookie once its user has signed in. Throws as `clientWith`. */
  authenticate(incoming: IncomingMessage): Client {
    if (this.#mutual) return certifiedClient(incoming.socket, this.#mutual);
    if (this.#isOpen) return this.#localClient(incoming);
    this.#requireFile();
    const secret = bearerIn(incoming.headers);
    if (secret !== undefined) return this.clientWith(secret, incoming);
    const session = cookieIn(incoming, this.cookie);
    if (session === undefined) throw unauthenticated("no token was sent");
    const token = this.sessions.tokenOf(session);
    const isValid = (): boolean => !!token && this.sessions.tokenOf(session) === token && this.#tokens.holds(token);
    if (token && isValid()) return { grant: token, token, isValid };
    throw unauthenticated("your session has ended");
  }

  /** The client has no `token`, so an `Idempotency-Key` means the same however the owner got in. */
  #localClient(incoming: IncomingMessage): Client {
    if (!this.#isLocal(incoming)) throw unauthenticated(this.#users.refusalOf(incoming));
    return { grant: EVERYTHING, isValid: () => this.#isOpen && this.#isLocal(incoming) };
  }

  #isLocal(incoming: IncomingMessage): boolean {
    if (this.#users.admits(incoming)) return true;
    const session = cookieIn(incoming, this.cookie);
    return session !== undefined && this.sessions.tokenOf(session) === OWNER;
  }

  /** Throws `unauthenticated` or `too-many-tries`, with the headers that go with them. */
  clientWith(secret: string, { socket }: IncomingMessage): Client {
    if (this.#mutual) certifiedClient(socket, this.#mutual);
    this.#requireFile();
    const token = this.#tokens.find(secret);
    if (!token && this.#isOpen && this.#users.isOwnerToken(secret))
      return { grant: EVERYTHING, token: OWNER, isValid: () => this.#isOpen };
    if (token && this.#tokens.holds(token)) return { grant: token, token, isValid: () => this.#tokens.holds(token) };
    const waitMs = this.#tries.failed(socket.remoteAddress ?? "");
    if (waitMs > 0) {
      this.#warn(socket.remoteAddress);
      throw tooMany(waitMs);
    }
    throw unauthenticated(
      token ? "this token has expired" : "this token is not valid: it is incorrect or has been removed",
    );
  }

  /** Calls `end` when the client's credential is not valid any more, unless the returned function was called first. */
  endWithCredential(client: Client, end: () => void): () => void {
    const lasting = { client, end };
    this.#lasting.add(lasting);
    return () => this.#lasting.delete(lasting);
  }

  /** Logs what clients need, now and whenever it changes, and checks the credentials of open streams until the server has closed. */
  follow(server: Server, ownsFolder = false): void {
    const look = (): void => {
      this.#logRequirement();
      this.#endInvalid();
      if (ownsFolder) this.#tokens.remember();
    };
    look();
    const timer = setInterval(look, LOOK_EVERY_MS).unref();
    server.once("close", () => clearInterval(timer));
  }

  get #isOpen(): boolean {
    return !this.#isPublic && !this.#tokens.areRequired;
  }

  #logRequirement(): void {
    const withoutTokens = this.#users.servesEveryone ? "nothing" : "user";
    const requires = (this.#mutual && "certificate") ?? (this.#isOpen ? withoutTokens : "token");
    const { loss } = this.#tokens;
    const says = loss ? withAdvice(loss.detail, loss.next) : REQUIREMENTS[requires];
    if (says !== this.#logged) this.#log?.({ level: loss ? "warn" : "info", event: "access", says, requires });
    this.#logged = says;
  }

  #requireFile(): void {
    const { loss } = this.#tokens;
    if (loss) throw unauthenticated(loss);
  }

  #warn(address = "an unknown address"): void {
    const now = performance.now();
    if (now - this.#warnedAt < WARN_EVERY_MS) return;
    this.#warnedAt = now;
    const says = `too many invalid tokens were sent from ${address}`;
    this.#log?.({ level: "warn", event: "wrong-tokens", says, address });
  }

  #endInvalid(): void {
    for (const lasting of this.#lasting) {
      if (lasting.client.isValid()) continue;
      this.#lasting.delete(lasting);
      lasting.end();
    }
  }
}

function certifiedClient(socket: Socket, certificate: Certificate): Client {
  const peer = certificate.peerOf(socket);
  if (peer.isTrusted) return { grant: EVERYTHING, isValid: () => certificate.peerOf(socket).isTrusted };
  const { reason, next } = clientFailure(peer);
  // The client can show a renewed certificate only on a new connection.
  throw unauthenticated(withAdvice(reason, next), peer.name === undefined ? {} : { connection: "close" });
}

function unauthenticated(
  why: string | { detail: string; next: string },
  headers: Record<string, string> = {},
): HttpError {
  const about = typeof why === "string" ? { detail: why } : why;
  return new HttpError(401, { code: "unauthenticated", ...about }, { "www-authenticate": "Bearer", ...headers });
}

/** Each further try costs a connection. */
function tooMany(waitMs: number): HttpError {
  const seconds = Math.ceil(waitMs / 1000);
  const detail = `too many invalid tokens were sent from this address, so it is blocked for ${seconds} s`;
  const headers = { "retry-after": String(seconds), connection: "close" };
  return new HttpError(429, { code: "too-many-tries", detail }, headers);
}

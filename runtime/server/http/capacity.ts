/**
 * Limits connections, streams, headers and unfinished requests, before anything else looks at them.
 *
 * Connections beyond a limit get 503 if they send a request soon. If there are many of them, the rest is closed unanswered.
 */

import type { IncomingMessage, RequestListener, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { AyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import { networkOf } from "../access/network.js";
import { HEALTHY } from "./health.js";
import { type Answer, answerToError, HttpError, refusal } from "./protocol/answers.js";
import { checkLimits, type Limits, PATIENCE_MS, toldMost } from "./protocol/connection-limits.js";
import { hasBody } from "./protocol/guard.js";
import { countUnread } from "./protocol/memory.js";
import { PIPELINED, Pipelining } from "./protocol/pipelining.js";
import { answerRaw } from "./protocol/raw-answer.js";
import { followProgress } from "./protocol/stalled-clients.js";

/** A connection beyond a limit gets an answer if it sends a request within this time. */
const TOLD_WITHIN_MS = 2000;
const TELL_EVERY_MS = 60_000;
const HEADERS_MOST = 100;
const TARGET_MOST = 8192;
/** After a refusal, what the client still sends is thrown away for so long. */
const LINGER_MS = 500;
const STREAM = /^\/v1\/(watch|live|recording|room\/events)(\?|$)/;

/** Why connections are refused, by their two ends: TLS puts another socket in place of the first. */
const beyond = new Map<string, string>();

/** Connections that end after the answer under way. */
const ending = new WeakSet<Socket>();

/** Refuses a request by its connection, its headers or the length of its address. */
export function refusalOfHead({ socket, rawHeaders, headers, url = "" }: IncomingMessage): Answer | undefined {
  const full = beyond.size > 0 ? beyond.get(endsOf(socket)) : undefined;
  // Kubernetes restarts a server that fails this probe, and one with many clients is not dead.
  if (full !== undefined && url !== HEALTHY) return answerToError(new AyesError("overloaded", full));
  if (rawHeaders.length > 2 * HEADERS_MOST) {
    return answerToError(
      tooMuch(431, `the request has ${rawHeaders.length / 2} headers, but the limit is ${HEADERS_MOST}`),
    );
  }
  // Node removes only the chunks, so a body in any other transfer coding would be stored without being decoded.
  if (/gzip|deflate|compress/i.test(headers["transfer-encoding"] ?? "")) {
    return refusal(415, "compressed request bodies are not supported", "send transfer-encoding: chunked alone");
  }
  if (url.length <= TARGET_MOST) return undefined;
  const detail = `the URL has ${url.length} characters, but the limit is ${TARGET_MOST}. Use a route that takes the data in the request body`;
  return answerToError(tooMuch(414, detail));
}

export type CapacityOptions = { limits?: Limits; patienceMs?: number; log?: Log };

export class Capacity {
  readonly #limits: Required<Limits>;
  /** How long a client may read nothing of an answer, or leave the headers of a request unfinished. */
  readonly patienceMs: number;
  readonly #log: Log | undefined;
  readonly #toldMost = toldMost();
  readonly #sources = new Sources();
  /** The requests of each source whose body has not been read to its end. */
  readonly #unread = new Map<string, Set<IncomingMessage>>();
  /** The answers under way on each connection, in their order. */
  readonly #answers = new WeakMap<Socket, Set<ServerResponse>>();
  readonly #pipelining = new Pipelining();
  #connections = 0;
  #streams = 0;
  #toldAt = Number.NEGATIVE_INFINITY;

  /** Throws `invalid`. */
  constructor({ limits, patienceMs = PATIENCE_MS, log }: CapacityOptions) {
    this.#log = log;
    this.#limits = checkLimits(limits);
    this.patienceMs = patienceMs;
  }

  /** Passes the requests of a server on to `listener` if no limit is reached. */
  guard(server: Server, listener: RequestListener): void {
    server.maxHeadersCount = 0;
    server.on("connection", (socket: Socket) => this.#enter(socket));
    server.on("clientError", (error: NodeJS.ErrnoException, socket: Socket) => {
      refuseRest(socket, [...(this.#answers.get(socket) ?? [])].at(-1), answerToError(unreadable(error)));
    });
    const admit: RequestListener = (incoming, outgoing) => this.#admit(incoming, outgoing, listener);
    server.on("request", admit);
    // A client that sends `expect: 100-continue` is answered when its body is wanted, or with a refusal.
    server.on("checkContinue", admit);
    server.on("upgrade", (_: IncomingMessage, socket: Socket) => {
      if (server.listenerCount("upgrade") === 1) return answerRaw(socket, NO_UPGRADE);
      countUnread(socket);
      followProgress(socket);
      // A listener given to `setTimeout` itself is called once, and a link may first be silent for long.
      socket.setTimeout(this.patienceMs).on("timeout", () => endStuck(socket));
    });
  }

  #enter(socket: Socket): void {
    const { connections, connectionsPerSource } = this.#limits;
    const ofSource = this.#sources.countOf(socket) + 1;
    const over = Math.max(this.#connections + 1 - connections, ofSource - connectionsPerSource);
    if (over > 0) this.#tell(networkOf(socket.remoteAddress), ofSource);
    if (over > this.#toldMost) return void socket.destroy();
    this.#connections += 1;
    const leave = this.#sources.add(socket);
    const ends = endsOf(socket);
    if (over > 0) {
      const isSource = ofSource > connectionsPerSource;
      beyond.set(
        ends,
        isSource ? `this address has reached its limit of ${connectionsPerSource} connections` : FULL(connections),
      );
      setTimeout(() => socket.destroy(), TOLD_WITHIN_MS).unref();
    }
    socket.once("close", () => {
      this.#connections -= 1;
      beyond.delete(ends);
      leave();
    });
  }

  /** Warns once a minute at most: a flood must not fill the log too. */
  #tell(source: string, ofSource: number): void {
    const now = performance.now();
    if (now - this.#toldAt < TELL_EVERY_MS) return;
    this.#toldAt = now;
    const says = `new connections are being refused: ${this.#connections} are open, ${ofSource - 1} of them from ${source}`;
    this.#log?.({ level: "warn", event: "connections-refused", says, open: this.#connections, source });
  }

  #admit(incoming: IncomingMessage, outgoing: ServerResponse, listener: RequestListener): void {
    const { socket } = incoming;
    this.#attend(socket, outgoing);
    countUnread(outgoing);
    outgoing.setTimeout(this.patienceMs, () => endStuck(socket));
    if (this.#pipelining.admit(outgoing, () => this.#start(incoming, outgoing, listener))) return;
    const detail = `the server has reached its limit of ${PIPELINED.waiting} pipelined requests that wait for their turn`;
    refuse(incoming, outgoing, answerToError(new AyesError("overloaded", detail)));
  }

  #start(incoming: IncomingMessage, outgoing: ServerResponse, listener: RequestListener): void {
    const refused =
      refusalOfHead(incoming) ?? this.#refusalOfStream(incoming, outgoing) ?? this.#refusalOfBody(incoming);
    if (refused) refuse(incoming, outgoing, refused);
    else void listener(incoming, outgoing);
  }

  #attend(socket: Socket, outgoing: ServerResponse): void {
    const answers = this.#answers.get(socket) ?? this.#expectAnswers(socket);
    answers.add(outgoing);
    outgoing.on("close", () => answers.delete(outgoing));
  }

  /**
   * Closes answers that wait behind another one when their connection ends: Node does not tell them. (This function sees no
   * answer: the listener would keep it for as long as the connection is open.)
   */
  #expectAnswers(socket: Socket): Set<ServerResponse> {
    const answers = new Set<ServerResponse>();
    this.#answers.set(socket, answers);
    followProgress(socket);
    socket.once("close", () => setImmediate(() => [...answers].map((answer) => answer.emit("close"))));
    return answers;
  }

  #refusalOfStream({ url = "" }: IncomingMessage, outgoing: ServerResponse): Answer | undefined {
    if (!STREAM.test(url)) return undefined;
    const { streams } = this.#limits;
    if (this.#streams >= streams)
      return answerToError(new AyesError("overloaded", `the server has reached its limit of ${streams} open streams`));
    this.#streams += 1;
    outgoing.once("close", () => {
      this.#streams -= 1;
    });
    return undefined;
  }

  /** A request under way costs far more than a connection, so a source may leave fewer of them unfinished. */
  #refusalOfBody(incoming: IncomingMessage): Answer | undefined {
    if (!hasBody(incoming.headers)) return undefined;
    const most = Math.ceil(this.#limits.connectionsPerSource / 4);
    const source = networkOf(incoming.socket.remoteAddress);
    const unread = this.#unread.getOrInsertComputed(source, () => new Set());
    // A body that has arrived is read later in this turn of the event loop.
    if (unread.size >= most) for (const earlier of unread) if (earlier.complete) unread.delete(earlier);
    if (unread.size >= most) {
      return answerToError(
        new AyesError("overloaded", `this address has reached its limit of ${most} requests with an incomplete body`),
      );
    }
    unread.add(incoming);
    incoming.on("close", () => unread.delete(incoming) && unread.size === 0 && this.#unread.delete(source));
    return undefined;
  }
}

const NO_UPGRADE = refusal(
  400,
  "this server does not support connection upgrades",
  "send the request without the upgrade header",
);
const FULL = (connections: number) => `the server has reached its limit of ${connections} connections`;

/** Ends a connection whose client does not read what was sent. One that waits for an answer stays. */
function endStuck(socket: Socket): void {
  if (socket.writableLength > 0) socket.destroy();
}

/** Answers earlier requests of the same connection first if they are whole: they may have taken effect. */
function refuseRest(socket: Socket, before: ServerResponse | undefined, answer: Answer): void {
  const isUnderWay = before !== undefined && !before.writableFinished;
  if (!socket.writable || (isUnderWay && !before.req.complete && before.headersSent)) socket.destroy();
  else if (!isUnderWay || !before.req.complete) answerRaw(socket, answer);
  else if (!ending.has(socket)) before.once("finish", () => socket.destroySoon());
  ending.add(socket);
}

/** Sends the answer at once, and ends it when the client has stopped sending: a connection that is cut earlier loses it. */
function refuse(incoming: IncomingMessage, outgoing: ServerResponse, { status, body, headers }: Answer): void {
  const text = JSON.stringify(body);
  const about = { "content-type": "application/json", "cache-control": "no-store", connection: "close" };
  outgoing.writeHead(status, { ...about, "content-length": Buffer.byteLength(text), ...headers });
  outgoing.write(text);
  const late = setTimeout(() => outgoing.end(), LINGER_MS).unref();
  incoming.once("end", () => outgoing.end());
  outgoing.once("close", () => clearTimeout(late));
  incoming.resume();
}

/** Refuses what Node's parser could not read, or did not get in time. */
function unreadable({ code }: NodeJS.ErrnoException): AyesError {
  if (code === "HPE_HEADER_OVERFLOW")
    return tooMuch(431, "the request line and headers exceed the limit of 16384 bytes");
  if (code === "HPE_CHUNK_EXTENSIONS_OVERFLOW")
    return tooMuch(413, "the chunk extensions exceed the limit of 16384 bytes");
  if (code === "ERR_HTTP_REQUEST_TIMEOUT") {
    return new HttpError(408, {
      code: "invalid",
      detail: "the request headers arrived too slowly",
      next: "send the request again",
    });
  }
  return new HttpError(400, { code: "invalid", detail: "the request is not valid HTTP" });
}

function tooMuch(status: number, detail: string): AyesError {
  return new HttpError(status, { code: "too-large", detail });
}

function endsOf({ remoteAddress, remotePort, localPort }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localPort}`;
}

/** Counts by source: an address, or of IPv6 the first half of one. */
class Sources {
  readonly #counts = new Map<string, number>();

  countOf({ remoteAddress }: Socket): number {
    return this.#counts.get(networkOf(remoteAddress)) ?? 0;
  }

  /** Counts one more. Call the returned function once to count one less. */
  add({ remoteAddress }: Socket): () => void {
    const source = networkOf(remoteAddress);
    this.#counts.set(source, (this.#counts.get(source) ?? 0) + 1);
    return () => {
      const left = (this.#counts.get(source) ?? 1) - 1;
      if (left > 0) this.#counts.set(source, left);
      else this.#counts.delete(source);
    };
  }
}

/** The client end of a link: numbers calls, sends them in batches, matches replies, and connects again. */

import type { Socket } from "node:net";
import type { ConnectOptions } from "../../api/connect-options.js";
import { isErrorCode } from "../../api/error-codes.js";
import { AyesError, asAyesError, type Why } from "../../api/errors.js";
import { SLOWEST_BYTES_PER_MS } from "../../api/limits.js";
import { type Backoff, backoffMs } from "../../async/backoff.js";
import { SingleFlight } from "../../async/single-flight.js";
import { newId, newIdNamed } from "../../encoding/ids.js";
import type { FrameReader } from "../../network/frames.js";
import type { Method } from "../calls/table.js";
import { type DialedLink, dial } from "./dial.js";
import { BACKLOG_BYTES, FAREWELL, isReply, type Reply, weigh, writeBatch } from "./wire-format.js";

/**
 * How much longer than its deadline to wait for a call, so that the cluster's own answer comes first, also from slow
 * disks.
 */
const SLACK_MS = 5000;
/** This many calls of a burst leave ahead of the rest, so that the client and the server work on different batches at the same time. */
const FIRST_BATCH = 32;
const BACKOFF: Backoff = { firstMs: 50, maxMs: 2000 };

/** The calls that carry the pieces of files and backups. */
const TRANSFERS: ReadonlySet<Method> = new Set(["upload", "readFile", "readBackup"]);

const LOST = new AyesError("gateway-lost", "the connection was lost");

/** Codes of calls that the cluster has not answered. */
type Lost = "gateway-lost" | "closed" | "timeout" | "no-cluster" | "unauthenticated" | "cancelled";

type Waiting = {
  id: number;
  method: Method;
  args: readonly unknown[];
  weight: number;
  /** Whether it was sent: if not, it cannot have taken effect. */
  sent: boolean;
  signal: AbortSignal | undefined;
  timer: NodeJS.Timeout;
  resolve(result: unknown): void;
  reject(error: AyesError): void;
};

/** The calls of one program to one cluster, over one connection at a time. */
export class LinkCalls {
  readonly #url: URL;
  readonly #options: ConnectOptions;
  /** The name of the cluster, to refuse another one at the same address. */
  readonly #cluster: string;
  readonly #client: string;
  readonly #waiting = new Map<number, Waiting>();
  readonly #transfers = new Set<Waiting>();
  /** The calls that have not been sent, in order. A call that has been rejected must never be sent. */
  #queue = new Set<Waiting>();
  #scheduled = false;
  #socket: Socket | undefined;
  #nextId = 1;
  /** How long the coordinator waits between the phases. */
  #delayMs = 0;
  /** The name that the server has given to the latest connection. */
  #name: string | undefined;
  #reconnects = 0;
  /** Why there is no connection. */
  #whyAway = LOST;
  /** When data last arrived. */
  #heardAt = 0;
  /** Runs while the connection may be dead. */
  #probe: Promise<void> | undefined;
  readonly #greeting = new SingleFlight<boolean>();
  #closed = false;

  constructor(url: URL, options: ConnectOptions, link: DialedLink) {
    this.#url = url;
    this.#options = options;
    this.#cluster = link.cluster;
    this.#client = link.client;
    this.#adopt(link);
  }

  /**
   * Rejects with the cluster's error, with `gateway-lost` or `timeout`, or with `no-cluster` if it was never sent. If `signal` is
   * aborted while the call waits for a connection, the call is not sent.
   */
  call(method: Method, args: readonly unknown[], withinMs: number, signal?: AbortSignal): Promise<unknown> {
    // Three-phase commit has two pauses.
    const deadlineMs = withinMs + (method === "transact" ? 2 * this.#delayMs : 0);
    if (this.#closed) return Promise.reject(new AyesError("closed", "this connection is closed"));
    return new Promise((resolve, reject) => {
      const id = this.#nextId++;
      const timer = setTimeout(() => this.#onDeadline(id, deadlineMs), deadlineMs);
      const waiting = { id, method, args, weight: weigh(args), sent: false, signal, timer, resolve, reject };
      this.#waiting.set(id, waiting);
      if (TRANSFERS.has(method)) this.#transfers.add(waiting);
      this.#queue.add(waiting);
      this.#schedule();
    });
  }

  /** VOTE7. A transaction id that the server recognizes as new, if it is sent at once and on this connection. */
  newId(): string {
    return this.#name === undefined ? newId() : newIdNamed(this.#name);
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  /** Ends the connection. Calls under way reject. */
  close(): void {
    this.#closed = true;
    this.#socket?.destroy();
    this.#fail((waiting) => waiting.sent, "gateway-lost", "the connection was closed before the response arrived");
    this.#fail(() => true, "closed", "the connection was closed");
  }

  #onDeadline(id: number, deadlineMs: number): void {
    const waiting = this.#waiting.get(id);
    if (!waiting) return;
    // After a stall of the event loop, this timer runs before the scheduled flush.
    if (!waiting.sent) this.#flush();
    if (waiting.sent) {
      const ahead = [...this.#transfers].filter((transfer) => transfer !== waiting);
      waiting.timer = setTimeout(() => void this.#onSilence(waiting, deadlineMs, ahead), SLACK_MS);
      return;
    }
    const { message } = this.#whyAway;
    const { origin } = this.#url;
    const detail = message.includes(origin) ? message : `cannot connect to ${origin}: ${message}`;
    this.#reject(waiting, "no-cluster", detail, this.#whyAway);
  }

  /** The answer can be queued behind the pieces in `ahead`. So the call waits for as long as they can still be moving. */
  async #onSilence(waiting: Waiting, deadlineMs: number, ahead: readonly Waiting[]): Promise<void> {
    const pieces = ahead.filter((transfer) => this.#transfers.has(transfer));
    const quietMs = performance.now() - this.#heardAt;
    // The server sends nothing while it receives a piece, so a new connection must show that the server is running.
    const maySend = pieces.some(({ method, weight }) => method === "upload" && quietMs < weight / SLOWEST_BYTES_PER_MS);
    const isMoving = quietMs < SLACK_MS ? pieces.length > 0 : maySend && (await this.#greets());
    if (!this.#waiting.has(waiting.id)) return;
    if (isMoving) return void waiting.timer.refresh();
    this.#reject(waiting, "timeout", `${this.#url.origin} did not respond within ${deadlineMs + SLACK_MS} ms`);
    if (quietMs >= SLACK_MS) this.#probe ??= this.#replaceIfDead();
  }

  /**
   * Replaces a dead connection, which looks like one to a busy cluster: if the cluster greets a new connection and
   * stays silent on this one, this one is closed.
   */
  async #replaceIfDead(): Promise<void> {
    const [socket, heardAt] = [this.#socket, this.#heardAt];
    if ((await this.#greets()) && this.#heardAt === heardAt) socket?.destroy();
    this.#probe = undefined;
  }

  #greets(): Promise<boolean> {
    return this.#greeting.run(async () => {
      const link = await dial(this.#url, this.#options).catch(() => undefined);
      link?.socket.destroy();
      return link !== undefined;
    });
  }

  /** Sends the first calls at the end of this turn of the event loop, and all others at the end of the next turn. */
  #schedule(most: number = FIRST_BATCH): void {
    if (this.#scheduled || !this.#socket) return;
    this.#scheduled = true;
    setImmediate(() => {
      this.#scheduled = false;
      this.#flush(most);
      if (most === FIRST_BATCH && this.#queue.size > 0) this.#schedule(Number.POSITIVE_INFINITY);
    });
  }

  #flush(most?: number): void {
    if (!this.#socket || this.#queue.size === 0) return;
    // Calls that a slow cluster has not room for wait here until `drain`.
    if (this.#socket.writableLength > BACKLOG_BYTES) return;
    const calls = [...this.#queue];
    this.#queue = new Set(calls.splice(most ?? calls.length));
    for (const call of calls) call.sent = true;
    const entries = calls.map(({ id, method, args, weight }) => ({ entry: { id, method, args }, weight }));
    writeBatch(this.#socket, entries);
  }

  #adopt({ socket, delayMs, connection, reader, early }: DialedLink): void {
    this.#socket = socket;
    this.#delayMs = delayMs;
    this.#name = connection;
    this.#reconnects = 0;
    this.#heardAt = performance.now();
    socket.setNoDelay(true);
    socket.on("drain", () => this.#flush());
    socket.on("data", (chunk: Buffer) => this.#receive(socket, reader, chunk));
    socket.once("close", () => this.#onLost());
    for (const batch of early) this.#take(batch);
    socket.resume();
    this.#schedule();
  }

  #receive(socket: Socket, reader: FrameReader, chunk: Buffer): void {
    this.#heardAt = performance.now();
    try {
      for (const batch of reader.push(chunk)) this.#take(batch);
    } catch {
      socket.destroy();
    }
  }

  #take(batch: unknown): void {
    if (!Array.isArray(batch) || !batch.every(isReply)) throw new Error("a frame is no batch of replies");
    for (const reply of batch) this.#settle(reply);
  }

  #settle(reply: Reply): void {
    if (reply.id === FAREWELL && "ok" in reply && Array.isArray(reply.ok)) return this.#takeBack(new Set(reply.ok));
    const waiting = this.#waiting.get(reply.id);
    if (!waiting) return;
    this.#forget(waiting);
    if ("ok" in reply) waiting.resolve(reply.ok);
    else waiting.reject(errorOf(reply.error));
  }

  /** Sends calls that the server has not begun again, to the next server at this address. */
  #takeBack(begun: ReadonlySet<unknown>): void {
    const back = [...this.#waiting.values()].filter(({ id, sent }) => sent && !begun.has(id));
    for (const waiting of back) waiting.sent = false;
    this.#queue = new Set([...back, ...this.#queue]);
    const socket = this.#socket;
    // Nothing more is sent on it.
    this.#socket = undefined;
    socket?.destroy();
  }

  #onLost(): void {
    this.#socket = undefined;
    this.#whyAway = LOST;
    this.#fail((waiting) => waiting.sent, "gateway-lost", `the connection to ${this.#url.origin} was lost`);
    this.#reconnectLater();
  }

  #reconnectLater(): void {
    if (this.#closed) return;
    this.#reconnects += 1;
    // Chance keeps all clients of a server from coming back at once.
    const delayMs = backoffMs(BACKOFF, this.#reconnects) * (0.5 + Math.random() / 2);
    // A program with nothing else to do may end: what waits for the connection has timers of its own.
    setTimeout(() => void this.#reconnect(), delayMs).unref();
  }

  async #reconnect(): Promise<void> {
    if (this.#closed) return;
    try {
      this.#adoptIfSame(await dial(this.#url, this.#options, this.#client));
    } catch (error) {
      this.#whyAway = asAyesError(error);
      const { code, message } = this.#whyAway;
      // Waiting does not help against a wrong token.
      if (code === "unauthenticated") this.#fail(() => true, code, message);
      this.#reconnectLater();
    }
  }

  #adoptIfSame(link: DialedLink): void {
    if (this.#closed || link.cluster !== this.#cluster) {
      link.socket.destroy();
      throw new AyesError(
        "wrong-cluster",
        `the server at this address now runs cluster ${link.cluster}, not ${this.#cluster}`,
      );
    }
    this.#fail(({ signal }) => signal?.aborted === true, "cancelled", "the call was cancelled before it was sent");
    this.#adopt(link);
  }

  #fail(concerned: (waiting: Waiting) => boolean, code: Lost, detail: string): void {
    for (const waiting of [...this.#waiting.values()]) if (concerned(waiting)) this.#reject(waiting, code, detail);
  }

  #reject(waiting: Waiting, code: Lost, detail: string, cause?: AyesError): void {
    this.#forget(waiting);
    const error = new AyesError(code, detail);
    if (cause) error.cause = cause;
    waiting.reject(error);
  }

  #forget(waiting: Waiting): void {
    clearTimeout(waiting.timer);
    this.#waiting.delete(waiting.id);
    this.#transfers.delete(waiting);
    this.#queue.delete(waiting);
  }
}

/** Errors cross a link as values. */
function errorOf({ code, detail, ...about }: Why): AyesError {
  if (isErrorCode(code)) return new AyesError(code, detail, about);
  return new AyesError("assertion", `the server returned the unknown error code ${JSON.stringify(code)}`);
}

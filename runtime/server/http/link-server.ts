/**
 * The server end of a link: runs the calls of one connection, within limits on their number and size, and sends replies
 * in batches.
 */

import type { Duplex } from "node:stream";
import { collectGarbageAfter } from "../../../storage/garbage.js";
import type { ReturningCluster } from "../../api/cluster/cluster.js";
import { AyesError, asAyesError, type Why } from "../../api/errors.js";
import { DEFAULT_DEADLINE_MS } from "../../api/limits.js";
import type { Result, TransactOptions } from "../../api/operations.js";
import { poll } from "../../async/polling.js";
import { CHUNK_BYTES } from "../../encoding/file-contents.js";
import { newProgram } from "../../encoding/ids.js";
import type { Grant } from "../../engines/calls/roles.js";
import { type Parts, partsOf, perform } from "../../engines/calls/table.js";
import type { Engine } from "../../engines/engine.js";
import { ArrivingSends } from "../../engines/first-sends.js";
import { readArguments, readTransaction, requireShort, writeAnswer } from "../../engines/remote/arguments.js";
import {
  BACKLOG_BYTES,
  FAREWELL,
  type Greeting,
  isCall,
  isMethod,
  LINK_NAME,
  LINK_VERSION,
  type Reply,
  sizeOf,
  WEIGHT_LIMIT,
  type Weighed,
  weigh,
  writeBatch,
} from "../../engines/remote/wire-format.js";
import { encodeFrame, FrameReader } from "../../network/frames.js";
import { VERSION as RELEASE } from "../../support/version.js";
import { writerOf } from "../../transactions/store.js";
import { textbookOn } from "../../transactions/textbook.js";
import { ConnectionResources } from "./connection-resources.js";
import { errorForClient } from "./incidents.js";
import { patienceOf } from "./protocol/connection-limits.js";
import { heapBytesOf } from "./protocol/costly-json.js";
import { type IntakeTurn, takeIntakeTurn } from "./protocol/intake.js";
import { HEAVY_BYTES, MEMORY_BYTES, REQUEST_BYTES, requireRoomToAnswer, Share } from "./protocol/memory.js";
import { ServedJobs } from "./served-jobs.js";

/** Calls under way that one connection may have; more are refused at once. */
const CALLS_LIMIT = 4096;
/** A watch keeps one call open while it waits for a change. These calls have their own limit, so that they use up no others. */
const WATCHES_LIMIT = 10_000;
/** With more bytes of calls under way nothing is read from the connection. */
const HELD_BYTES = 64 * 1024 * 1024;
/** The calls whose reply is a piece of a file or a backup. They wait for room before they read it. */
const PIECES: ReadonlySet<string> = new Set(["readFile", "readBackup"]);

/** The name of a cluster, and how long it waits between the phases of a transaction. `grant` is that of the client. */
type Served = { name: string; delayMs?: number | undefined; grant: Grant };

/**
 * Turns an upgraded connection into a link. `cluster` is as its caller may see it. A frame that is
 * no batch of calls ends the link and changes nothing.
 */
export class ServedLink {
  readonly #socket: Duplex;
  readonly #name = newProgram();
  readonly #sends = new ArrivingSends(this.#name);
  readonly #parts: Parts;
  readonly #engine: Engine;
  readonly #reader = new FrameReader();
  readonly #resources: ConnectionResources;
  readonly #jobs: ServedJobs;
  #replies: Weighed[] = [];
  readonly #share = new Share();
  /** The numbers of calls under way. */
  readonly #running = new Set<number>();
  #watches = 0;
  /** The size of the calls under way as they have arrived, and with their values decoded. */
  #held = 0;
  #cost = 0;
  /** Closes the connection when a frame does not end in time. */
  #late: NodeJS.Timeout | undefined;
  /** The turn of a large frame that has begun to arrive. Nothing is read while the frame waits for it. */
  #turn: IntakeTurn | undefined;
  #awaitsTurn = false;
  #finishing = false;
  #isSupported = true;

  constructor(socket: Duplex, head: Buffer, cluster: ReturningCluster, { name, delayMs, grant }: Served) {
    this.#socket = socket;
    this.#engine = writerOf(cluster).engine;
    this.#resources = new ConnectionResources(cluster);
    this.#jobs = new ServedJobs(cluster, grant);
    const { backups, decisions } = this.#resources;
    this.#parts = { ...partsOf(cluster), traffic: this.#resources, backups, decisions, jobs: this.#jobs };
    socket.write(`HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${LINK_NAME}\r\n\r\n`);
    const greeting: Greeting = {
      ayes: LINK_VERSION,
      release: RELEASE,
      cluster: name,
      connection: this.#name,
      ...textbookOn(cluster),
    };
    socket.write(encodeFrame(delayMs === undefined ? greeting : { ...greeting, delayMs }));
    // The close event follows.
    socket.on("error", () => {});
    socket.on("drain", () => this.#regulate());
    socket.on("end", () => {
      this.#jobs.leave();
      socket.end();
    });
    socket.on("close", () => this.#leave());
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    if (head.length > 0) this.#receive(head);
  }

  /** Reads no more calls, answers those under way for at most this long, and ends. */
  async finish(withinMs: number): Promise<void> {
    this.#finishing = true;
    await poll(() => this.#running.size === 0, Boolean, withinMs);
    this.#reply({ id: FAREWELL, ok: [...this.#running] });
    this.#flush();
    // The client closes the connection when it has read the farewell. A client that does not read must not keep the server from ending.
    const stuck = setTimeout(() => this.#socket.destroy(), withinMs);
    this.#socket.once("close", () => clearTimeout(stuck));
    this.#socket.end();
  }

  /** VOTE10. Closes the connection at once. A call that has not begun never begins, even if its bytes have arrived. */
  cut(): void {
    this.#finishing = true;
    this.#socket.destroy();
  }

  #leave(): void {
    this.#sends.close();
    clearTimeout(this.#late);
    this.#turn?.end();
    this.#socket.removeAllListeners("data");
    this.#share.hold(this.#bytes);
    this.#jobs.leave();
    void this.#resources.leave();
  }

  #receive(chunk: Buffer): void {
    try {
      const frameBytes = this.#reader.expected;
      for (const batch of this.#reader.push(chunk)) {
        this.#late = void clearTimeout(this.#late);
        if (!Array.isArray(batch) || !batch.every(isCall)) throw new Error("a frame is no batch of calls");
        const calls = batch.map((call) => this.#accept(call));
        if (!this.#turn) continue;
        collectGarbageAfter(frameBytes);
        void Promise.all(calls).then(this.#turn.end);
        this.#turn = undefined;
      }
      if (this.#reader.expected > HEAVY_BYTES) this.#turn ??= this.#takeTurn();
      // Only whole calls are refused one by one, so the beginning of one gets more room.
      this.#share.hold(this.#bytes, 2 * MEMORY_BYTES);
      if (this.#reader.pending > 0) this.#late ??= this.#awaitEnd();
    } catch {
      // After a bad frame no other one can be found.
      this.#socket.destroy();
    }
    this.#regulate();
  }

  #takeTurn(): IntakeTurn {
    const turn = takeIntakeTurn(this.#reader.expected, DEFAULT_DEADLINE_MS);
    this.#awaitsTurn = true;
    void turn.begun.then(() => {
      this.#awaitsTurn = false;
      this.#regulate();
    });
    return turn;
  }

  /** A frame that has begun must end in time, unless this end has stopped reading. */
  #awaitEnd(): NodeJS.Timeout {
    const late = setTimeout(() => {
      if (this.#socket.isPaused()) late.refresh();
      else this.#socket.destroy();
    }, patienceOf(this.#socket));
    return late.unref();
  }

  /** Resolves when the call has been answered. */
  #accept({ id, method, args }: { id: number; method: string; args: unknown[] }): Promise<void> | void {
    // The farewell says that it was not begun.
    if (this.#finishing) return;
    if (this.#running.has(id)) throw new Error("two calls under way have one number");
    const weight = weigh(args);
    const cost = Math.max(weight, Math.min(weight + decodedBytesOf(args), REQUEST_BYTES));
    const watches = method === "changes" ? 1 : 0;
    const refusal = whyNot(() => {
      this.#requirePlace(watches > 0);
      this.#share.hold(this.#cost + cost);
    });
    if (refusal) return this.#reply({ id, error: refusal });
    this.#running.add(id);
    this.#watches += watches;
    this.#held += weight;
    this.#cost += cost;
    // A heartbeat that waited for room would let the file of a waiting download be closed.
    const piece = PIECES.has(method) && !this.#resources.isHeartbeat(args) ? new Share(this.#socket) : undefined;
    const room = piece?.add(CHUNK_BYTES, () => this.#socket.destroyed);
    // Backups that wait for their turn must not keep the room that the running backups need.
    if (method === "readBackup") room?.then(() => piece?.end()).catch(() => undefined);
    return (room ? room.then(() => this.#run(method, args)) : this.#run(method, args))
      .then(
        (ok): Reply => ({ id, ok }),
        (error: unknown): Reply => ({ id, error: errorForClient(error).why }),
      )
      .then((reply) => {
        this.#running.delete(id);
        this.#watches -= watches;
        this.#held -= weight;
        this.#cost -= cost;
        this.#share.hold(this.#bytes, Number.POSITIVE_INFINITY);
        this.#reply(reply, piece !== undefined, watches > 0);
        piece?.end();
        this.#regulate();
      });
  }

  /** The calls of a client that has left count until they end. */
  get #bytes(): number {
    return this.#cost + (this.#socket.destroyed ? 0 : this.#reader.pending);
  }

  #requirePlace(isWatch: boolean): void {
    if (isWatch && this.#watches >= WATCHES_LIMIT) {
      throw new AyesError("overloaded", `this connection has reached its limit of ${WATCHES_LIMIT} watches`, {
        next: "close the watches that are no longer needed, or use one watch for a common prefix",
      });
    }
    if (!isWatch && this.#running.size - this.#watches >= CALLS_LIMIT)
      throw new AyesError("overloaded", `this connection has reached its limit of ${CALLS_LIMIT} concurrent calls`);
  }

  async #run(method: string, args: unknown[]): Promise<unknown> {
    if (!isMethod(method)) throw new AyesError("invalid", `unknown method ${JSON.stringify(method.slice(0, 40))}`);
    // A client names no release, so only its first read shows that it is too old. Its workers must not use up the attempts of jobs.
    if (method === "snapshot" && args.length === 2) this.#isSupported = false;
    if (!this.#isSupported) this.#jobs.leave();
    requireShort(this.#isSupported);
    if (method === "transact") return this.#commit(args);
    return writeAnswer(method, await perform(this.#parts, method, readArguments(method, args)));
  }

  /** The client has ordered and batched its writes, and sends them again itself. The engine checks the rights. */
  #commit(args: readonly unknown[]): Promise<Result> {
    const { id } = Object(args[1]) as TransactOptions;
    return this.#sends.receive(typeof id === "string" ? id : "", () => this.#engine.commit(readTransaction(args)));
  }

  /** Sends the replies that become ready together in one write, and before the messages to the nodes, for which no client waits. */
  #reply(reply: Reply, hasRoom = false, isOfWatch = false): void {
    const weight = sizeOf(reply);
    const error = hasRoom ? undefined : whyNot(() => requireRoom(weight, isOfWatch));
    if (this.#replies.length === 0) process.nextTick(() => this.#flush());
    this.#replies.push(error ? { entry: { id: reply.id, error }, weight: weigh(error) } : { entry: reply, weight });
  }

  #flush(): void {
    const replies = this.#replies;
    this.#replies = [];
    if (replies.length > 0 && this.#socket.writable) writeBatch(this.#socket, replies);
    this.#regulate();
  }

  /** Reads on only while the client reads its answers and its calls fit in memory. */
  #regulate(): void {
    const full = this.#awaitsTurn || this.#socket.writableLength > BACKLOG_BYTES || this.#held > HELD_BYTES;
    if (full !== this.#socket.isPaused()) full ? this.#socket.pause() : this.#socket.resume();
  }
}

/** The values of operations arrive as JSON text, which the server parses and encodes again. */
function decodedBytesOf([operations]: readonly unknown[]): number {
  if (!Array.isArray(operations)) return 0;
  const bytesOf = (value: unknown): number => (typeof value === "string" ? heapBytesOf(value) : 0);
  return operations.reduce((sum: number, operation) => sum + bytesOf(operation?.value), 0);
}

/** Throws for an answer that no frame has room for, or no memory. A watch asks again for a page that was refused. */
function requireRoom(weight: number, isOfWatch: boolean): void {
  if (weight > WEIGHT_LIMIT)
    throw new AyesError("too-large", "the response is too large to send", { next: "request less data per call" });
  requireRoomToAnswer(weight, isOfWatch);
}

function whyNot(work: () => void): Why | undefined {
  try {
    work();
    return undefined;
  } catch (error) {
    return asAyesError(error).why;
  }
}
